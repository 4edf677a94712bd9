package arrayfn

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/calltest"
)

var call = calltest.C

func TestArrays(t *testing.T) {
	const some, square = "int4[]:{1,NULL,3,1}", "int4[][]:{{1,2,3},{4,5,6}}"
	calltest.Check(t,
		call("array_length", square, "int8:2", "3"),
		call("array_lower", "int4[]:{}", "int8:1", "NULL"),
		call("array_dims", square, "[1:2][1:3]"),
		call("cardinality", square, "6"),
		call("subscript", some, "int8:3", "3"),
		call("subscript", some, "int8:-1", "NULL"),
		call("slice", some, "int8:-1", "int8:2", "{1,NULL}"),
		call("subscript", "text:aéb", "int8:2", "é"),
		call("slice", "text:aéb", "int8:-2", "int8:9", "éb"),
		call("trim_array", some, "int8:5", "error: between 0 and 4"),
		call("||", some, "int4:5", "{1,NULL,3,1,5}"),
		call("||", "int4", "int4[]", "{NULL}"),
		call("array_cat", "int4[]", "int4[]", "NULL"),
		call("array_fill", "text:a b", "int8[]:{2}", `{"a b","a b"}`),
		call("array_fill", "text:a", "int8[]:{9000000000000000000}", "error: larger than the limit"),
		call("array_agg", "bytea[]:{a}", `{{"\\x61"},{"\\x61"}}`),
		call("array_position", some, "int4", "2"),
		call("array_position", some, "int4:1", "int8:2", "4"),
		call("array_positions", some, "int4:1", "{1,4}"),
		call("array_remove", some, "int4", "{1,3,1}"),
		call("array_replace", some, "int4:1", "int4", "{NULL,NULL,3,NULL}"),
		call("@>", some, "int4[]:{3,3}", "true"),
		call("@>", some, "int4[]:{NULL}", "false"),
		call("&&", some, "int4[]:{NULL,2,3}", "true"),
		call("unnest", square, "1 | 2 | 3 | 4 | 5 | 6"),
		call("generate_subscripts", square, "int8:1", "1 | 2"),
		call("string_to_array", "text:a,,b,", "text:,", "text:b", `{a,"",NULL,""}`),
		call("string_to_array", "text:", "text:,", "{}"),
		call("string_to_table", "text:aé", "text", "a | é"),
		call("array_to_string", some, "text:-", "1-3-1"),
		call("array_to_string", "bool[]:{NULL,true}", "text:-", "text:*", "*-t"),
	)
}

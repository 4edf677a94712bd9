package types

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
)

func TestListTextForms(t *testing.T) {
	texts, pair := ArrayOf(Text), RecordOf(Field{"a", Text}, Field{"b", ArrayOf(Bool)})
	for _, c := range []struct {
		t          Type
		text, want string
	}{
		{texts, ` { a b , "null" ,nUll, "" , x\,\  , "q\"\\" } `, `{"a b","null",NULL,"","x, ","q\"\\"}`},
		{texts, `["a", 1.50, null]`, `{a,1.50,NULL}`},
		{ArrayOf(Int8), `[9007199254740993, "2"]`, `{9007199254740993,2}`},
		{ArrayOf(ArrayOf(Int4)), `{{1},{2}}`, `{{1},{2}}`},
		{ArrayOf(JSONB), `[{"a":1}]`, `{"{\"a\": 1}"}`},
		{pair, `( a""b"",,"{true,f}")`, ""},
		{pair, `("a""\\ ","{true,f}")`, `("a""\\ ","{t,f}")`},
		{pair, `("",)`, `("",)`},
		{texts, `{a,}`, ""}, {texts, `{a`, ""}, {texts, `{a} b`, ""}, {texts, `{"a"b}`, ""}, {texts, `{a"b"}`, ""},
		{texts, `{{a}}`, ""}, {texts, `[[1]]`, ""}, {texts, `[1`, ""}, {texts, `[0:0]={a}`, ""}, {ArrayOf(Int4), `{a}`, ""},
	} {
		d, err := c.t.Parse(c.text)
		if (err != nil) != (c.want == "") || err == nil && string(c.t.Format(nil, d)) != c.want {
			t.Errorf("%s %s = %v, %v; want %s", c.t, c.text, d, err, c.want)
		}
	}
}

// The expected results are those of release df62596, apart from the OID of bytea[] and the quotes around NaN.
func TestArraysInResults(t *testing.T) {
	for _, c := range []struct {
		elem       Type
		text, want string
		oid        uint32
	}{
		{Float8, `{1,1e-7,1e20,1e21,NaN}`, `[1.0,1e-7,100000000000000000000.0,1e21,"NaN"]`, 1022},
		{NumericOf(10, 2), `{1.50,2,NULL}`, `[1.5,2.0,null]`, 1231},
		{WideInt4, `{1}`, `[1]`, 1016},
		{TimestampTZ, `{"2020-01-01 10:00:00.5"}`, `["2020-01-01 10:00:00.5+00"]`, 1185},
		{Text, "{\x1f}", `["\u001F"]`, 1009},
		{JSON, `[{"b": 1,  "a": [2e1]}]`, `[{"b":1,"a":[20.0]}]`, 0},
		{Time, `{10:00}`, `["10:00:00"]`, 0},
		{ArrayOf(Int4), `{{1}}`, `[[1]]`, 0},
		{ArrayOf(Bytea), `{{"\\x6100ff5c"}}`, `[["a\\x00\\xFF\\x5C"]]`, 1001},
	} {
		array := ArrayOf(c.elem)
		d, err := array.Parse(c.text)
		if err == nil {
			d, err = array.ResultValue(d)
		}
		if oid := array.ResultColumn("").PostgresOID; err != nil || d.AsText() != c.want || oid != c.oid {
			t.Errorf("%s = %s with OID %d, %v; want %s with OID %d", array, d.AsText(), oid, err, c.want, c.oid)
		}
	}
}

func FuzzListText(f *testing.F) {
	for _, seed := range []string{`{a,"b\"",NULL}`, `{{a},{}}`, `["a",null]`, `(a,"{""b c""}")`, `{"(a,{b})"}`} {
		f.Add(seed)
	}
	pair := RecordOf(Field{"a", Text}, Field{"b", ArrayOf(Text)})
	f.Fuzz(func(t *testing.T, text string) {
		for _, typ := range []Type{ArrayOf(Text), ArrayOf(ArrayOf(Text)), pair, ArrayOf(pair)} {
			d, err := typ.Parse(text)
			if err != nil {
				continue
			}
			written := string(typ.Format(nil, d))
			if again, err := typ.Parse(written); err != nil || !datum.Equal(d, again) || len(written) > FormatBytes(d) {
				t.Fatalf("%s %q is written as %q, which reads as %v, %v", typ, text, written, again, err)
			}
		}
	})
}

package jsonfn

import (
	"context"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/budget"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/calltest"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

var call = calltest.C

const sample = ` {"b": 1, "a": [1,  2e1, "x\ty"], "b": null} `

func TestExtractAndInspect(t *testing.T) {
	calltest.Check(t,
		call("->", "json:"+sample, "text:a", `[1,  2e1, "x\ty"]`),
		call("->", "jsonb:"+sample, "text:a", `[1, 20, "x\ty"]`),
		call("->", "json:"+sample, "text:b", "null"),
		call("->>", "json:"+sample, "text:b", "NULL"),
		call("->>", `text:{"\u0061":""}`, "text:a", ""),
		call("->>", "text:{", "text:a", "error: not valid JSON"),
		call("->", "jsonb:5", "int8:0", "5"),
		call("->", "json:5", "int8:0", "NULL"),
		call("#>>", "jsonb:"+sample, "text[]:{a,-1}", "x\ty"),
		call("#>", "jsonb:"+sample, "text[]:{a,NULL}", "NULL"),
		call("jsonb_extract_path", "text:"+sample, "text:a", "int4:1", "20"),
		call("json_get_int", `json:{"a":[1.5]}`, "text:a", "int4:0", "2"),
		call("json_extract", "json:"+sample, "text:$.a", `[1,20.0,"x\ty"]`),
		call("json_extract", "json:"+sample, "text:/a/0", "1"),
		call("json_extract_string", "json:"+sample, "text:$.a[#-1]", "x\ty"),
		call("json_type", "json:"+sample, "text:$.a[*]", "{UBIGINT,DOUBLE,VARCHAR}"),
		call("?&", "jsonb:"+sample, "text[]:{a,b,NULL}", "true"),
		call("?|", "jsonb:"+sample, "text[]:{x}", "false"),
		call("@>", "jsonb:"+sample, `jsonb:{"a":[20.0]}`, "true"),
		call("<@", "jsonb:"+sample, `jsonb:{"a":[20.0]}`, "false"),
		call("json_array_length", "json:{}", "error: cannot get array length"),
		call("json_each", "json:"+sample, `(b,1) | (a,"[1,  2e1, ""x\\ty""]") | (b,null)`),
		call("jsonb_object_keys", "text:"+sample, "a | b"),
		call("jsonb_array_elements_text", `jsonb:[3,null,"a"]`, "3 | NULL | a"),
	)
}

func TestBuildAndModify(t *testing.T) {
	calltest.Check(t,
		call("json_build_object", "text:b", "int4:1", "int4:2", "text", `{"b" : 1, "2" : null}`),
		call("jsonb_build_array", "json:{\"b\":1,\"a\":2}", "int4[]:{1,2}", `[{"a": 2, "b": 1}, [1, 2]]`),
		call("json_build_object", "text", "int4:1", "error: cannot be null"),
		call("to_json", "timestamptz:2020-01-02 03:04:05.5", `"2020-01-02T03:04:05.5+00:00"`),
		call("to_json", "timestamp:2020-01-02", `"2020-01-02T00:00:00"`),
		call("json_object", "text:{{a,1},{b,NULL}}", `{"a" : "1", "b" : null}`),
		call("jsonb_object", "text[]:{a}", "text[]:{1,2}", "error: mismatched array dimensions"),
		call("json_agg", "int4[]:{1}", "[[1], \n [1]]"),
		call("json_agg", "int4", "[null, null]"),
		call("jsonb_agg", `json:{"a":1}`, `[{"a": 1}, {"a": 1}]`),
		call("json_object_agg", "text:a", "int4:1", `{ "a" : 1, "a" : 1 }`),
		call("jsonb_object_agg", "text:a", "int4:1", `{"a": 1}`),
		call("||", "jsonb:[1]", "jsonb:2", "[1, 2]"),
		call("-", "jsonb:"+sample, "text[]:{a}", `{"b": null}`),
		call("jsonb_set", "jsonb:{}", "text:{a}", "text:1", `{"a": 1}`),
		call("jsonb_insert", "jsonb:[0]", "text[]:{0}", "jsonb:1", "bool:t", "[0, 1]"),
	)
}

func TestPaths(t *testing.T) {
	calltest.Check(t,
		call("jsonb_path_query", "jsonb:"+sample, "text:$.a[*] ? (@ >= $n)", `text:{"n":1}`, "1 | 20"),
		call("jsonb_path_query_array", "jsonb:"+sample, `text:$.a[*] ? (@ like_regex "^X" flag "i")`, `["x\ty"]`),
		call("jsonb_path_query_first", "jsonb:"+sample, "text:$.z", "NULL"),
		call("jsonb_path_exists", "jsonb:"+sample, "text:strict $.z", "error: does not contain key"),
		call("@?", "jsonb:"+sample, "text:strict $.z", "NULL"),
		call("jsonb_path_match", "jsonb:"+sample, "text:$.a", "error: single boolean result"),
		call("@@", "jsonb:"+sample, "text:$.a[0] == 1", "true"),
	)
}

func TestRecordKeepsDefaultsOfMissingMembers(t *testing.T) {
	row := types.RecordOf(types.Field{Name: "a", Type: types.Int4}, types.Field{Name: "b", Type: textArray}, types.Field{Name: "c", Type: types.Text})
	c := &builtin.Call{Env: &builtin.Env{Context: t.Context()}, Args: builtin.Args(row, types.JSON), Result: row}
	base := datum.List(datum.Int(1), datum.Null, datum.Text("x"))
	got, err := plain.record("f")(c, []datum.Datum{base, datum.Text(`{"b":["p",2],"c":null}`)})
	if err != nil || string(row.Format(nil, got)) != `(1,"{p,2}",)` {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestLargeWorkIsRefusedOrCancelled(t *testing.T) {
	pool := budget.NewPool(budget.Limits{Statement: 1 << 20})
	for name, doc := range map[string]string{
		"jsonb_pretty": strings.Repeat("[", 2000) + strings.Repeat("]", 2000),
		"to_jsonb":     "[" + strings.Repeat("1e999,", 2000) + "0]",
	} {
		_, err := calltest.Run(t, &builtin.Env{Context: t.Context(), Budget: pool.Begin(name)}, name, "json:"+doc)
		if !dberr.Is(err, dberr.LimitExceeded) {
			t.Errorf("%s: %v", name, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := calltest.Run(t, &builtin.Env{Context: ctx}, "@>", "jsonb:["+strings.Repeat("0,", 200)+"1]", "jsonb:["+strings.Repeat("1,", 200)+"1]")
	if !dberr.Is(err, dberr.Canceled) {
		t.Errorf("containment: %v", err)
	}
}

func TestCommonCallsAllocateOnlyTheirResult(t *testing.T) {
	for want, written := range [][]string{
		{"->>", `jsonb:{"n": 1, "model": "m"}`, "text:model"},
		{"json_build_object", "text:id", "int8:1", "text:body", "text:Hello"},
	} {
		f, c, args := calltest.Prepare(t, &builtin.Env{Context: t.Context()}, written[0], written[1:]...)
		if got := testing.AllocsPerRun(100, func() { _, _ = f.Eval(c, args) }); int(got) > want {
			t.Errorf("%s allocates %v times, want %d", written[0], got, want)
		}
	}
}

func FuzzLocator(f *testing.F) {
	for _, seed := range []string{`$.a[#-1]`, `$..a`, `$."a\"".*[*]`, "/a/0", "$.**[#]"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, locator string) {
		steps, err := parseLocator(datum.Text(locator))
		if err != nil || len(steps) > 8 {
			return
		}
		err = locate(&builtin.Call{Env: &builtin.Env{Context: t.Context()}}, jsonb.Trusted(sample), steps, func(part jsonb.Text) error {
			_, err := jsonb.Check(string(part))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

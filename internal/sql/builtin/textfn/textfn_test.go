package textfn

import (
	"context"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/calltest"
)

// The results of the functions that PostgreSQL has are those of PostgreSQL 15.

func TestSearchAndSlice(t *testing.T) {
	calltest.Check(t,
		calltest.C("length", "text:größe", "5"),
		calltest.C("bit_length", "text:é", "16"),
		calltest.C("strpos", "text:größe", "text:e", "5"),
		calltest.C("ascii", "text:", "0"),
		calltest.C("unicode", "text:", "-1"),
		calltest.C("levenshtein", "text:kitten", "text:sitting", "3"),
		calltest.C("levenshtein", "text:é", "text:", "1"),
		calltest.C("left", "text:größe", "int8:-2", "grö"),
		calltest.C("left", "text:abc", "int8:-9", ""),
		calltest.C("right", "text:größe", "int8:3", "öße"),
		calltest.C("right", "text:größe", "int8:-3", "ße"),
		calltest.C("right", "text:abc", "int8:-9223372036854775808", ""),
		calltest.C("substring", "text:größe", "int8:3", "int8:2", "öß"),
		calltest.C("substring", "text:abc", "int8:-1", "int8:3", "a"),
		calltest.C("substring", "text:abc", "int8:-5", "int8:2", ""),
		calltest.C("substring", "text:abc", "int8:2", "int8:9223372036854775807", "bc"),
		calltest.C("substring", "text:abc", "int8:1", "int8:-1", "error: negative substring length"),
		calltest.C("btrim", "text:éxaéé", "text:xé", "a"),
		calltest.C("ltrim", "text:  a", "a"),
		calltest.C("overlay", "text:größe", "text:XY", "int8:2", "int8:3", "gXYe"),
		calltest.C("overlay", "text:abc", "text:X", "int8:3", "int8:-1", "abXbc"),
		calltest.C("split_part", "text:a,b,c", "text:,", "int8:-1", "c"),
		calltest.C("split_part", "text:a,b,c", "text:,", "int8:-4", ""),
		calltest.C("split_part", "text:a,b,c", "text:,", "int8:4", ""),
		calltest.C("split_part", "text:a", "text:,", "int8:0", "error: must not be zero"),
	)
}

func TestTransform(t *testing.T) {
	calltest.Check(t,
		calltest.C("initcap", "text:hELLO wörld-1a", "Hello Wörld-1a"),
		calltest.C("reverse", "text:größe", "eßörg"),
		calltest.C("translate", "text:12345é", "text:é143", "text:ax", "x25a"),
		calltest.C("replace", "text:abab", "text:ab", "text:é", "éé"),
		calltest.C("repeat", "text:ab", "int8:-1", ""),
		calltest.C("repeat", "text:ab", "int8:9223372036854775807", "error: larger than the limit"),
		calltest.C("lpad", "text:hi", "int8:7", "text:éy", "éyéyéhi"),
		calltest.C("rpad", "text:größe", "int8:3", "grö"),
		calltest.C("rpad", "text:a", "int8:9223372036854775807", "text:é", "error: larger than the limit"),
		calltest.C("chr", "int8:55296", "error: not a Unicode code point"),
		calltest.C("to_hex", "int4:-1", "ffffffff"),
		calltest.C("normalize", "text:ﬁ", "text:NFKC", "fi"),
		calltest.C("is_normalized", "text:é", "text:NFD", "false"),
		calltest.C("||", "text:a", "bool:true", "atrue"),
		calltest.C("||", `bytea:\x01`, `bytea:\x02`, `\x0102`),
		calltest.C("concat", "bool:true", "text", "date:2024-01-02", "t2024-01-02"),
		calltest.C("concat_ws", "text:,", "text:a", "text", "text:", "int4:1", "a,,1"),
		calltest.C("string_agg", "text:a", "text:,", "a,a"),
		calltest.C("string_agg", "bytea:a", "bytea", `\x6161`),
		calltest.C("string_agg", "text", "text:,", "NULL"),
		calltest.C("format", "text:%2$s|%1$-3s|%*s|%I|%L|%%", "text:a", "int4:-4", "text:é", "text:order", "text", `-4|a  |é   |"order"|NULL|%`),
		calltest.C("format", "text:%s %s", "text:a", "error: too few arguments"),
		calltest.C("format", "text:%2000000000s", "text:a", "error: larger than the limit"),
		calltest.C("quote_literal", `text:it's\`, `E'it''s\\'`),
		calltest.C("quote_nullable", "text", "NULL"),
	)
}

func TestPatterns(t *testing.T) {
	calltest.Check(t,
		calltest.C("~~", "text:größe", "text:gr_%e", "true"),
		calltest.C("!~~*", "text:ÖL", "text:öl", "false"),
		calltest.C("like_escape", `text:a!%\!!`, "text:!", `a\%\\\!`),
		calltest.C("~*", "text:ÖL", "text:^öl$", "true"),
		calltest.C("~*", "text:a", "text:"+strings.Repeat("[B-𞥂]", 33), "error: too complex"),
		calltest.C("~", "text:a", "text:"+strings.Repeat(`\w`, 257), "error: too complex"),
		calltest.C("~", "text:a", "text:(", "error: invalid regular expression"),
		calltest.C("substring", "text:foobar", "text:o(.)b", "o"),
		calltest.C("substring", "text:foobar", `text:%#"o_b#"%`, "text:#", "oob"),
		calltest.C("substring", "text:aaab", `text:a*#"a*b#"`, "text:#", "aaab"),
		calltest.C("regexp_match", "text:ab", "text:(a)(x)?", "{a,NULL}"),
		calltest.C("regexp_matches", "text:a1b22", `text:\d+`, "text:g", "{1} | {22}"),
		calltest.C("regexp_matches", "text:a1b22", `text:\d+`, "{1}"),
		calltest.C("regexp_replace", "text:abc", "text:b*", "text:X", "text:g", "XaXXcX"),
		calltest.C("regexp_replace", "text:aaa", "text:^a", "text:X", "text:g", "Xaa"),
		calltest.C("regexp_replace", "text:ab ab", `text:\y(a)`, `text:[\1\&\\\q]`, "text:g", `[aa\\q]b [aa\\q]b`),
		calltest.C("regexp_replace", "text:aaaa", "text:a", "text:X", "int8:2", "int8:2", "aaXa"),
		calltest.C("regexp_count", "text:aaa", "text:^a", "int8:2", "0"),
		calltest.C("regexp_count", "text:abc", "text:", "int8:5", "0"),
		calltest.C("regexp_instr", "text:éab éab", "text:a(b)", "int8:1", "int8:2", "int8:1", "text:", "int8:1", "8"),
		calltest.C("regexp_substr", "text:abc", "text:b", "int8:1", "int8:1", "text:", "int8:1", "b"),
		calltest.C("regexp_split_to_array", "text:the  quick", `text:\s*`, "{t,h,e,q,u,i,c,k}"),
		calltest.C("regexp_split_to_table", "text:,a,", "text:,", " | a | "),
		calltest.C("regexp_extract", "text:ab", "text:a|ab", "a"),
		calltest.C("regexp_extract", "text:ab12", `text:([a-z]+)(\d+)`, "int8:2", "12"),
		calltest.C("regexp_extract", "text:ab", "text:x", ""),
	)
}

func TestBinaryStrings(t *testing.T) {
	calltest.Check(t,
		calltest.C("substring", `bytea:\x010203`, "int8:0", "int8:3", `\x0102`),
		calltest.C("overlay", "bytea:abc", "bytea:x", "int8:2", `\x617863`),
		calltest.C("position", "bytea:éb", "bytea:b", "3"),
		calltest.C("set_byte", "bytea:abc", "int8:1", "int8:255", `\x61ff63`),
		calltest.C("get_byte", "bytea:abc", "int8:3", "error: out of valid range, 0..2"),
		calltest.C("bit_count", `bytea:\xff01`, "9"),
		calltest.C("encode", `bytea:\x005c41ff`, "text:escape", `\000\\A\377`),
		calltest.C("encode", "bytea:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab", "text:base64", "YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFh\nYg=="),
		calltest.C("decode", "text:YW Jj", "text:base64", `\x616263`),
		calltest.C("decode", "text:6", "text:hex", "error: odd length"),
		calltest.C("convert_from", `bytea:\xff`, "text:UTF8", "error: invalid byte sequence"),
		calltest.C("md5", "text:", "d41d8cd98f00b204e9800998ecf8427e"),
		calltest.C("sha224", "bytea:abc", `\x23097d223405d8228642a477bda255b32aadbce4bda0b3f7e36c9da7`),
	)
}

func TestLongCallsAreCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	long := "text:" + strings.Repeat("a", 200_000) // too short to reach a checkpoint by its size alone
	for _, call := range [][]string{
		{"~~", long, "text:%" + strings.Repeat("a_", 400) + "b%"},
		{"~", long, "text:(a?){500}b"},
		{"regexp_count", long, "text:a*b|a"},
		{"regexp_replace", long, "text:a", "text:" + strings.Repeat(`\9`, 10_000), "text:g"},
		{"levenshtein", long, "text:abcdefgh"},
	} {
		if _, err := calltest.Run(t, &builtin.Env{Context: ctx}, call[0], call[1:]...); dberr.CodeOf(err) != dberr.Canceled {
			t.Errorf("%s: %v", call[0], err)
		}
	}
}

func FuzzFormatsAndPatterns(f *testing.F) {
	f.Add("abc", "%1$-*2$s")
	f.Add("größe", `^(g|\yr)*?[[:alpha:]]`)
	f.Add("abc", `%\"_\"%`)
	f.Fuzz(func(t *testing.T, s, pattern string) {
		if !utf8.ValidString(s) || !utf8.ValidString(pattern) {
			return
		}
		s, pattern = "text:"+s, "text:"+pattern
		for _, call := range [][]string{
			{"format", pattern, s, "int4:3"}, {"regexp_replace", s, pattern, pattern, "text:g"}, {"regexp_split_to_table", s, pattern},
			{"substring", s, pattern, `text:\`}, {"like_escape", pattern, "text:!"},
		} {
			got, err := calltest.Run(t, &builtin.Env{Context: t.Context()}, call[0], call[1:]...)
			if err != nil && dberr.CodeOf(err) == dberr.Internal || !utf8.ValidString(got) {
				t.Fatalf("%q: %q, %v", call, got, err)
			}
		}
	})
}

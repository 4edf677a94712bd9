package script

import (
	"fmt"
	"strings"
	"testing"
	"unicode"
)

func pieces(text string) (out []string) {
	var r Reader
	for line := range strings.SplitSeq(text, "\n") {
		for _, p := range r.Add(line) {
			out = append(out, describe(p))
		}
	}
	if last, ok := r.Flush(); ok {
		out = append(out, "rest "+describe(last))
	}
	return out
}

func describe(p Piece) string {
	text := fmt.Sprintf("%d %s%s", p.Line, map[Kind]string{Command: `\`}[p.Kind], p.Text)
	if p.Before != "" {
		text += "{" + p.Before + "}"
	}
	return text
}

// TestLineOf finds the statements of a transaction, which an error names by their number.
func TestLineOf(t *testing.T) {
	var r Reader
	var pieces []Piece
	for line := range strings.SplitSeq("-- a\n\nBEGIN; SELECT ';',\n1; -- b;\n/* c;\n*/ SELECT 2;\nCOMMIT;", "\n") {
		pieces = append(pieces, r.Add(line)...)
	}
	if len(pieces) != 1 {
		t.Fatalf("%+v", pieces)
	}
	for i, want := range []int{3, 3, 6, 7} {
		if got := pieces[0].LineOf(i + 1); got != want {
			t.Errorf("statement %d begins on line %d, not %d", i+1, got, want)
		}
	}
}

func TestPieces(t *testing.T) {
	for text, want := range map[string][]string{
		"select 1; select 2;":              {"1 select 1;", "1 select 2;"},
		"select\n1\n;":                     {"1 select\n1\n;"},
		"select 1":                         {"rest 1 select 1"},
		";;  ;":                            nil,
		"-- only a comment":                nil,
		"select 1; -- said\n\\dt":          {"1 select 1;", `2 \dt`},
		"-- what follows\nselect 1;":       {"2 select 1;"},
		"select ';'; select 'it''s; ok';":  {"1 select ';';", "1 select 'it''s; ok';"},
		`select ";";`:                      {`1 select ";";`},
		`select E'\';';`:                   {`1 select E'\';';`},
		`select '\'; select 1;`:            {`1 select '\';`, "1 select 1;"},
		"select $$;$$; select $a$;$$;$a$;": {"1 select $$;$$;", "1 select $a$;$$;$a$;"},
		"select $1;":                       {"1 select $1;"},
		"select 1 -- ;\n;":                 {"1 select 1 -- ;\n;"},
		"select /* ; /* ; */ ; */ 1;":      {"1 select /* ; /* ; */ ; */ 1;"},
		"select 'a\nb;\nc';":               {"1 select 'a\nb;\nc';"},
		"\\dt\nselect 1;\n  \\d t":         {`1 \dt`, "2 select 1;", `3 \d t`},
		"begin; insert; commit; select 1;": {"1 begin; insert; commit;", "1 select 1;"},
		"START TRANSACTION;\nupdate;\nrollback to a;\nROLLBACK;": {"1 START TRANSACTION;\nupdate;\nrollback to a;\nROLLBACK;"},
		"\n\nselect 'ü;';": {"3 select 'ü;';"},
	} {
		if got := pieces(text); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%q:\n got %q\nwant %q", text, got, want)
		}
	}
}

func TestOpen(t *testing.T) {
	for text, want := range map[string]string{"select 'a": "a quoted text", "select $x$ a": "a text between $x$", "/* a": "a comment", "begin; select 1;": "a transaction (COMMIT or ROLLBACK ends it)", "select 1": ""} {
		var r Reader
		r.Add(text)
		if r.Open() != want {
			t.Errorf("%q: %q", text, r.Open())
		}
	}
}

// FuzzReader: whatever is typed, nothing is lost but empty statements, and no piece is made twice.
func FuzzReader(f *testing.F) {
	for _, s := range []string{"select 1; select $a$;$a$", "begin;;commit;", `e'\'';`, "/*/**/*/;", "$1;$$;$$;", `select 1 \gx \\ select 2;`, `\set a 'b`, ".tables", "/**/;*"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var r Reader
		left := text
		take := func(p Piece) {
			if strings.Contains(text, `\`) { // a command may stand within a statement: its letters still come in their order
				return
			}
			if p.Kind == Command { // one of DuckDB's
				p.Text = "." + p.Text
			}
			for _, token := range Tokens(left) { // only comments and empty statements may be left out
				if rest, follows := strings.CutPrefix(strings.TrimLeftFunc(left, unicode.IsSpace), p.Text); follows {
					left = rest
					return
				}
				if token.Kind != Comment && token.Text != ";" && strings.TrimSpace(token.Text) != "" {
					break
				}
				left = left[len(token.Text):]
			}
			t.Fatalf("%q: %q is not what follows in %q", text, p.Text, left)
		}
		for line := range strings.SplitSeq(text, "\n") {
			for _, p := range r.Add(line) {
				take(p)
			}
		}
		if last, ok := r.Flush(); ok {
			take(last)
		}
	})
}

func known(name string) (string, bool) {
	v, ok := map[string]string{"n": "7", "it": "it's", "t": "my table", "e": ""}[name]
	return v, ok
}

func TestExpand(t *testing.T) {
	for text, want := range map[string]string{
		"select :n + :n;":             "select 7 + 7;",
		`select :'it' from :"t";`:     `select 'it''s' from "my table";`,
		"select :x, ':n', a::n":       "select :x, ':n', a::n",
		"select $$:n$$ -- :n\n, :n":   "select $$:n$$ -- :n\n, 7",
		"select '\n:n', \n:n":         "select '\n:n', \n7",
		"select :{?n}, :{?x}, a[1:2]": "select TRUE, FALSE, a[1:2]",
		"select :'e', :'n":            "select '', :'n",
		"select :":                    "select :",
	} {
		if got := Expand(text, known); got != want {
			t.Errorf("%q:\n got %q\nwant %q", text, got, want)
		}
	}
}

func TestWords(t *testing.T) {
	run := func(program string) (string, error) { return "<" + program + ">", nil }
	for text, want := range map[string]string{
		`a  b`:                  `["a" "b"]`,
		`'a b' "c ""d" e'f g'h`: `["a b" "c \"d" "ef gh"]`,
		`'it''s\ta' :n ':n'`:    `["it's\ta" "7" ":n"]`,
		"`date x`":              `["<date x>"]`,
		`''`:                    `[""]`,
		``:                      `[]`,
	} {
		got, err := Words(text, known, run)
		if fmt.Sprintf("%q", got) != want || err != nil {
			t.Errorf("%s: %q, %v; want %s", text, got, err, want)
		}
	}
	if _, err := Words(`a 'b`, known, run); err == nil {
		t.Error("an open quote is taken")
	}
}

// FuzzWords feeds both readers of variables.
func FuzzWords(f *testing.F) {
	f.Add(`a 'b\n' "c" :n`)
	f.Fuzz(func(_ *testing.T, text string) {
		_, _ = Words(text, known, func(string) (string, error) { return "", nil })
		_ = Expand(text, known)
	})
}

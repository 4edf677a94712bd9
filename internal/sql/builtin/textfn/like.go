package textfn

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/like"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file declares LIKE and ILIKE.

func init() {
	register(
		builtin.Function{Name: "~~", Args: twoTexts, Result: types.Bool, Eval: likeOperator(false, true), EngineOf: engineLike("($1 LIKE $2)")},
		builtin.Function{Name: "!~~", Args: twoTexts, Result: types.Bool, Eval: likeOperator(false, false), EngineOf: engineLike("($1 NOT LIKE $2)")},
		builtin.Function{Name: "~~*", Args: twoTexts, Result: types.Bool, Eval: likeOperator(true, true), EngineOf: engineLike("(lower($1) LIKE lower($2))")},
		builtin.Function{Name: "!~~*", Args: twoTexts, Result: types.Bool, Eval: likeOperator(true, false),
			EngineOf: engineLike("(lower($1) NOT LIKE lower($2))")},
		builtin.Function{Name: "like_escape", Args: twoTexts, Result: text, Eval: likeEscape},
	)
}

// engineLike leaves to DuckDB only constant patterns of characters and %. With any other pattern it tries every position
// for every %, and cannot be interrupted.
func engineLike(call string) func([]builtin.Argument, types.Type) string {
	return func(args []builtin.Argument, _ types.Type) string {
		if !args[1].Constant || strings.ContainsAny(args[1].Value.AsText(), `\_`) {
			return ""
		}
		return call
	}
}

// likeBytesPerByte is the memory of a compiled LIKE pattern for each byte of its text, in the worst case.
const likeBytesPerByte = 40

// compiledLike is the Call.Cache of a LIKE operator.
type compiledLike struct {
	source  string
	pattern *like.Pattern
}

func likeOperator(ignoreCase, wanted bool) body {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		s, source := args[0].AsText(), args[1].AsText()
		cached, _ := c.Cache.(*compiledLike)
		if cached == nil || cached.source != source {
			if err := c.Reserve(len(source) * likeBytesPerByte); err != nil {
				return datum.Null, err
			}
			source = strings.Clone(source)
			pattern, err := like.Compile(source, `\`, ignoreCase)
			if err != nil {
				return datum.Null, err
			}
			cached = &compiledLike{source, pattern}
			c.Cache = cached
		}
		matches, err := cached.pattern.Search(s, c.Work)
		if err != nil {
			return datum.Null, err
		}
		return datum.Bool(matches == wanted), c.Work(len(s))
	}
}

// likeEscape rewrites a pattern with its own escape character, or with none, into one that escapes with a backslash.
func likeEscape(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	escape := args[1].AsText()
	if Length(escape) > 1 {
		return datum.Null, dberr.New(dberr.InvalidArgument, "invalid escape string: ESCAPE must be one character, not %.32q", escape)
	}
	out, escaped := output{call: c}, false
	for _, r := range args[0].AsText() {
		switch character := string(r); {
		case escaped:
			out.write(character)
			escaped = false
		case character == escape:
			out.write(`\`)
			escaped = true
		case r == '\\':
			out.write(`\\`)
		default:
			out.write(character)
		}
		if out.err != nil {
			break
		}
	}
	return out.result()
}

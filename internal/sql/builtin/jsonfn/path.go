package jsonfn

import (
	"regexp"
	"strings"
	"unsafe"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/jsonpath"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/regex"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// This file has the functions of SQL/JSON paths, which package jsonpath evaluates. A path is passed as text.

func init() {
	for _, f := range []builtin.Function{
		{Name: "jsonb_path_exists", Result: types.Bool, Eval: pathExists},
		{Name: "jsonb_path_match", Result: types.Bool, Eval: pathMatch},
		{Name: "jsonb_path_query_first", Result: types.JSONB, Eval: pathFirst},
		{Name: "jsonb_path_query_array", Result: types.JSONB, Eval: pathArray},
		{Name: "jsonb_path_query", Result: types.JSONB, Rows: pathRows},
	} {
		f.Args, f.ArgNames = builtin.Args(anyDocument, types.Text, anyDocument, types.Bool), []string{"target", "path", "vars", "silent"}
		f.Defaults = []datum.Datum{datum.Text("{}"), datum.Bool(false)}
		builtin.Register(f)
	}
	for _, doc := range []types.Type{types.JSON, types.JSONB, types.Text} {
		builtin.Register(
			builtin.Function{Name: "@?", Args: builtin.Args(doc, types.Text), Result: types.Bool, Eval: pathExists},
			builtin.Function{Name: "@@", Args: builtin.Args(doc, types.Text), Result: types.Bool, Eval: pathMatch},
		)
	}
}

// isSilent reports whether errors of a document's structure are suppressed. The operators always suppress them.
func isSilent(args []datum.Datum) bool { return len(args) == 2 || args[3].AsBool() }

// compiledPath is the path of the previous row.
type compiledPath struct {
	text string
	path *jsonpath.Path
	// interrupted is the error that ended a search for like_regex, which cannot return one.
	interrupted error
}

func pathOf(c *builtin.Call, text string) (*compiledPath, error) {
	if p, ok := c.Cache.(*compiledPath); ok && p.text == text {
		p.interrupted = nil
		return p, nil
	}
	const nodeBytes = 64 // for each byte of the path
	size := len(text) * nodeBytes
	if err := reserve(c, size); err != nil {
		return nil, err
	}
	p := &compiledPath{text: strings.Clone(text)}
	var err error
	p.path, err = jsonpath.Read(p.text, func(pattern, flags string) (func(string) bool, error) {
		m, err := likeRegex(pattern, flags, func(bytes int) error { size += bytes; return c.Grow(size, bytes) })
		return func(s string) (found bool) {
			if p.interrupted == nil {
				found, p.interrupted = m.Match(s, func(bytes int) error { return c.Work(bytes) })
			}
			return found
		}, err
	})
	if err == nil && len(text) <= smallBytes {
		c.Cache = p
	}
	return p, err
}

// selectPath returns the values that the path selects. failed says that an error was suppressed.
func selectPath(c *builtin.Call, args []datum.Datum) (found []jsonb.Value, failed bool, err error) {
	p, err := pathOf(c, args[1].AsText())
	if err != nil {
		return nil, false, err
	}
	doc, err := parsed(c, args, 0)
	variables := jsonb.Value{Kind: jsonb.Object}
	if err == nil && len(args) > 2 {
		variables, err = parsed(c, args, 2)
	}
	if err != nil {
		return nil, false, err
	}
	size := 0
	err = p.path.Find(doc, variables, c.Step, func(v jsonb.Value) error {
		// A path can select one large value many times, so the text of each is charged here.
		bytes := int(unsafe.Sizeof(v)) + v.TextBytes(0)
		found, size = append(found, v), size+bytes
		return c.Grow(size, bytes)
	})
	if p.interrupted != nil {
		return nil, false, p.interrupted
	}
	if isSilent(args) && dberr.Is(err, dberr.InvalidArgument) {
		return found, true, nil
	}
	return found, false, err
}

func pathExists(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	found, failed, err := selectPath(c, args)
	if err != nil || failed && len(found) == 0 {
		return datum.Null, err
	}
	return datum.Bool(len(found) > 0), nil
}

func pathMatch(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	found, _, err := selectPath(c, args)
	switch {
	case err != nil:
		return datum.Null, err
	case len(found) == 1 && found[0].Kind == jsonb.Bool:
		return datum.Bool(found[0].Text == "true"), nil
	case isSilent(args), len(found) == 1 && found[0].Kind == jsonb.Null:
		return datum.Null, nil
	}
	return datum.Null, invalid("single boolean result is expected")
}

func pathFirst(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	found, _, err := selectPath(c, args)
	if err != nil || len(found) == 0 {
		return datum.Null, err
	}
	return written(c, found[0])
}

func pathArray(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	found, _, err := selectPath(c, args)
	if err != nil {
		return datum.Null, err
	}
	return written(c, jsonb.Value{Kind: jsonb.Array, Items: found})
}

func pathRows(c *builtin.Call, args []datum.Datum) (builtin.Iterator, error) {
	found, _, err := selectPath(c, args)
	return func() (datum.Datum, bool, error) {
		if len(found) == 0 {
			return datum.Null, false, nil
		}
		d, err := written(c, found[0])
		found = found[1:]
		return d, err == nil, err
	}, err
}

// likeRegex compiles the pattern of like_regex, whose flags are those of XQuery.
func likeRegex(pattern, flags string, reserve func(bytes int) error) (*regex.Matcher, error) {
	if other := strings.Trim(flags, "ismq"); other != "" {
		return nil, dberr.New(dberr.Unsupported, "the flag %q of like_regex is not supported", other[0])
	}
	if strings.Contains(flags, "q") {
		pattern = regexp.QuoteMeta(pattern)
	}
	dotAll, multiline := strings.Contains(flags, "s"), strings.Contains(flags, "m")
	mode := "p"
	switch {
	case dotAll && multiline:
		mode = "w"
	case dotAll:
		mode = "s"
	case multiline:
		mode = "n"
	}
	if strings.Contains(flags, "i") {
		mode += "i"
	}
	return regex.NewMatcher(pattern, mode, reserve)
}

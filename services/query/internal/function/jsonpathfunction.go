package function

import (
	"regexp"
	"strings"

	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/jsonpath"
	"github.com/kalamdb/kalamdb-go/internal/sql/regex"
)

// The operators @? and @@, which are NULL where the functions would fail.
const (
	JSONPathExists  = "json_path_exists_silently"
	JSONPathMatches = "json_path_match_silently"
)

var jsonPathFunctions = map[string]*General{
	"jsonb_path_exists": {Least: 2, Most: 4, result: duckdb.TypeBoolean, run: pathExists(false)},
	JSONPathExists:      {Least: 2, Most: 2, result: duckdb.TypeBoolean, run: pathExists(true)},
	"jsonb_path_match":  {Least: 2, Most: 4, result: duckdb.TypeBoolean, run: pathMatch(false)},
	JSONPathMatches:     {Least: 2, Most: 2, result: duckdb.TypeBoolean, run: pathMatch(true)},
	"jsonb_path_query": {Least: 2, Most: 4, JSON: true, List: true, run: func(a *arguments) (datum.Datum, error) {
		found, _, err := a.selected(false)
		for i := range found {
			a.items = append(a.items, datum.Text(string(found[i].Append(nil))))
		}
		return datum.Bool(true), err
	}},
	"jsonb_path_query_array": {Least: 2, Most: 4, JSON: true, run: func(a *arguments) (datum.Datum, error) {
		found, _, err := a.selected(false)
		return written(jsonb.Value{Kind: jsonb.Array, Items: found}, err)
	}},
	"jsonb_path_query_first": {Least: 2, Most: 4, JSON: true, run: func(a *arguments) (datum.Datum, error) {
		found, _, err := a.selected(false)
		if err != nil || len(found) == 0 {
			return datum.Null, err
		}
		return written(found[0], nil)
	}},
}

func pathExists(silent bool) func(*arguments) (datum.Datum, error) {
	return func(a *arguments) (datum.Datum, error) {
		found, failed, err := a.selected(silent)
		if err != nil || failed && len(found) == 0 {
			return datum.Null, err
		}
		return datum.Bool(len(found) > 0), nil
	}
}

func pathMatch(silent bool) func(*arguments) (datum.Datum, error) {
	return func(a *arguments) (datum.Datum, error) {
		found, failed, err := a.selected(silent)
		switch {
		case err != nil:
			return datum.Null, err
		case len(found) == 1 && found[0].Kind == jsonb.Bool:
			return datum.Bool(found[0].Text == "true"), nil
		case silent, failed, len(found) == 1 && found[0].Kind == jsonb.Null:
			return datum.Null, nil
		}
		return datum.Null, dberr.New(dberr.InvalidArgument, "single boolean result is expected")
	}
}

// selected are the values that a path, the second argument, selects in the document before it. The third argument has its variables, the fourth says that errors
// are passed over; failed reports that there was one.
func (a *arguments) selected(silent bool) (found []jsonb.Value, failed bool, err error) {
	text := a.text(1)
	if a.jsonPath.Path == nil || a.jsonPath.text != text {
		p, err := jsonpath.Read(text, pathRegexp)
		if err != nil {
			return nil, false, err
		}
		a.jsonPath = readPath{strings.Clone(text), p}
	}
	document, err := a.value(0)
	if err != nil {
		return nil, false, err
	}
	variables := jsonb.Value{Kind: jsonb.Object}
	if a.has(2) {
		if variables, err = a.value(2); err != nil {
			return nil, false, err
		}
	}
	if a.has(3) {
		silent = a.text(3) == "true"
	}
	err = a.jsonPath.Find(document, variables, func() error { return a.poll(0) }, func(v jsonb.Value) error {
		found = append(found, v)
		return nil
	})
	if silent && dberr.Is(err, dberr.InvalidArgument) {
		return found, true, nil
	}
	return found, false, err
}

// readPath is the path of the row before.
type readPath struct {
	text string
	*jsonpath.Path
}

// pathRegexp compiles the pattern of like_regex, whose flags are those of XQuery.
func pathRegexp(pattern, flags string) (func(string) bool, error) {
	dots, lines, ours := false, false, ""
	for _, f := range flags {
		switch f {
		case 'i':
			ours = "i"
		case 's':
			dots = true
		case 'm':
			lines = true
		case 'q':
			pattern = regexp.QuoteMeta(pattern)
		default:
			return nil, dberr.New(dberr.Unsupported, "the flag %q of like_regex is not supported", f)
		}
	}
	switch {
	case dots && lines:
		ours += "w"
	case dots:
		ours += "s"
	case lines:
		ours += "n"
	default:
		ours += "p"
	}
	re, err := regex.Compile(pattern, ours)
	if err != nil {
		return nil, err
	}
	return re.MatchString, nil
}

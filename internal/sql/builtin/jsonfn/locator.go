package jsonfn

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// json_extract, json_extract_string and json_type are not PostgreSQL's. They find parts by a locator, which is one of:
//
//	$.a."b c"[0][#-1]   a path; .* and [*] select all members or elements, and ..a or .** descend to any depth
//	/a/0                a JSON pointer
//	a                   the name of a member
//	0                   an integer: an index
//
// An array of locators, or a constant with a wildcard, gives an array of results.

func init() {
	for _, f := range []struct {
		name    string
		result  types.Type
		convert func(jsonb.Text) datum.Datum
	}{{"json_extract", types.JSON, compact}, {"json_extract_string", types.Text, compactText}, {"json_type", types.Text, storageType}} {
		builtin.Register(builtin.Function{
			Name: f.name, Args: builtin.Args(anyDocument, types.Any), Result: f.result, ResultOf: locatedType(f.result), Eval: locating(f.convert),
		})
	}
	builtin.Register(builtin.Function{
		Name: "json_type", Args: builtin.Args(anyDocument), Result: types.Text, Eval: extracting(byKeys, storageType),
	})
}

func compact(part jsonb.Text) datum.Datum { return datum.TextOrNull(string(part.AppendCompact(nil))) }

func compactText(part jsonb.Text) datum.Datum {
	if part.Kind() <= jsonb.String {
		return asText(part)
	}
	return compact(part)
}

// storageType is the result of json_type.
func storageType(part jsonb.Text) datum.Datum {
	switch {
	case part == "":
		return datum.Null
	case part.Kind() == jsonb.String:
		return datum.Text("VARCHAR")
	case part.Kind() != jsonb.Number:
		return datum.Text(strings.ToUpper(part.Kind().String()))
	}
	if _, err := strconv.ParseUint(string(part), 10, 64); err == nil {
		return datum.Text("UBIGINT")
	}
	if _, err := strconv.ParseInt(string(part), 10, 64); err == nil {
		return datum.Text("BIGINT")
	}
	return datum.Text("DOUBLE")
}

// locatorStep selects parts of each part that the steps before it have found.
type locatorStep struct {
	kind  stepKind
	name  string
	index int64
}

type stepKind uint8

const (
	stepMember stepKind = iota
	stepElement
	stepPointer // a member, or an element if the name is a number
	// The wildcards follow.
	stepMembers
	stepElements
	stepDescendants
)

func isWildcard(s locatorStep) bool { return s.kind >= stepMembers }

// locatorBytesMax bounds the steps of a locator, and so the depth of the search.
const locatorBytesMax = 16 << 10

func parseLocator(d datum.Datum) (steps []locatorStep, err error) {
	text := d.AsText()
	switch {
	case d.Kind() == datum.KindInt:
		return []locatorStep{{kind: stepElement, index: d.AsInt()}}, nil
	case d.Kind() != datum.KindText:
		return nil, invalid("a JSON path must be a text or an integer")
	case len(text) > locatorBytesMax:
		return nil, dberr.New(dberr.LimitExceeded, "a JSON path can have at most %d bytes", locatorBytesMax)
	case text == "":
		return nil, nil
	case text[0] == '/':
		for name := range strings.SplitSeq(text[1:], "/") {
			steps = append(steps, locatorStep{kind: stepPointer, name: strings.ReplaceAll(strings.ReplaceAll(name, "~1", "/"), "~0", "~")})
		}
		return steps, nil
	case text[0] != '$':
		return []locatorStep{{kind: stepMember, name: text}}, nil
	}
	for rest := text[1:]; rest != ""; {
		step, after, ok := cutStep(rest)
		if !ok {
			return nil, dberr.New(dberr.InvalidSQL, "JSON path error near '%.32s': a path is written like $.a[0]", rest)
		}
		steps, rest = append(steps, step), after
	}
	return steps, nil
}

var pathStep = regexp.MustCompile(`^(?s:\."((?:[^"\\]|\\.)+)"|\.([^."\[][^.\[]*)|\.?\[(\*|#|#?-\d{1,18}|\d{1,18})\])`)

var unescapeName = strings.NewReplacer(`\"`, `"`, `\\`, `\`)

func cutStep(s string) (step locatorStep, rest string, ok bool) {
	if strings.HasPrefix(s, "..") && len(s) > 2 {
		return locatorStep{kind: stepDescendants}, s[1:], true
	}
	m := pathStep.FindStringSubmatch(s)
	if m == nil {
		return step, "", false
	}
	switch quoted, name, index := m[1], m[2], m[3]; {
	case name == "*":
		step.kind = stepMembers
	case name == "**":
		step.kind = stepDescendants
	case index == "":
		step.name = name + unescapeName.Replace(quoted)
	case index == "*":
		step.kind = stepElements
	case index == "#": // the place after the last element
		step.kind, step.index = stepElement, math.MaxInt64
	default:
		step.kind = stepElement
		step.index, _ = strconv.ParseInt(strings.TrimPrefix(index, "#"), 10, 64) // the pattern admits only what fits
	}
	return step, s[len(m[0]):], true
}

func locatedType(result types.Type) func([]builtin.Argument) (types.Type, error) {
	return func(args []builtin.Argument) (types.Type, error) {
		locator := args[1]
		if locator.Type.IsArray() {
			return types.ArrayOf(result), nil
		}
		if !locator.Constant || locator.Value.IsNull() {
			return result, nil
		}
		steps, err := parseLocator(locator.Value)
		if slices.ContainsFunc(steps, isWildcard) {
			return types.ArrayOf(result), err
		}
		return result, err
	}
}

// parsedLocator is the locator of the previous row.
type parsedLocator struct {
	source datum.Datum
	steps  []locatorStep
}

func locating(convert func(jsonb.Text) datum.Datum) evalFunc {
	return func(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
		doc, err := document(c, args, 0)
		if err != nil {
			return datum.Null, err
		}
		if !c.Result.IsArray() {
			part, err := locateOne(c, doc, args[1])
			return convert(part), err
		}
		var list datum.ListBuilder
		add := func(part jsonb.Text) error {
			list.Add(convert(part))
			return c.Grow(list.Size(), len(part))
		}
		if !c.Args[1].IsArray() {
			steps, err := parseLocator(args[1])
			if err == nil {
				err = locate(c, doc, steps, add)
			}
			return list.List(), err
		}
		for _, locator := range args[1].Elements() {
			part, err := locateOne(c, doc, locator)
			if err == nil {
				err = add(part)
			}
			if err != nil {
				return datum.Null, err
			}
		}
		return list.List(), nil
	}
}

func locateOne(c *builtin.Call, doc jsonb.Text, locator datum.Datum) (found jsonb.Text, err error) {
	p, _ := c.Cache.(*parsedLocator)
	if p == nil || !datum.Equal(p.source, locator) {
		p = &parsedLocator{source: locator.Clone()}
		if p.steps, err = parseLocator(p.source); err != nil {
			return "", err
		}
		if slices.ContainsFunc(p.steps, isWildcard) {
			return "", invalid("a JSON path with a wildcard must be a single constant")
		}
		c.Cache = p
	}
	err = locate(c, doc, p.steps, func(part jsonb.Text) error { found = part; return nil })
	return found, err
}

// locate calls found for each part that the steps select.
func locate(c *builtin.Call, part jsonb.Text, steps []locatorStep, found func(jsonb.Text) error) error {
	if err := c.Work(len(part)); err != nil || part == "" {
		return err
	}
	if len(steps) == 0 {
		return found(part)
	}
	switch step, kind := steps[0], part.Kind(); {
	case step.kind == stepDescendants:
		return locateBelow(c, part, steps[1:], found)
	case step.kind == stepMembers && kind == jsonb.Object, step.kind == stepElements && kind == jsonb.Array:
		for items := part.Items(); items.Next(); {
			if err := locate(c, items.Value, steps[1:], found); err != nil {
				return err
			}
		}
	case step.kind == stepElement:
		return locate(c, part.Element(step.index), steps[1:], found)
	case step.kind == stepPointer && kind == jsonb.Array && !strings.HasPrefix(step.name, "-"):
		return locate(c, part.Child(step.name), steps[1:], found)
	case !isWildcard(step):
		return locate(c, part.FirstMember(step.name), steps[1:], found)
	}
	return nil
}

// locateBelow applies the steps to a part and to everything in it, level by level.
func locateBelow(c *builtin.Call, part jsonb.Text, steps []locatorStep, found func(jsonb.Text) error) error {
	if err := reserve(c, jsonb.ParsedBytes(string(part))); err != nil {
		return err
	}
	for queue := []jsonb.Text{part}; len(queue) > 0; queue = queue[1:] {
		err := c.Work(len(queue[0]))
		if err == nil && (len(steps) > 0 || len(queue[0]) < len(part)) { // a final .** leaves out the part itself
			err = locate(c, queue[0], steps, found)
		}
		if err != nil {
			return err
		}
		for items := queue[0].Items(); items.Next(); {
			queue = append(queue, items.Value)
		}
	}
	return nil
}

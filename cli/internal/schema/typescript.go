package schema

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// typeScript is what @kalamdb/client makes of a column's cells; all others are text: BIGINT and DECIMAL have more digits than JavaScript's numbers.
var typeScript = map[string]string{"SMALLINT": "number", "INT": "number", "FLOAT": "number", "DOUBLE": "number", "BOOLEAN": "boolean", "BYTES": "Uint8Array",
	"EMBEDDING": "number[]", "JSON": unknown, "JSONB": unknown, "FILE": unknown}

const unknown = "unknown"

var (
	member  = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	capital = regexp.MustCompile(`(^|[^\p{L}\p{N}]+)([\p{L}\p{N}]|$)`)
)

// declarations collects the text of TypeScript.
type declarations struct {
	schema Schema
	out    []string
	taken  map[string]bool
	// unions are the names of the enums that have been declared, by their names in SQL.
	unions map[string]string
}

// TypeScript declares an interface for the rows of each table, a union for each enum that they use, and an interface that
// finds the rows by the name of their table. sdk/typescript/src/command.ts writes the same.
func TypeScript(namespace string, s Schema) string {
	s.Namespace = namespace
	d := &declarations{schema: s, taken: map[string]bool{"Tables": true}, unions: map[string]string{},
		out: []string{"// The rows of KalamDB's tables. Made by kalam schema gen or npx @kalamdb/client types.\n"}}
	var tables strings.Builder
	byName := slices.SortedFunc(slices.Values(s.Tables), func(a, b Table) int { return cmp.Compare(a.Name, b.Name) })
	for _, t := range byName {
		name := d.name(namespace, t.Name)
		var members strings.Builder
		for _, c := range t.Columns {
			typ := d.typeOf(c.Type)
			if !c.NotNull && typ != unknown { // null is one of its values
				typ += " | null"
			}
			fmt.Fprintf(&members, "  %s: %s\n", memberName(c.Name), typ)
		}
		d.out = append(d.out, fmt.Sprintf("export interface %s {\n%s}\n", name, &members))
		fmt.Fprintf(&tables, "  %s: %s\n", quoted(namespace+"."+t.Name), name)
	}
	return strings.Join(append(d.out, fmt.Sprintf("export interface Tables {\n%s}\n", &tables)), "\n")
}

func (d *declarations) name(namespace, object string) string {
	name := interfaceName(namespace + "_" + object)
	for d.taken[name] { // a_b and "a b"
		name += "_"
	}
	d.taken[name] = true
	return name
}

func (d *declarations) typeOf(sql string) string {
	element, brackets := cutArray(sql)
	for _, e := range slices.Concat(d.schema.Enums, d.schema.ForeignEnums) {
		if e.sql() == element {
			return d.union(e) + brackets
		}
	}
	name, _, _ := strings.Cut(element, "(")
	return cmp.Or(typeScript[name], "string") + brackets
}

// union declares an enum when it is first used, and returns its name.
func (d *declarations) union(e Enum) string {
	if d.unions[e.sql()] == "" {
		name := d.name(cmp.Or(e.Namespace, d.schema.Namespace), e.Name)
		labels := make([]string, len(e.Labels))
		for i, l := range e.Labels {
			labels[i] = quoted(l)
		}
		d.unions[e.sql()] = name
		d.out = append(d.out, fmt.Sprintf("export type %s = %s\n", name, cmp.Or(strings.Join(labels, " | "), "never")))
	}
	return d.unions[e.sql()]
}

func interfaceName(table string) string {
	name := capital.ReplaceAllStringFunc(table, func(text string) string {
		return strings.ToUpper(strings.TrimLeftFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsNumber(r) }))
	})
	if first := []rune(name + "x")[0]; unicode.IsNumber(first) {
		return "_" + name
	}
	return name
}

func memberName(column string) string {
	if member.MatchString(column) {
		return column
	}
	return quoted(column)
}

func quoted(text string) string {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	_ = e.Encode(text) // texts can be written
	return strings.TrimSpace(out.String())
}

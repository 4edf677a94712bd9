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

// TypeScript declares an interface for the rows of each table, and one that finds them by the name of their table. sdk/typescript/src/command.ts writes the same.
func TypeScript(namespace string, s Schema) string {
	names := map[string]bool{"Tables": true}
	out := []string{"// The rows of KalamDB's tables. Made by kalam schema gen or npx @kalamdb/client types.\n"}
	var tables strings.Builder
	byName := slices.SortedFunc(slices.Values(s.Tables), func(a, b Table) int { return cmp.Compare(a.Name, b.Name) })
	for _, t := range byName {
		name := interfaceName(namespace + "_" + t.Name)
		for names[name] { // a_b and "a b"
			name += "_"
		}
		names[name] = true
		var members strings.Builder
		for _, c := range t.Columns {
			fmt.Fprintf(&members, "  %s: %s\n", memberName(c.Name), c.typeScript())
		}
		out = append(out, fmt.Sprintf("export interface %s {\n%s}\n", name, &members))
		fmt.Fprintf(&tables, "  %s: %s\n", quoted(namespace+"."+t.Name), name)
	}
	return strings.Join(append(out, fmt.Sprintf("export interface Tables {\n%s}\n", &tables)), "\n")
}

func (c Column) typeScript() string {
	name, _, _ := strings.Cut(c.Type, "(")
	switch t := typeScript[name]; t {
	case unknown: // null is one of its values
		return t
	case "":
		return nullable("string", c)
	default:
		return nullable(t, c)
	}
}

func nullable(name string, c Column) string {
	if c.NotNull {
		return name
	}
	return name + " | null"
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

package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// kind is a column's type without its parameters: "bigint", "decimal".
func (c Column) kind() string {
	name := strings.TrimLeft(string(c.Type), `{"`)
	if end := strings.IndexByte(name, '"'); end >= 0 {
		name = name[:end]
	}
	return strings.ToLower(name)
}

// TypeName is the column's type as CREATE TABLE writes it.
func (c Column) TypeName() string {
	if element, ok := c.element(); ok {
		return element.TypeName() + "[]"
	}
	var enum struct{ Enum string }
	if json.Unmarshal(c.Type, &enum) == nil && enum.Enum != "" {
		return enum.Enum
	}
	name := strings.ToUpper(c.kind())
	var parameters map[string]json.RawMessage
	if json.Unmarshal(c.Type, &parameters) != nil { // a name alone
		return name
	}
	for _, raw := range parameters {
		var decimal struct{ Precision, Scale int }
		if json.Unmarshal(raw, &decimal) == nil {
			return fmt.Sprintf("%s(%d,%d)", name, decimal.Precision, decimal.Scale)
		}
		return fmt.Sprintf("%s(%s)", name, raw)
	}
	return name
}

// Number reports whether values are numbers, which people read from the right.
func (c Column) Number() bool {
	switch c.kind() {
	case "smallint", "int", "bigint", "float", "double", "decimal", "numeric":
		return true
	}
	return false
}

// Text is a cell as PostgreSQL writes it: texts without quotes, points in time as dates and clocks, bytes as \x…. NULL is nothing.
func (c Column) Text(cell json.RawMessage) string {
	if len(cell) == 0 || string(cell) == "null" {
		return ""
	}
	if cell[0] == '"' {
		var text string
		if json.Unmarshal(cell, &text) == nil {
			return text
		}
	}
	var n int64
	switch kind := c.kind(); kind {
	case "array":
		if element, cells, ok := c.elements(cell); ok {
			return element.arrayText(cells)
		}
	case "timestamp", "datetime":
		if json.Unmarshal(cell, &n) == nil {
			text := time.UnixMicro(n).UTC().Format("2006-01-02 15:04:05.999999")
			if kind == "datetime" {
				text += "+00"
			}
			return text
		}
	case "date":
		if json.Unmarshal(cell, &n) == nil {
			return time.Unix(n*24*60*60, 0).UTC().Format(time.DateOnly)
		}
	case "time":
		if json.Unmarshal(cell, &n) == nil {
			return time.UnixMicro(n).UTC().Format("15:04:05.999999")
		}
	case "bytes":
		var numbers []uint8
		var raw []json.Number
		if json.Unmarshal(cell, &raw) == nil {
			for _, b := range raw {
				v, err := b.Int64()
				if err != nil || v < 0 || v > 255 {
					return string(cell)
				}
				numbers = append(numbers, uint8(v))
			}
			return fmt.Sprintf(`\x%x`, numbers)
		}
	}
	return string(cell)
}

// JSON is a cell for programs: numbers keep every digit, documents are embedded, all else is Text.
func (c Column) JSON(cell json.RawMessage) json.RawMessage {
	if len(cell) == 0 || string(cell) == "null" {
		return json.RawMessage("null")
	}
	if element, cells, ok := c.elements(cell); ok {
		return element.arrayJSON(cells)
	}
	text := c.Text(cell)
	switch kind := c.kind(); {
	case kind == "boolean", kind == "embedding":
		return cell
	case (c.Number() || kind == "json") && json.Valid([]byte(text)):
		return json.RawMessage(text)
	}
	quoted, _ := json.Marshal(text) // texts can be written
	return quoted
}

// Text is the text of a column of one of the result's rows.
func (r Result) Text(row []json.RawMessage, column int) string {
	return r.Schema[column].Text(row[column])
}

// Only is the result with the named columns, in this order; those that it does not have are left out.
func (r Result) Only(names ...string) Result {
	out := Result{Rows: make([][]json.RawMessage, len(r.Rows)), RowCount: r.RowCount, Message: r.Message}
	for _, name := range names {
		for i, c := range r.Schema {
			if c.Name != name {
				continue
			}
			out.Schema = append(out.Schema, c)
			for n, row := range r.Rows {
				out.Rows[n] = append(out.Rows[n], row[i])
			}
		}
	}
	return out
}

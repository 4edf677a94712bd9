package api

import (
	"encoding/json"
	"strings"
)

// elements returns the column of an array's elements, and their cells. ok is false for other cells.
func (c Column) elements(cell json.RawMessage) (element Column, cells []json.RawMessage, ok bool) {
	element, ok = c.element()
	ok = ok && json.Unmarshal(cell, &cells) == nil
	return element, cells, ok
}

func (c Column) element() (Column, bool) {
	var t struct{ Array json.RawMessage }
	if c.kind() != "array" || json.Unmarshal(c.Type, &t) != nil {
		return Column{}, false
	}
	return Column{Name: c.Name, Type: t.Array}, true
}

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// quoteElement writes the text of an element as it stands between the braces of an array.
func quoteElement(text string) string {
	if text == "" || strings.EqualFold(text, "null") || strings.ContainsAny(text, "{},\"\\ \t\n\r\v\f") {
		return `"` + elementEscapes.Replace(text) + `"`
	}
	return text
}

// arrayText writes {a,"b c",NULL}. c is the column of the elements.
func (c Column) arrayText(cells []json.RawMessage) string {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		if texts[i] = "NULL"; string(cell) != "null" {
			texts[i] = quoteElement(c.Text(cell))
		}
	}
	return "{" + strings.Join(texts, ",") + "}"
}

// arrayJSON writes an array of the elements' JSON. c is the column of the elements.
func (c Column) arrayJSON(cells []json.RawMessage) json.RawMessage {
	out := []byte{'['}
	for i, cell := range cells {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(out, c.JSON(cell)...)
	}
	return append(out, ']')
}

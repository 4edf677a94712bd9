package exporter

import (
	"encoding/json"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// elementOf is the field of a list's elements, with the metadata that the server puts on the list.
func elementOf(f arrow.Field, list *arrow.ListType) arrow.Field {
	metadata := f.Metadata.ToMap()
	metadata[typeKey] = strings.TrimSuffix(strings.TrimPrefix(metadata[typeKey], `{"Array":`), "}")
	return arrow.Field{Name: f.Name, Type: list.Elem(), Metadata: arrow.MetadataFrom(metadata)}
}

// appendList writes a list as a JSON array of the values that a column of its elements would have.
func (element column) appendList(dst []byte, values arrow.Array, row int) []byte {
	list := values.(*array.List)
	begin, end := list.ValueOffsets(row)
	dst = append(dst, '[')
	for i := int(begin); i < int(end); i++ {
		if i > int(begin) {
			dst = append(dst, ',')
		}
		if list.ListValues().IsNull(i) {
			dst = append(dst, "null"...)
			continue
		}
		from := len(dst)
		dst = element.append(dst, list.ListValues(), i)
		if element.form == quoted || element.form == floats && !json.Valid(dst[from:]) {
			text, _ := json.Marshal(string(dst[from:])) // a string always encodes
			dst = append(dst[:from], text...)
		}
	}
	return append(dst, ']')
}

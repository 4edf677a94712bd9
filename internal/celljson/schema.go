package celljson

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
)

// AppendSchema writes columns as results and subscriptions describe them.
func AppendSchema(dst []byte, columns []catalog.Column) []byte {
	dst = append(dst, '[')
	for i := range columns {
		if i > 0 {
			dst = append(dst, ',')
		}
		c := &columns[i]
		dst = AppendJSONText(append(dst, `{"name":`...), c.Name)
		dst = append(append(dst, `,"data_type":`...), c.Type.WireJSON()...)
		dst = strconv.AppendInt(append(dst, `,"index":`...), int64(i), 10)
		dst = appendLabels(appendFlags(dst, c), c.Type.Enum)
		dst = append(dst, '}')
	}
	return append(dst, ']')
}

// appendLabels lists the values of an enum in their order, which clients need to sort rows.
func appendLabels(dst []byte, e catalog.EnumType) []byte {
	if e.IsZero() {
		return dst
	}
	dst = append(dst, `,"labels":[`...)
	for i, l := range e.Labels() {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = AppendJSONText(dst, l.GetLabel())
	}
	return append(dst, ']')
}

func appendFlags(dst []byte, c *catalog.Column) []byte {
	var flags []string
	if c.PrimaryKey {
		flags = append(flags, `"pk"`)
	}
	if c.NotNull {
		flags = append(flags, `"nn"`)
	}
	if c.Unique {
		flags = append(flags, `"uq"`)
	}
	if flags == nil {
		return dst
	}
	return append(append(append(dst, `,"flags":[`...), strings.Join(flags, ",")...), ']')
}

// MemberNames are the names of columns in objects of JSON, each with its colon. Those of equal names are numbered.
func MemberNames(columns []catalog.Column) []string {
	names := make([]string, len(columns))
	for i := range columns {
		names[i] = columns[i].Name
	}
	return newKeys(names, JSON).encoded
}

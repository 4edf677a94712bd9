package catalog

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

const (
	// LengthMax is PostgreSQL's for VARCHAR(n) and CHAR(n). A column that is VARCHAR without a length has it, and so is told from TEXT.
	LengthMax = 10_485_760
	// fractionMax are the digits behind the point of a second that values have.
	fractionMax = 6
)

// Modifier is what stands in parentheses behind a column's type and narrows its values: VARCHAR(3), CHAR(3), TIMESTAMP(3). Values of
// a column with one and without are of the same Type. Columns from before modifiers counted have none.
type Modifier struct {
	// Length is the most characters; 0: any number.
	Length uint32
	// Padded is CHAR: the spaces at the end of a value mean nothing. It is kept without them, and shown in its length: see datum.Shown.
	Padded bool
	// Fraction is one more than the digits behind the point of a second, so that zero means all six.
	Fraction uint8
}

// lengths are the types of texts that take a length, and what they do without one.
var lengths = map[string]Modifier{"varchar": {}, "character varying": {}, "char varying": {}, "bpchar": {Padded: true},
	"char": {Padded: true, Length: 1}, "character": {Padded: true, Length: 1}}

// ParseModifier reads the parameters of a type that ParseType has taken.
func ParseModifier(name string, params []int) (Modifier, error) {
	name = foldedType(name)
	m, text := lengths[name]
	switch kind := spellings[name]; {
	case text && len(params) == 0 && m.Length == 0:
		return Modifier{}, nil
	case text && len(params) == 0:
		return m, nil
	case text && (params[0] < 1 || params[0] > LengthMax):
		return Modifier{}, dberr.New(dberr.InvalidSQL, "a length must be 1 to %d, not %d", LengthMax, params[0])
	case text:
		m.Length = uint32(params[0])
		return m, nil
	case (kind == Timestamp || kind == DateTime || kind == Time) && len(params) > 0 && params[0] < fractionMax:
		return Modifier{Fraction: uint8(params[0]) + 1}, nil
	}
	return Modifier{}, nil
}

// ColumnModifier is ParseModifier for the type of a column.
func ColumnModifier(name string, params []int) (Modifier, error) {
	m, err := ParseModifier(name, params)
	if of, text := lengths[foldedType(name)]; err == nil && text && len(params) == 0 && !of.Padded {
		m.Length = LengthMax
	}
	return m, err
}

// TypeText is the column's type as CREATE TABLE takes it: VARCHAR(3).
func (c *Column) TypeText() string {
	m := c.Modifier
	switch {
	case c.Type.Kind == Array:
		return c.Element().TypeText() + "[]"
	case m.Padded:
		return fmt.Sprintf("CHAR(%d)", m.Length)
	case m.Length == LengthMax:
		return "VARCHAR"
	case m.Length > 0:
		return fmt.Sprintf("VARCHAR(%d)", m.Length)
	case m.Fraction > 0:
		return fmt.Sprintf("%s(%d)", c.Type, m.Fraction-1)
	}
	return c.Type.String()
}

// Package types declares the types of SQL expressions. Each type is one file with one Definition, which says how its
// values are read, written, compared and sent to clients. Values are datum.Datum.
//
// It is one package because a type is a file, and arrays and records need the definitions of all other types.
package types

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

// ID is PostgreSQL's internal name of a type, such as "int4". Plans carry it between nodes.
type ID string

// Type is the type of an expression.
type Type struct {
	ID ID `json:"id"`
	// Elem is the element type of an array. An array of several dimensions is an array of arrays.
	Elem *Type `json:"elem,omitempty"`
	// Fields are those of a record.
	Fields []Field `json:"fields,omitempty"`
	// Enum is the definition of an enum. It travels with the plan, because storage nodes convert labels too.
	Enum     catalog.EnumType `json:"enum,omitzero"`
	Modifier `json:"modifier,omitzero"`
}

// Field is a named part of a record.
type Field struct {
	Name string `json:"name"`
	Type Type   `json:"type"`
}

// Modifier narrows a type, or says how released protocols carry it. It plays no part in the choice of a function.
type Modifier struct {
	// Precision and Scale are those of a numeric. Precision is zero where each value has its own scale.
	Precision uint8 `json:"precision,omitempty"`
	Scale     uint8 `json:"scale,omitempty"`
	// Length is the n of varchar(n), char(n) and vector(n). Padded marks char(n).
	Length uint32 `json:"length,omitempty"`
	Padded bool   `json:"padded,omitempty"`
	// Wide marks a smallint or integer that HTTP, gRPC and Flight carry as a BIGINT, such as the result of length.
	Wide bool `json:"wide,omitempty"`
	// Long marks an integer that was computed from a Wide one, such as length(x) + 1. It is Wide too, has the range of
	// a bigint, and is a bigint to PostgreSQL clients as well.
	Long bool `json:"long,omitempty"`
	// Exact marks a bigint or a double precision that is a numeric in PostgreSQL, such as extract(hour from x) or the
	// average of integers. As with a numeric, its quotients have a fraction and halves are rounded away from zero.
	Exact bool `json:"exact,omitempty"`
	// Single marks the real that round or trunc returns. In the released dialect its sum, difference and product with an
	// integer or a numeric are reals too.
	Single bool `json:"single,omitempty"`
	// Untyped marks a value that is always NULL and has not been given a type.
	Untyped bool `json:"untyped,omitempty"`
	// Fraction is n+1 for timestamp(n) and time(n) with fewer than six fractional digits, as in catalog.Modifier.
	Fraction uint8 `json:"fraction,omitempty"`
	// CatalogOID is the type of pg_catalog that a bigint, a text or an array stands for, such as name or regclass.
	CatalogOID uint32 `json:"catalog_oid,omitempty"`
	// DateTime marks a timestamptz that was declared as DATETIME, which has its own name and Arrow type.
	DateTime bool `json:"datetime,omitempty"`
	// IgnoresOffset marks a timestamp without time zone that drops the offset of a text. Otherwise it moves to UTC.
	IgnoresOffset bool `json:"ignores_offset,omitempty"`
	// Native marks an array, a record, a json or a varchar that results carry with PostgreSQL's type. Released versions
	// carry the first three as jsonb and the last as text. An array that is computed from a column is always Native.
	Native bool `json:"native,omitempty"`
}

// Category groups the types between which implicit conversion is considered, as pg_type.typcategory does.
type Category byte

// The categories.
const (
	CategoryArray    Category = 'A'
	CategoryBoolean  Category = 'B'
	CategoryDateTime Category = 'D'
	CategoryEnum     Category = 'E'
	CategoryNumeric  Category = 'N'
	CategoryPseudo   Category = 'P'
	CategoryString   Category = 'S'
	CategoryTimespan Category = 'T'
	CategoryUser     Category = 'U'
	CategoryUnknown  Category = 'X'
)

// Definition declares a type. Its functions never receive NULL, and a nil function has the stated default.
type Definition struct {
	ID ID
	// Name is the name in messages, such as "integer".
	Name string
	// Spellings are further names that casts accept, besides ID.
	Spellings []string
	OID       uint32
	Category  Category
	// Preferred breaks ties within the category.
	Preferred bool
	// Kind is the representation of values.
	Kind datum.Kind
	// Column is the column type that carries the values in results. Zero means text, produced by Format.
	Column catalog.TypeKind

	// Modify applies the parameters of a type name, as in numeric(10, 2). Default: the type takes none.
	Modify func(t Type, params []int) (Type, error)
	// Parse reads the text form. Default: datum.ParseText for the column type.
	Parse func(t Type, text string) (datum.Datum, error)
	// Format appends the text form. Default: datum.AppendText for the column type.
	Format func(dst []byte, t Type, d datum.Datum) []byte
	// AppendJSON appends the value as to_json does. Default: the text form as a JSON string.
	AppendJSON func(dst []byte, t Type, d datum.Datum) []byte
	// Compare returns the order of values. Default: datum.Compare.
	Compare func(t Type) func(a, b datum.Datum) int
	// AppendKey appends bytes that are equal for equal values, and a prefix of no other key. Default: datum.Append.
	AppendKey func(dst []byte, t Type, d datum.Datum) []byte
	// Fit makes a value satisfy the modifier of t, or fails. Default: every value fits.
	Fit func(t Type, d datum.Datum) (datum.Datum, error)
	// Merge returns the modifier of a type that holds the values of a and b, as CASE and UNION need. Default: the
	// modifier if both have the same, and none otherwise.
	Merge func(a, b Type) Modifier
}

var (
	definitions = map[ID]*Definition{}
	spellings   = map[string]*Definition{}
	// byColumn has the type of each kind of column, as far as the kind decides it.
	byColumn = map[catalog.TypeKind]ID{}
)

// define registers a type while the package is initialized.
func define(d Definition) Type {
	definitions[d.ID], spellings[string(d.ID)] = &d, &d
	for _, name := range d.Spellings {
		spellings[name] = &d
	}
	byColumn[d.Column] = d.ID
	return Type{ID: d.ID}
}

// Derive declares the type of expressions for a column type that is derived from a physical one, as catalog.KindInfo
// and datum.Conversions describe it. Call it while packages are initialized.
func Derive(kind catalog.TypeKind, category Category) Type {
	info := kind.Info()
	return define(Definition{ID: ID(info.Spellings[0]), Name: info.Spellings[0], Spellings: info.Spellings, OID: info.OID,
		Category: category, Kind: datum.KindOf(catalog.Type{Kind: kind}), Column: kind})
}

// Named finds a type by a name in lower case and its parameters. ok is false when there is no such type.
func Named(name string, params []int) (t Type, ok bool, err error) {
	d, ok := spellings[name]
	if !ok || d.Category == CategoryPseudo {
		return Type{}, false, nil
	}
	t = Type{ID: d.ID}
	t.Padded, t.DateTime = name == "bpchar", name == "datetime"
	switch {
	case d.Modify != nil:
		t, err = d.Modify(t, params)
	case len(params) > 0:
		err = dberr.New(dberr.InvalidSQL, "type modifier is not allowed for type \"%s\"", d.Name)
	}
	return t, true, err
}

// Definition returns the declaration of t; nil for a type that this version does not know.
func (t Type) Definition() *Definition { return definitions[t.ID] }

// Known reports whether this version knows t and all its parts.
func (t Type) Known() bool {
	if t.Definition() == nil || t.IsArray() && (t.Elem == nil || !t.Elem.Known()) {
		return false
	}
	return !slices.ContainsFunc(t.Fields, func(f Field) bool { return !f.Type.Known() })
}

// Is reports whether two types are the same, apart from modifiers and the fields of records.
func (t Type) Is(other Type) bool {
	return t.ID == other.ID && t.Enum.ID() == other.Enum.ID() && (t.Elem == nil || other.Elem == nil || t.Elem.Is(*other.Elem))
}

// Equal reports whether two types are the same in all details.
func (t Type) Equal(other Type) bool {
	return t.ID == other.ID && t.Enum == other.Enum && t.Modifier == other.Modifier && (t.Elem == nil) == (other.Elem == nil) &&
		(t.Elem == nil || t.Elem.Equal(*other.Elem)) &&
		slices.EqualFunc(t.Fields, other.Fields, func(a, b Field) bool { return a.Name == b.Name && a.Type.Equal(b.Type) })
}

// Category is the category of t.
func (t Type) Category() Category { return t.Definition().Category }

// String is the name in messages.
func (t Type) String() string {
	if t.Elem != nil {
		return t.Elem.String() + "[]"
	}
	if t.IsEnum() {
		return t.Enum.Name()
	}
	return t.Definition().Name
}

// Parse reads a value from its text form. It does not apply the modifier: see Fit.
func (t Type) Parse(text string) (datum.Datum, error) {
	if parse := t.Definition().Parse; parse != nil {
		return parse(t, text)
	}
	return datum.ParseText(t.valueType(), text)
}

// Format appends the text form of a value that is not NULL.
func (t Type) Format(dst []byte, d datum.Datum) []byte {
	if format := t.Definition().Format; format != nil {
		return format(dst, t, d)
	}
	return datum.AppendText(dst, d, t.valueType())
}

// AppendJSON appends a value as to_json does. NULL becomes null.
func (t Type) AppendJSON(dst []byte, d datum.Datum) []byte {
	if d.IsNull() {
		return append(dst, "null"...)
	}
	if appendJSON := t.Definition().AppendJSON; appendJSON != nil {
		return appendJSON(dst, t, d)
	}
	return jsonb.AppendString(dst, string(t.Format(nil, d)))
}

// Comparator returns the order of values that are not NULL.
func (t Type) Comparator() func(a, b datum.Datum) int {
	if compare := t.Definition().Compare; compare != nil {
		return compare(t)
	}
	return compareDatums
}

func compareDatums(a, b datum.Datum) int {
	order, _ := datum.Compare(a, b)
	return order
}

// KeyEncoder returns a function that appends a key for hashing. Equal values have equal keys, and so do NULLs.
func (t Type) KeyEncoder() func(dst []byte, d datum.Datum) []byte {
	appendKey := t.Definition().AppendKey
	if appendKey == nil {
		return datum.Append
	}
	return func(dst []byte, d datum.Datum) []byte {
		if d.IsNull() {
			return append(dst, 0)
		}
		return appendKey(append(dst, 1), t, d)
	}
}

// Fit makes a value satisfy the modifier of t, as an explicit cast does.
func (t Type) Fit(d datum.Datum) (datum.Datum, error) {
	if fit := t.Definition().Fit; fit != nil && !d.IsNull() {
		return fit(t, d)
	}
	return d, nil
}

// Merge returns the type that holds the values of t and other, which have the same ID.
func (t Type) Merge(other Type) Type {
	switch merge := t.Definition().Merge; {
	case t.Elem != nil && other.Elem != nil:
		return ArrayOf(t.Elem.Merge(*other.Elem)).NativeIf(t.Native || other.Native)
	case len(t.Fields) > 0 && len(t.Fields) == len(other.Fields):
		t.Fields = slices.Clone(t.Fields)
		for i := range t.Fields {
			t.Fields[i].Type = t.Fields[i].Type.Merge(other.Fields[i].Type)
		}
	case merge != nil:
		t.Modifier = merge(t, other)
	case t.Modifier != other.Modifier:
		t.Modifier = Modifier{DateTime: t.DateTime || other.DateTime}
	}
	return t
}

// Package rowfill completes the rows of an INSERT: it sets the defaults of the columns that are left out, and checks NOT NULL and the ranges of the types. It
// reads nothing but the row and its table.
package rowfill

import (
	"context"
	"io"
	"math"
	"math/big"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/oklog/ulid/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
)

// Filler sets defaults.
type Filler struct {
	Now  time.Time // the statement's time: NOW() is the same in all its rows
	User string
	Role catalog.Role
	// Context, if set, cancels the evaluation of defaults.
	Context context.Context
	IDs     *snowflake.Generator
	Rand    io.Reader
	// Rows is how many rows the statement has: their ids are taken together. 0 means that it is not known.
	Rows int

	next uint64 // the first of the ids that are taken and not used
	left int
}

// id is a new SNOWFLAKE_ID().
func (f *Filler) id() uint64 {
	if f.left == 0 {
		f.left = max(f.Rows, 1)
		f.next = f.IDs.NextN(f.left)
	}
	id := f.next
	f.next, f.left = snowflake.At(id, 1), f.left-1
	return id
}

// Fill sets every column the INSERT left out.
func (f *Filler) Fill(t *catalog.Table, row *rowcodec.Row) error {
	for i := range t.Columns {
		if row.Set[i] {
			continue
		}
		d, err := f.defaultOf(&t.Columns[i])
		if err != nil {
			return err
		}
		row.Put(i, d)
	}
	return nil
}

// Backfill generates the values that an updated row lacks in columns whose backfill has not ended. It reports whether there were any.
func (f *Filler) Backfill(t *catalog.Table, row *rowcodec.Row) (changed bool, err error) {
	for i := range t.Columns {
		if t.Columns[i].BackfillJob == "" || !row.Values[i].IsNull() {
			continue
		}
		added := t.Columns[i]
		added.Default = catalog.Default{Kind: added.Backfill, Expression: added.BackfillExpression}
		d, err := f.defaultOf(&added)
		if err != nil {
			return false, err
		}
		row.Put(i, d)
		changed = true
	}
	return changed, nil
}

// defaultOf computes a column's default. What the text of a definition says fits the column; what is computed is made to.
func (f *Filler) defaultOf(c *catalog.Column) (datum.Datum, error) {
	d, err := f.computed(c)
	if err != nil || c.Modifier == (catalog.Modifier{}) || d.IsNull() {
		return d, err
	}
	return datum.Assign(d, c)
}

func (f *Filler) computed(c *catalog.Column) (datum.Datum, error) {
	kind := c.Default.Kind
	if c.Hidden && kind == catalog.NoDefault {
		kind = catalog.DefaultSnowflakeID
	}
	switch kind {
	case catalog.NoDefault:
		return datum.Null, nil
	case catalog.DefaultLiteral:
		d, rest, err := datum.Decode(c.Default.Literal)
		if err != nil || len(rest) > 0 {
			return datum.Null, dberr.New(dberr.Corrupt, "the default of column %s does not decode", c.Name)
		}
		return d, nil
	case catalog.DefaultNow:
		return f.timeFor(c)
	case catalog.DefaultSnowflakeID:
		return datum.Int(int64(f.id())), nil
	case catalog.DefaultUUIDV7:
		b, err := f.timeAndRandom()
		return uuidFor(c, b, 7), err
	case catalog.DefaultUUIDV4:
		var b [16]byte
		if _, err := io.ReadFull(f.Rand, b[:]); err != nil {
			return datum.Null, dberr.New(dberr.Internal, "read random bits: %w", err)
		}
		return uuidFor(c, b, 4), nil
	case catalog.DefaultULID:
		b, err := f.timeAndRandom()
		return datum.Text(ulid.ULID(b).String()), err
	case catalog.DefaultCurrentUser:
		return datum.Text(f.User), nil
	case catalog.DefaultExpression, catalog.DefaultVolatile:
		return f.evaluate(c)
	}
	return datum.Null, dberr.New(dberr.Unsupported, "the default of column %s is of kind %d, which this version does not know", c.Name, kind)
}

func (f *Filler) evaluate(c *catalog.Column) (datum.Datum, error) {
	d, err := predicate.Default(c, &predicate.Env{Context: f.Context, NowUS: f.Now.UnixMicro(), UserID: f.User, Role: f.Role,
		IDs: func() int64 { return int64(f.id()) }})
	if err != nil {
		return d, dberr.New(dberr.CodeOf(err), "DEFAULT of column '%s': %w", c.Name, err).With(dberr.FieldState, dberr.StateOf(err))
	}
	return d, nil
}

func (f *Filler) timeFor(c *catalog.Column) (datum.Datum, error) {
	us := f.Now.UnixMicro()
	const dayUS = 24 * 60 * 60 * 1_000_000
	day := us / dayUS
	if us < day*dayUS { // before 1970, division rounds up
		day--
	}
	switch c.Type.Kind {
	case catalog.Timestamp, catalog.DateTime:
		return datum.Timestamp(us), nil
	case catalog.Date:
		return datum.Date(day), nil
	case catalog.Time:
		return datum.Time(us - day*dayUS), nil
	}
	return datum.Null, dberr.New(dberr.InvalidOperation, "column %s is a %s: NOW() cannot be its default", c.Name, c.Type)
}

// uuidFor makes bytes a UUID of a version.
func uuidFor(c *catalog.Column, b [16]byte, version byte) datum.Datum {
	b[6] = b[6]&0x0F | version<<4
	b[8] = b[8]&0x3F | 0x80 // variant of RFC 9562
	if c.Type.Kind == catalog.UUID {
		return datum.UUID(b)
	}
	return datum.Text(uuid.UUID(b).String())
}

// timeAndRandom is what UUID v7 and ULID share: 48 bits of milliseconds, 80 random bits.
func (f *Filler) timeAndRandom() (b [16]byte, err error) {
	ms := f.Now.UnixMilli()
	for i := range 6 {
		b[i] = byte(ms >> (40 - 8*i))
	}
	if _, err := io.ReadFull(f.Rand, b[6:]); err != nil {
		return b, dberr.New(dberr.Internal, "read random bits: %w", err)
	}
	return b, nil
}

// Check checks NOT NULL and the ranges of the column types. n counts the statement's rows from 1.
func Check(t *catalog.Table, row *rowcodec.Row, n int) error {
	for i := range t.Columns {
		c, v := &t.Columns[i], &row.Values[i]
		if v.IsNull() {
			if c.RefusesNull() {
				return t.IsNull(c, n)
			}
			continue
		}
		if err := checkValue(c, v); err != nil {
			return err
		}
	}
	return nil
}

const dayMicros = 24 * 60 * 60 * 1_000_000

// checkValue checks what the datum's kind alone does not promise.
func checkValue(c *catalog.Column, d *datum.Datum) error {
	switch c.Type.Kind.Physical() {
	case catalog.Array:
		return checkElements(c.Element(), *d)
	case catalog.Enum:
		_, err := datum.Label(*d, c.Type)
		return err
	case catalog.SmallInt:
		if v := d.AsInt(); v != int64(int16(v)) {
			return outOfRange(c)
		}
	case catalog.Int, catalog.Date:
		if v := d.AsInt(); v != int64(int32(v)) {
			return outOfRange(c)
		}
	case catalog.Time:
		if v := d.AsInt(); v < 0 || v >= dayMicros {
			return outOfRange(c)
		}
	case catalog.Float:
		if v := math.Abs(d.AsFloat()); v > math.MaxFloat32 && !math.IsInf(v, 0) {
			return outOfRange(c)
		}
	case catalog.Decimal:
		return checkDecimal(c, d)
	case catalog.Text, catalog.JSON, catalog.File:
		if !utf8.ValidString(d.AsText()) {
			return dberr.New(dberr.InvalidArgument, "column '%s': text that is not UTF-8", c.Name)
		}
	case catalog.Embedding:
		if n := len(d.AsText()) / 4; n != int(c.Type.Dimension) {
			return dberr.New(dberr.InvalidArgument, "column '%s' is %s: got %d elements", c.Name, c.Type, n)
		}
	}
	return nil
}

func checkElements(c *catalog.Column, array datum.Datum) error {
	for _, element := range array.Elements() {
		if element.IsNull() {
			continue
		}
		if element.Kind() != datum.KindOf(c.Type) {
			return dberr.New(dberr.InvalidArgument, "column '%s' holds arrays of %s: got an element that is a %s", c.Name, c.Type, element.Kind())
		}
		if err := checkValue(c, &element); err != nil {
			return err
		}
	}
	return nil
}

func checkDecimal(c *catalog.Column, d *datum.Datum) error {
	_, _, scale := d.AsDecimal()
	if scale != c.Type.Scale {
		return dberr.New(dberr.InvalidArgument, "column '%s' is %s: got a value of scale %d", c.Name, c.Type, scale)
	}
	if d.DecimalBig().CmpAbs(powersOfTen[c.Type.Precision]) >= 0 {
		return outOfRange(c)
	}
	return nil
}

// powersOfTen[p] is the first absolute value that has more than p digits.
var powersOfTen = func() (p [39]*big.Int) {
	for i := range p {
		p[i] = new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(i)), nil)
	}
	return p
}()

func outOfRange(c *catalog.Column) error {
	return dberr.New(dberr.ValueOutOfRange, "value out of range for column '%s' of type %s", c.Name, c.Type)
}

package pgwire

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
)

// sizes are pg_type's typlen; -1 is what varies.
var sizes = map[uint32]int16{pgtype.BoolOID: 1, pgtype.Int2OID: 2, pgtype.Int4OID: 4, pgtype.Int8OID: 8, pgtype.Float4OID: 4, pgtype.Float8OID: 8,
	pgtype.TimestampOID: 8, pgtype.TimestamptzOID: 8, pgtype.DateOID: 4, pgtype.TimeOID: 8, pgtype.UUIDOID: 16, pgtype.OIDOID: 4, pgtype.NameOID: 64, pgtype.QCharOID: 1, pgtype.XIDOID: 4, pgtype.IntervalOID: 16}

// oidOf is the type of PostgreSQL for t; zero, which leaves it to the client, for one that is not known.
func oidOf(t catalog.Type) uint32 { return t.OID() }

// described lists the columns of a result. formats are the client's wishes, see pgrow.FormatAt.
func described(schema *arrow.Schema, formats []int32) *pgproto3.RowDescription {
	d := &pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, schema.NumFields())}
	for i, f := range schema.Fields() {
		oid := rowbatch.PostgresOID(f)
		if oid == 0 {
			oid = oidOf(rowbatch.ShownType(f))
		}
		size, fixed := sizes[oid]
		if !fixed {
			size = -1
		}
		d.Fields[i] = pgproto3.FieldDescription{Name: []byte(f.Name), DataTypeOID: oid, DataTypeSize: size, TypeModifier: modifierOf(f), Format: int16(pgrow.FormatAt(formats, i))}
	}
	return d
}

// modifierOf is the length or precision of a table's column, as PostgreSQL writes it; -1 for all else.
func modifierOf(f arrow.Field) int32 {
	const header = 4
	if n := rowbatch.LengthOf(f); n > 0 && n < catalog.LengthMax {
		return int32(n + header)
	}
	if _, column := rowbatch.ColumnID(f); column {
		if t := rowbatch.TypeOf(f).Element(); t.Kind == catalog.Decimal && t != catalog.Numeric {
			return int32(t.Precision)<<16 | int32(t.Scale) + header
		}
	}
	return -1
}

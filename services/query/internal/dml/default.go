package dml

import (
	"github.com/google/uuid"
	"github.com/oklog/ulid/v2"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
)

// fillDefaults is a rowwrite.Config.Fill. It fills in the columns that a row has not set, as the storage role does for
// the rows of a plain INSERT.
func (r *running) fillDefaults(t *catalog.Table, row *rowcodec.Row) error {
	for i := range t.Columns {
		if row.Set[i] {
			continue
		}
		c := &t.Columns[i]
		if c.Hidden && c.Default.Kind == catalog.NoDefault {
			row.Put(i, datum.Int(r.writer.NextID()))
			continue
		}
		v, err := r.writer.generated(&r.config.Env, c)
		if err == nil {
			v, err = datum.Assign(v, c)
		}
		if err != nil {
			return dberr.New(dberr.CodeOf(err), "the default of column '%s' (%s): %w", c.Name, c.TypeText(), err)
		}
		row.Put(i, v)
	}
	return nil
}

func newUUID() (datum.Datum, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return datum.Null, dberr.New(dberr.Internal, "make a UUID: %w", err)
	}
	return datum.Text(id.String()), nil
}

func newULID(w *Writer) (datum.Datum, error) {
	id, err := ulid.New(ulid.Timestamp(w.Now()), ulid.DefaultEntropy())
	if err != nil {
		return datum.Null, dberr.New(dberr.Internal, "make a ULID: %w", err)
	}
	return datum.Text(id.String()), nil
}

// generated computes a column's DEFAULT.
func (w *Writer) generated(env *predicate.Env, c *catalog.Column) (datum.Datum, error) {
	switch c.Default.Kind {
	case catalog.NoDefault:
		return datum.Null, nil
	case catalog.DefaultLiteral:
		d, _, err := datum.Decode(c.Default.Literal)
		return d, err
	case catalog.DefaultNow:
		return datum.Timestamp(env.NowUS), nil
	case catalog.DefaultSnowflakeID:
		return datum.Int(w.NextID()), nil
	case catalog.DefaultUUIDV7:
		return newUUID()
	case catalog.DefaultUUIDV4:
		return datum.Text(uuid.NewString()), nil
	case catalog.DefaultULID:
		return newULID(w)
	case catalog.DefaultCurrentUser:
		return datum.Text(env.UserID), nil
	case catalog.DefaultExpression, catalog.DefaultVolatile:
		return predicate.Default(c, env)
	}
	return datum.Null, dberr.New(dberr.Unsupported, "column '%s' has a DEFAULT of a kind this version does not know", c.Name)
}

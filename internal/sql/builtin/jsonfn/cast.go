package jsonfn

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Every jsonb value is a json value, so that cast is implicit and free: an operator on json also takes jsonb. Beyond
// PostgreSQL's casts, released programs cast documents to and from most other types.

func init() {
	builtin.RegisterCasts(
		builtin.Cast{From: types.JSONB, To: types.JSON, Context: builtin.Implicit},
		builtin.Cast{From: types.JSON, To: types.JSONB, Context: builtin.Assignment, Eval: toBinary},
		builtin.Cast{From: types.Text, To: types.JSONB, Context: builtin.Assignment, Eval: toBinary},
		builtin.Cast{From: types.File, To: types.JSON, Context: builtin.Assignment},
		builtin.Cast{From: types.File, To: types.JSONB, Context: builtin.Assignment, Eval: toBinary},
	)
	assignable := []types.Type{types.Bool, types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric}
	others := []types.Type{types.Date, types.Time, types.Timestamp, types.TimestampTZ, types.Interval, types.UUID, types.Vector}
	anyArray := types.ArrayOf(types.AnyElement)
	for _, f := range flavors {
		for _, t := range slices.Concat(assignable, others, []types.Type{anyArray, types.File}) {
			builtin.RegisterCasts(builtin.Cast{From: f.typ, To: t, Context: builtin.Explicit, Eval: fromDocument})
		}
		for _, t := range append(assignable, anyArray, types.Record) {
			builtin.RegisterCasts(builtin.Cast{From: t, To: f.typ, Context: builtin.Assignment, Eval: f.cast})
		}
		for _, t := range others {
			builtin.RegisterCasts(builtin.Cast{From: t, To: f.typ, Context: builtin.Explicit, Eval: f.cast})
		}
	}
}

func toBinary(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	return normalize(c, args[0].AsText())
}

func (f flavor) cast(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	if f.binary {
		return f.toJSON(c, args)
	}
	if err := reserve(c, c.Args[0].JSONBytes(args[0])); err != nil {
		return datum.Null, err
	}
	return datum.Text(string(c.Args[0].AppendResultJSON(nil, args[0]))), nil
}

func fromDocument(c *builtin.Call, args []datum.Datum) (datum.Datum, error) {
	doc := jsonb.Trusted(args[0].AsText())
	if c.Result.IsArray() {
		return valueOf(c, doc, c.Result)
	}
	return scalarOf(doc, c.Result)
}

// scalarOf reads a part of a document as the text of a value. A number is rounded for an integer type.
func scalarOf(part jsonb.Text, t types.Type) (datum.Datum, error) {
	switch kind := part.Kind(); {
	case kind == jsonb.Null:
		return datum.Null, nil
	case kind == jsonb.Number && t.Definition().Kind == datum.KindInt && strings.ContainsAny(string(part), ".eE"):
		number, err := datum.ParseNumber(string(part))
		if err != nil {
			return datum.Null, err
		}
		return datum.Convert(number, catalog.Type{Kind: t.Definition().Column})
	}
	return t.Parse(part.Unquoted())
}

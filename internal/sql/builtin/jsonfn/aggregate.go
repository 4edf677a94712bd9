package jsonfn

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

func init() {
	for _, f := range flavors {
		builtin.Register(
			builtin.Function{
				Name: f.prefix + "_agg", Args: builtin.Args(types.Any), Result: f.typ, CalledOnNull: true, OrderSensitive: true,
				Aggregate: func(c *builtin.Call) builtin.Accumulator { return &arrayAggregate{collector{c: c, binary: f.binary}} },
			},
			builtin.Function{
				Name: f.prefix + "_object_agg", Args: builtin.Args(types.Any, types.Any), Result: f.typ, CalledOnNull: true, OrderSensitive: true,
				Aggregate: func(c *builtin.Call) builtin.Accumulator { return &objectAggregate{collector{c: c, binary: f.binary}} },
			},
		)
	}
}

// collector holds the text of a document without its closing bracket.
type collector struct {
	c      *builtin.Call
	binary bool
	text   []byte
}

// add appends an item after the opening bracket or a separator.
func (a *collector) add(opening, separator string, item []byte) error {
	if a.text == nil {
		separator = opening
	}
	if size := len(a.text) + len(separator) + len(item); size > cap(a.text) {
		if size > builtin.ValueBytesMax {
			return a.c.Reserve(size)
		}
		if err := a.c.Hold(2*size - cap(a.text)); err != nil {
			return err
		}
		a.text = append(make([]byte, 0, 2*size), a.text...)
	}
	a.text = append(append(a.text, separator...), item...)
	return nil
}

func (a *collector) close(closing string) (datum.Datum, error) {
	if a.text == nil {
		return datum.Null, nil
	}
	if err := reserve(a.c, len(a.text)); err != nil {
		return datum.Null, err
	}
	return datum.Text(string(a.text) + closing), nil
}

type arrayAggregate struct{ collector }

func (a *arrayAggregate) Add(args []datum.Datum) error {
	w, kind := writerOf(a.c), args[0].Kind()
	item, err := w.value(a.c, w.scratch, args, 0)
	if err != nil {
		return err
	}
	w.reuse(item)
	switch {
	case !a.binary && kind == datum.KindList:
		return a.add("[", ", \n ", item) // PostgreSQL starts a line for each row or array
	case a.binary && !isBinary(a.c.Args[0]) && kind != datum.KindInt && a.c.Args[0].ID != types.Text.ID:
		normalized, err := normalize(a.c, string(item))
		if err != nil {
			return err
		}
		item = append(item[:0], normalized.AsText()...)
	}
	return a.add("[", ", ", item)
}

func (a *arrayAggregate) Result() (datum.Datum, error) { return a.close("]") }

type objectAggregate struct{ collector }

func (a *objectAggregate) Add(args []datum.Datum) error {
	if args[0].IsNull() {
		return invalid("field name must not be null")
	}
	w := writerOf(a.c)
	item, err := w.member(a.c, w.scratch, args, 0)
	if err != nil {
		return err
	}
	return a.add("{ ", ", ", w.reuse(item))
}

func (a *objectAggregate) Result() (datum.Datum, error) {
	d, err := a.close(" }")
	if d.IsNull() || !a.binary {
		return d, err
	}
	return normalize(a.c, d.AsText())
}

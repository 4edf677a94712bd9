package scan

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cursor"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// setWay decides in which order rows are read, and which keys they can have: the filter is evaluated all the same. Only when they do not come as
// wanted are they sorted.
func (p *plan) setWay() {
	order, ordered := p.req.GetOrder(), false
	if p.req.GetAllUsers() { // a range of keys is one in each partition
		ordered, p.reverse = p.byOwnerAndKey(order), len(order) > 0 && order[0].GetDescending()
		p.spans = []keycodec.Span{keycodec.PrefixSpan(keycodec.TablePrefix(p.req.GetShard(), p.table.ID))}
	} else {
		filter := p.bounds()
		wanted := indexuse.New(p.table, filter, order, p.req.GetLimit())
		p.ranges = wanted.Ranges
		key := wanted.ByKey()
		ordered, p.reverse = key.Ordered, key.Reverse
		prefix := keycodec.PartitionPrefix(nil, p.req.GetShard(), p.table.ID, p.user)
		p.spans = inDirection(stretch(key, prefix), p.reverse)
		p.indexed = !p.req.GetIncludeDeleted() && wanted.Choose().Index != nil
	}
	if ordered {
		return
	}
	if p.reverse = false; len(p.columns) > 0 { // rows that are counted have no order
		p.setSort(order)
	}
}

// bounds is the condition that all wanted rows meet, as far as it is known.
func (p *plan) bounds() *exprv1.Expr {
	if p.req.GetCatchUp() == storagev1.CatchUp_CATCH_UP_REMOVED {
		return nil // it wants the rows outside of the filter
	}
	filter := predicate.WithStatement(p.req.GetFilter(), &p.env)
	if after := p.req.GetAfterSeq(); after > 0 {
		filter = predicate.And(filter, predicate.Call(">", predicate.Column(catalog.SeqColumnID), predicate.Literal(datum.Int(int64(after)))))
	}
	return filter
}

// without reports whether rows between such values cannot meet the filter. Values of another kind are from before the column's type was changed.
func (p *plan) without(between cold.Between) bool {
	return slices.ContainsFunc(p.ranges, func(r predicate.Range) bool {
		least, greatest, ok := between(r.Column)
		return ok && cursor.Comparable(p.table, r.Column, least) && !r.Meets(least, greatest)
	})
}

// stretch is what a use leaves of the primary keys, which begin with prefix: all of them, a range, or one for each value that a column may
// have. Ascending.
func stretch(u *indexuse.Use, prefix []byte) []keycodec.Span {
	if u.Empty {
		return nil
	}
	prefix = keycodec.AppendKeyValues(prefix, u.Equal)
	with := func(d datum.Datum) keycodec.Span {
		return keycodec.PrefixSpan(keycodec.AppendDatum(bytes.Clone(prefix), d))
	}
	span := keycodec.PrefixSpan(prefix)
	if u.Next == nil {
		return []keycodec.Span{span}
	}
	if u.Next.Points != nil {
		spans := make([]keycodec.Span, len(u.Next.Points))
		for i, d := range u.Next.Points {
			spans[i] = with(d)
		}
		return spans
	}
	if low := u.Next.Low; low.Set {
		if span.Start = with(low.Value).End; low.Inclusive {
			span.Start = with(low.Value).Start
		}
	}
	if top := u.Next.Top; top.Set {
		if span.End = with(top.Value).Start; top.Inclusive {
			span.End = with(top.Value).End
		}
	}
	if bytes.Compare(span.Start, span.End) >= 0 {
		return nil
	}
	return []keycodec.Span{span}
}

// inDirection is the order in which a scan visits spans.
func inDirection(spans []keycodec.Span, reverse bool) []keycodec.Span {
	if reverse {
		slices.Reverse(spans)
	}
	return spans
}

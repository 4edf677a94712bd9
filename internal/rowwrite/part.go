package rowwrite

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/partition"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// Part is the rows of one partition that a statement writes.
type Part struct {
	Number uint32 // of the partition, 0 when there is only one
	Place  partition.Place
	// Writes are always as many for one kind of statement, because a retry must have the writes of the request before it.
	// An upsert has a second one for the rows that it changes.
	Writes []*storagev1.TableWrite
	// Lease is that of the part's row; nil when it has none.
	Lease *storagev1.Lease

	// sameRows counts the rows that the statement chose and leaves as they are. They are returned, and not written.
	sameRows uint64
	// same are these rows, and order says for each row where it is. Both are kept for RETURNING only.
	same  rowList
	order []origin
}

type rowList struct {
	Rows [][]byte
	Seqs []uint64
}

// origin is the list in which a row of a part is.
type origin uint8

const (
	written origin = iota // Writes[0]
	changed               // Writes[1]
	same                  // Part.same
	origins
)

// Empty reports whether the part writes no row.
func (p *Part) Empty() bool {
	return !slices.ContainsFunc(p.Writes, func(w *storagev1.TableWrite) bool { return len(w.GetRows()) > 0 })
}

// AppendReturned appends the rows that RETURNING is going to show, in the statement's order.
func (p *Part) AppendReturned(rows [][]byte) [][]byte {
	var next [origins]int
	for _, in := range p.order {
		if in == same {
			rows = append(rows, p.same.Rows[next[in]])
		} else {
			rows = append(rows, p.Writes[in].GetRows()[next[in]])
		}
		next[in]++
	}
	return rows
}

// Outcome makes one result of storage's results for the part's writes: all rows in the statement's order, with those
// that stay as they are. Results for other rows are those of an earlier attempt, which found another state. Then they
// alone count.
func (p *Part) Outcome(results []*storagev1.TableWriteResult) *storagev1.TableWriteResult {
	if len(results) == 1 && p.sameRows == 0 {
		return results[0]
	}
	all := &storagev1.TableWriteResult{}
	for _, r := range results {
		all.RowsAffected += r.GetRowsAffected()
	}
	if !p.answeredBy(results) {
		for _, r := range results {
			all.Rows, all.Seqs = append(all.Rows, r.GetRows()...), append(all.Seqs, r.GetSeqs()...)
		}
		return all
	}
	all.RowsAffected += p.sameRows
	lists, next := [origins]rowList{same: p.same}, [origins]int{}
	for i, r := range results {
		lists[i] = rowList{r.GetRows(), r.GetSeqs()}
	}
	for _, in := range p.order {
		all.Rows, all.Seqs = append(all.Rows, lists[in].Rows[next[in]]), append(all.Seqs, lists[in].Seqs[next[in]])
		next[in]++
	}
	return all
}

func (p *Part) answeredBy(results []*storagev1.TableWriteResult) bool {
	if results == nil {
		return p.Empty()
	}
	if len(results) != len(p.Writes) {
		return false
	}
	for i, r := range results {
		n := len(p.Writes[i].GetRows())
		if int(r.GetRowsAffected()) != n || p.order != nil && (len(r.GetRows()) != n || len(r.GetSeqs()) != n) {
			return false
		}
	}
	return true
}

package segment

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
)

// Has reports whether the file has a column with this id, and with the type and the enum labels of want: then its arrays can be
// used as they are.
func (r *Reader) Has(id uint32, want arrow.Field) bool {
	leaf := r.schema.leaf(id)
	if leaf < 0 || !arrow.TypeEqual(r.schema.Field(leaf).Type, want.Type) {
		return false
	}
	written := r.schema.types[leaf].Enum
	return written.IsZero() || rowbatch.TypeOf(want).Enum.Extends(written)
}

// GroupRows is how many rows a row group has.
func (r *Reader) GroupRows(group int) int { return int(r.groups[group].rows) }

// ReadColumns reads columns of a row group as they are, in the order of ids, all of which the file must have. Release the batches, whose
// rows follow each other.
func (r *Reader) ReadColumns(ctx context.Context, group int, ids []uint32) (batches []arrow.RecordBatch, err error) {
	defer recovered(&err)
	leaves, err := r.leavesOf(ids)
	if err != nil {
		return nil, err
	}
	return r.read(ctx, group, leaves)
}

// read reads columns of a row group, by their places in the file. Release the batches.
func (r *Reader) read(ctx context.Context, group int, leaves []int) ([]arrow.RecordBatch, error) {
	if err := ctx.Err(); err != nil {
		return nil, dberr.FromStatus(err)
	}
	columns, fields := make([]arrow.Array, len(leaves)), make([]arrow.Field, len(leaves))
	defer func() {
		for _, c := range columns {
			if c != nil {
				c.Release()
			}
		}
	}()
	var foreign []int
	for n, leaf := range leaves {
		fields[n] = r.schema.Field(leaf)
		var err error
		if columns[n], err = r.readColumn(group, leaf); errors.Is(err, errForeign) {
			foreign = append(foreign, leaf)
		} else if err != nil {
			return nil, err
		}
	}
	if len(foreign) > 0 {
		others, err := r.readForeign(ctx, group, foreign)
		if err != nil {
			return nil, err
		}
		defer releaseAll(others)
		if len(others) != 1 { // cut where others are not
			return r.readForeign(ctx, group, leaves)
		}
		for n, leaf := range leaves {
			if columns[n] == nil {
				columns[n] = others[0].Column(slices.Index(foreign, leaf))
				columns[n].Retain()
			}
		}
	}
	return []arrow.RecordBatch{array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, int64(r.GroupRows(group)))}, nil
}

// readForeign reads columns with the Parquet library.
func (r *Reader) readForeign(ctx context.Context, group int, leaves []int) (batches []arrow.RecordBatch, err error) {
	inFile := slices.Compact(slices.Sorted(slices.Values(leaves))) // the order in which they are read
	reader, err := r.foreign()
	if err != nil {
		return nil, corrupt("%w", err)
	}
	table, err := reader.ReadRowGroups(ctx, inFile, []int{group})
	if err != nil {
		if ctx.Err() != nil {
			return nil, dberr.FromStatus(ctx.Err())
		}
		return nil, corrupt("row group %d: %w", group, err)
	}
	defer table.Release()
	places, fields := make([]int, len(leaves)), make([]arrow.Field, len(leaves))
	for n, leaf := range leaves {
		places[n], fields[n] = slices.Index(inFile, leaf), r.schema.Field(leaf)
	}
	schema := arrow.NewSchema(fields, nil)
	read := array.NewTableReader(table, 0)
	defer read.Release()
	for read.Next() {
		rec := read.RecordBatch()
		if rec.NumCols() != int64(len(inFile)) {
			releaseAll(batches)
			return nil, corrupt("%d columns where %d were asked for", rec.NumCols(), len(inFile))
		}
		columns := make([]arrow.Array, len(places))
		for n, at := range places {
			columns[n] = rec.Column(at)
		}
		batches = append(batches, array.NewRecordBatch(schema, columns, rec.NumRows()))
	}
	if err := read.Err(); err != nil {
		releaseAll(batches)
		return nil, corrupt("row group %d: %w", group, err)
	}
	return batches, nil
}

// leavesOf are the places of columns in the file.
func (r *Reader) leavesOf(ids []uint32) ([]int, error) {
	leaves := make([]int, len(ids))
	for n, id := range ids {
		at := slices.IndexFunc(r.schema.Fields(), func(f arrow.Field) bool { have, ok := rowbatch.ColumnID(f); return ok && have == id })
		if at < 0 {
			return nil, dberr.New(dberr.Internal, "the file has no column %d", id)
		}
		leaves[n] = at
	}
	return leaves, nil
}

func releaseAll(batches []arrow.RecordBatch) {
	for _, b := range batches {
		b.Release()
	}
}

// Between is the least and the greatest value that a row group has of a column. ok is false when its statistics do not say: of other types
// Parquet's order is not ours, or not certain.
func (r *Reader) Between(group int, id uint32) (least, greatest datum.Datum, ok bool) {
	at := slices.IndexFunc(r.schema.Fields(), func(f arrow.Field) bool { have, named := rowbatch.ColumnID(f); return named && have == id })
	if at < 0 || at >= len(r.groups[group].chunks) {
		return least, greatest, false
	}
	c := &r.groups[group].chunks[at]
	if c.least == nil || c.greatest == nil {
		return least, greatest, false
	}
	kind := rowbatch.TypeOf(r.schema.Field(at)).Kind
	switch {
	case kind == catalog.Text:
		return datum.Text(string(c.least)), datum.Text(string(c.greatest)), true
	case len(c.least) == 4 && len(c.greatest) == 4:
		return between(kind, int64(int32(binary.LittleEndian.Uint32(c.least))), int64(int32(binary.LittleEndian.Uint32(c.greatest))))
	case len(c.least) == 8 && len(c.greatest) == 8:
		return between(kind, int64(binary.LittleEndian.Uint64(c.least)), int64(binary.LittleEndian.Uint64(c.greatest)))
	}
	return least, greatest, false
}

func between(kind catalog.TypeKind, least, greatest int64) (from, to datum.Datum, ok bool) {
	var of func(int64) datum.Datum
	switch kind {
	case catalog.SmallInt, catalog.Int, catalog.BigInt:
		of = datum.Int
	case catalog.Timestamp, catalog.DateTime:
		of = datum.Timestamp
	case catalog.Date:
		of = datum.Date
	case catalog.Time:
		of = datum.Time
	default:
		return from, to, false
	}
	return of(least), of(greatest), true
}

package changelog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// A change that added text to a row is stored without the row, which the change before it has: each names the _seq of that, back to one that is whole. All are in
// one hour, so that none outlives those before it.

// kindGrowth is the first byte of such a change, where others have their kind: schema version uvarint, old _seq u64, column uvarint, length of the text uvarint, text.
const kindGrowth = 0x10

// AppendGrowth is Append for a change that is behind one of the same row, in the same hour, and has Growth.
func AppendGrowth(b *pebble.Batch, shard, table uint32, user string, ch *storagev1.Change) error {
	return b.Set(keycodec.ChangeKey(nil, shard, Bucket(ch.GetSeq()), table, user, ch.GetSeq()), encodeGrowth(ch), nil)
}

func encodeGrowth(ch *storagev1.Change) []byte {
	value := binary.AppendUvarint([]byte{kindGrowth}, uint64(ch.GetSchemaVersion()))
	value = binary.BigEndian.AppendUint64(value, ch.GetOldSeq())
	value = binary.AppendUvarint(value, uint64(ch.GetGrowth().GetColumnId()))
	return append(binary.AppendUvarint(value, uint64(len(ch.GetGrowth().GetAdded()))), ch.GetGrowth().GetAdded()...)
}

// decodeGrowth reads what follows the first byte. The change has no rows yet.
func decodeGrowth(seq uint64, src []byte) (*storagev1.Change, error) {
	schema, w := binary.Uvarint(src)
	if w <= 0 || schema != uint64(uint32(schema)) || len(src) < w+8 {
		return nil, corrupt("bad header")
	}
	ch := &storagev1.Change{Kind: storagev1.ChangeKind_CHANGE_KIND_UPDATE, Seq: seq, SchemaVersion: uint32(schema), OldSeq: binary.BigEndian.Uint64(src[w:])}
	src = src[w+8:]
	column, w := binary.Uvarint(src)
	if w <= 0 || column != uint64(uint32(column)) {
		return nil, corrupt("bad column")
	}
	added, rest, err := cutBytes(src[w:])
	if err == nil && len(rest) > 0 {
		err = corrupt("bytes after the end")
	}
	ch.Growth = &storagev1.Growth{ColumnId: uint32(column), Added: added}
	return ch, err
}

// rows finds the rows of changes of one partition.
type rows struct {
	r            pebble.Reader
	shard, table uint32
	user         string
}

// complete gives a change its rows, if it was stored without. before are complete changes, in order, in which to look first.
func (p rows) complete(ch *storagev1.Change, before []*storagev1.Change) (err error) {
	if ch.GetGrowth() == nil {
		return nil
	}
	if ch.OldRow, err = p.after(ch.GetOldSeq(), before); err == nil {
		ch.Row, err = grow(ch.GetOldRow(), ch.GetGrowth().GetColumnId(), ch.GetGrowth().GetAdded())
	}
	return err
}

// after is a row as the change with a _seq left it.
func (p rows) after(seq uint64, before []*storagev1.Change) ([]byte, error) {
	var added [][]byte
	for column := uint32(0); ; {
		i, found := slices.BinarySearchFunc(before, seq, func(ch *storagev1.Change, seq uint64) int { return cmp.Compare(ch.GetSeq(), seq) })
		var ch *storagev1.Change
		if found {
			ch = before[i]
		} else {
			var err error
			if ch, err = p.stored(seq); err != nil {
				return nil, err
			}
		}
		if found || ch.GetGrowth() == nil {
			if len(added) == 0 {
				return ch.GetRow(), nil
			}
			slices.Reverse(added)
			return grow(ch.GetRow(), column, bytes.Join(added, nil))
		}
		added, column, seq = append(added, ch.GetGrowth().GetAdded()), ch.GetGrowth().GetColumnId(), ch.GetOldSeq()
	}
}

func grow(row []byte, column uint32, added []byte) ([]byte, error) {
	return rowcodec.Grow(make([]byte, 0, len(row)+len(added)+binary.MaxVarintLen32), row, column, added)
}

// stored returns a change as it is stored.
func (p rows) stored(seq uint64) (*storagev1.Change, error) {
	key := keycodec.ChangeKey(nil, p.shard, Bucket(seq), p.table, p.user, seq)
	v, closer, err := p.r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return p.packed(key, seq)
	}
	if err != nil {
		return nil, dberr.New(dberr.Internal, "read the change log: %w", err)
	}
	some, err := decodeFrom(nil, seq, v, seq)
	if err := errors.Join(err, closer.Close()); err != nil {
		return nil, err
	}
	return some[0], nil
}

package cursor

// This file collects the keys of all rows that some paths leave, sorts them, and fetches the rows one by one. In the
// order of the primary key, neighbouring rows are found by steps and each row group is opened once. In the scan's order,
// only the rows that are read are fetched.

import (
	"bytes"
	"slices"
)

// pickBytes is the size of a pick, with room for the growth of the list.
const pickBytes = 64

// pick is a row that is fetched later.
type pick struct {
	// sortKey ends with the primary key, which starts at keyAt.
	sortKey []byte
	keyAt   int
	// seq is zero if it is not known.
	seq uint64
}

type picks struct {
	list []pick
	at   int
	// memory holds the keys. Earlier keys stay valid when it grows.
	memory []byte
}

func (p *picks) collect(c *Cursor) error {
	p.list, p.memory, p.at = p.list[:0], p.memory[:0], 0
	for i := range c.access.paths {
		if err := p.collectFrom(c, &c.access.paths[i]); err != nil {
			return err
		}
	}
	if err := sortFunc(c.env, p.list, func(a, b pick) int { return bytes.Compare(a.sortKey, b.sortKey) }); err != nil {
		return err
	}
	p.list = slices.CompactFunc(p.list, func(a, b pick) bool { return bytes.Equal(a.sortKey, b.sortKey) })
	return nil
}

func (p *picks) collectFrom(c *Cursor, path *path) (err error) {
	if path.Index == nil {
		err = c.rows.start(c, path)
	} else {
		err = c.entries.start(c, path)
	}
	for err == nil {
		var ok bool
		if path.Index == nil {
			ok, err = c.rows.next(c)
		} else {
			ok, err = c.entries.next(c)
		}
		if !ok || err != nil {
			break
		}
		if !c.row.version.Deleted {
			err = p.add(c)
		}
		if err == nil && path.Index != nil && !c.fetchesFew() {
			err = c.checkWidth(c.entries.count)
		}
		if err == nil {
			err = c.env.Step()
		}
	}
	return err
}

// fetchesFew reports whether only the first picks are expected to be fetched.
func (c *Cursor) fetchesFew() bool { return c.access.picksInOrder && c.request.Rows > 0 }

func (p *picks) add(c *Cursor) error {
	from := len(p.memory)
	if c.access.picksInOrder {
		p.memory = appendSortKey(p.memory, c.order, &c.row)
	}
	keyAt := len(p.memory) - from
	p.memory = append(p.memory, c.row.key...)
	p.list = append(p.list, pick{sortKey: p.memory[from:], keyAt: keyAt, seq: c.row.version.Seq})
	if c.hold(pickBytes+2*(len(p.memory)-from)) != nil {
		return errWide // reading the table may need no memory at all
	}
	return c.waste()
}

func (p *picks) next(c *Cursor) (bool, error) {
	if p.at == len(p.list) {
		return false, nil
	}
	next := &p.list[p.at]
	p.at++
	return c.fetchIndexed(next.sortKey[next.keyAt:], next.seq)
}

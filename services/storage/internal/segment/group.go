package segment

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/compress"
)

// Group keeps the pages of a row group that were read, decoded. It is safe for concurrent use.
type Group struct {
	schema *fileSchema
	number int
	rows   int

	mu      sync.Mutex
	columns []columnPages

	// keys is made once searches has reached searchesBeforeIndex.
	searches atomic.Int64
	keys     atomic.Pointer[keyIndex]
}

// searchesBeforeIndex is how many searches of a row group cost about as much as encoding all of its keys.
const searchesBeforeIndex = 64

// keyIndex has the encoded keys of a row group, so that a search need not encode each key that it compares.
type keyIndex struct {
	// Key i is bytes[starts[i]:starts[i+1]].
	bytes  []byte
	starts []uint32
}

func (k *keyIndex) at(i int) []byte { return k.bytes[k.starts[i]:k.starts[i+1]:k.starts[i+1]] }

func (k *keyIndex) lowerBound(key []byte) int {
	return sort.Search(len(k.starts)-1, func(i int) bool { return bytes.Compare(k.at(i), key) >= 0 })
}

// indexKeys sets r.keys, unless a key cannot be read.
func (r *Rows) indexKeys() {
	if r.keys = r.group.keys.Load(); r.keys != nil {
		return
	}
	index := &keyIndex{starts: make([]uint32, 1, r.Len()+1)}
	for i := range r.Len() {
		var err error
		if index.bytes, err = r.appendKey(index.bytes, i); err != nil {
			return
		}
		index.starts = append(index.starts, uint32(len(index.bytes)))
	}
	if r.keys = index; r.group.keys.CompareAndSwap(nil, index) {
		r.from.Read(r.group, cap(index.bytes)+4*cap(index.starts))
	}
}

// columnPages are the pages of a column, nil as long as they were not read.
type columnPages struct {
	// firsts are their first rows; nil: not known yet.
	firsts []int
	pages  []arrow.Array
}

const (
	// pageOverhead is what a page in memory holds besides its values.
	pageOverhead = 512
	// GroupOverhead is what a row group in memory holds besides its pages.
	GroupOverhead = 1024
)

// Group makes room for the pages of a row group.
func (r *Reader) Group(number int) *Group {
	return &Group{schema: r.schema, number: number, rows: r.GroupRows(number), columns: make([]columnPages, r.schema.NumFields())}
}

// Number is which row group it is.
func (g *Group) Number() int { return g.number }

// piece is a page and which rows it has.
type piece struct {
	first, end int
	column     arrow.Array
}

// find returns the page that has a row of a column, if it was read.
func (g *Group) find(leaf, row int) (p piece, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := &g.columns[leaf]
	if c.firsts == nil {
		return p, false
	}
	n := sort.SearchInts(c.firsts, row+1) - 1
	p = piece{first: c.firsts[n], end: g.rows, column: c.pages[n]}
	if n+1 < len(c.firsts) {
		p.end = c.firsts[n+1]
	}
	return p, p.column != nil
}

// whole reports whether all pages of columns were read.
func (g *Group) whole(leaves []int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, leaf := range leaves {
		if c := &g.columns[leaf]; c.firsts == nil || slices.Contains(c.pages, nil) {
			return false
		}
	}
	return true
}

// keep adds a page, and tells how many bytes more the group has in memory.
func (g *Group) keep(leaf int, firsts []int, n int, page arrow.Array) (grown int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := &g.columns[leaf]
	if len(c.firsts) != len(firsts) { // the first one, or the Parquet library has read the column whole
		c.firsts, c.pages = firsts, make([]arrow.Array, len(firsts))
		grown += 24 * len(firsts)
	}
	if c.pages[n] == nil {
		c.pages[n] = page
		grown += int(page.Data().SizeInBytes()) + pageOverhead
	}
	return grown
}

// page reads the page that has a row of a column, and tells where its pages begin and which it is.
func (r *Reader) page(ctx context.Context, group, leaf, row int) (firsts []int, n int, page arrow.Array, err error) {
	chunk, rows := &r.groups[group].chunks[leaf], r.GroupRows(group)
	if r.schema.read[leaf] && chunk.index > 0 {
		pages, err := r.placesOf(group, leaf)
		if err != nil {
			return nil, 0, nil, err
		}
		n = sort.Search(len(pages), func(i int) bool { return pages[i].row > row }) - 1
		end := rows
		if n+1 < len(pages) {
			end = pages[n+1].row
		}
		page, err = r.readPage(group, leaf, pages[n], end-pages[n].row)
		if err == nil {
			firsts = make([]int, len(pages))
			for i := range pages {
				firsts[i] = pages[i].row
			}
			return firsts, n, page, nil
		}
		if !errors.Is(err, errForeign) {
			return nil, 0, nil, err
		}
	}
	page, err = r.column(ctx, group, leaf)
	return []int{0}, 0, page, err
}

// column reads all pages of a column as one.
func (r *Reader) column(ctx context.Context, group, leaf int) (arrow.Array, error) {
	batches, err := r.read(ctx, group, []int{leaf})
	if err != nil {
		return nil, err
	}
	defer releaseAll(batches)
	parts, rows := make([]arrow.Array, len(batches)), 0
	for i, b := range batches {
		parts[i] = b.Column(0)
		rows += parts[i].Len()
	}
	if rows != r.GroupRows(group) || len(parts) == 0 {
		return nil, corrupt("%d rows in a column of a row group of %d", rows, r.GroupRows(group))
	}
	if len(parts) == 1 {
		parts[0].Retain()
		return parts[0], nil
	}
	whole, err := array.Concatenate(parts, memory.DefaultAllocator)
	if err != nil {
		return nil, corrupt("%w", err)
	}
	return whole, nil
}

// leafKey names a column of a row group.
type leafKey struct{ group, leaf int }

// places are what a reader knows of columns whose pages it reads one by one.
type places struct {
	mu           sync.Mutex
	pages        map[leafKey][]pageInfo
	dictionaries map[leafKey]values
}

// placesOf tells where the pages of a column are.
func (r *Reader) placesOf(group, leaf int) ([]pageInfo, error) {
	key := leafKey{group, leaf}
	r.places.mu.Lock()
	defer r.places.mu.Unlock()
	if known, ok := r.places.pages[key]; ok {
		return known, nil
	}
	chunk := &r.groups[group].chunks[leaf]
	s, _ := scratches.Get().(*scratch)
	defer s.release()
	raw, err := s.load(r.file, chunk.index, chunk.indexSize)
	if err != nil {
		return nil, err
	}
	pages, err := parseOffsets(raw, chunk, r.GroupRows(group))
	if err != nil {
		return nil, err
	}
	if r.places.pages == nil {
		r.places.pages = map[leafKey][]pageInfo{}
	}
	r.places.pages[key] = pages
	return pages, nil
}

func (r *Reader) readPage(group, leaf int, at pageInfo, rows int) (arrow.Array, error) {
	chunk := &r.groups[group].chunks[leaf]
	dictionary, err := r.dictionaryOf(group, leaf)
	if err != nil {
		return nil, err
	}
	return r.readPages(leaf, chunk.codec, at.at, at.size, sharing(dictionary, rows), rows)
}

// dictionaryOf reads the dictionary of a column once; it is empty where there is none.
func (r *Reader) dictionaryOf(group, leaf int) (values, error) {
	key := leafKey{group, leaf}
	r.places.mu.Lock()
	defer r.places.mu.Unlock()
	if known, ok := r.places.dictionaries[key]; ok {
		return known, nil
	}
	chunk, v := &r.groups[group].chunks[leaf], newValues(r.schema.Field(leaf).Type, 0)
	if chunk.start < chunk.data {
		s, _ := scratches.Get().(*scratch)
		defer s.release()
		raw, err := s.load(r.file, chunk.start, chunk.data-chunk.start)
		if err != nil {
			return nil, err
		}
		c := column{scratch: &scratch{}, to: v} // the dictionary stays in memory that is its own
		if c.codec, err = compress.GetCodec(chunk.codec); err != nil {
			return nil, errForeign
		}
		if _, err := c.next(raw); err != nil {
			return nil, err
		}
	}
	if r.places.dictionaries == nil {
		r.places.dictionaries = map[leafKey]values{}
	}
	r.places.dictionaries[key] = v
	return v, nil
}

// Package load writes the rows of a file to a table, in batches, and knows where to go on after an interruption.
package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strconv"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/guess"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// Stream is the way to the server.
type Stream interface {
	Send(rows []byte) error
	Recv() (api.Ack, error)
}

const (
	// inFlightMax bounds the batches that wait for their answer: while one is synced, the server works on the next.
	inFlightMax = 16
	// saveEvery is how many answers there are to one change of the state on the disk.
	saveEvery = 8
)

// Import is one file on its way into one table.
type Import struct {
	Source  table.Source
	Columns []Column
	State   *State
	// Open is called when the first batch is ready: a file that cannot be read changes nothing.
	Open func(ctx context.Context) (Stream, error)
	// Stored tells whether the table has such a row behind a position, and as many rows there.
	Stored func(ctx context.Context, row []guess.Cell, after, rows uint64) (bool, error)
	// Progress is called with the rows that are stored, those of earlier attempts included.
	Progress func(rows uint64)

	unsaved int // answers since the state was saved
}

// Run imports what is not stored yet. State says how far it came.
func (im *Import) Run(ctx context.Context) error {
	b := newBuilder(im.Columns)
	resumed := im.State.Begun()
	if err := im.skip(b); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches, broken, ahead := make(chan batch, 1), make(chan error, 1), maps.Clone(im.State.Ahead)
	go func() {
		defer close(batches)
		broken <- im.read(ctx, b, ahead, batches)
	}()
	err := im.write(ctx, batches, resumed)
	cancel()
	for range batches { // until read has ended
	}
	if err == nil {
		err = <-broken
	}
	if err != nil && im.unsaved > 0 {
		err = errors.Join(err, im.State.Save())
	}
	if err != nil {
		return err
	}
	if im.State.Keep && im.State.Rows > 0 {
		return im.State.Save()
	}
	return im.State.Forget()
}

// skip passes over the rows that are stored, and checks that they are still the same.
func (im *Import) skip(b *builder) error {
	for n := range im.State.Rows {
		r, err := im.Source.Next()
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if err != nil {
			return fmt.Errorf("the file has only %s, but an earlier import of it has stored %d: --restart imports it from its beginning", table.Count(int(n), "row", "rows"), im.State.Rows)
		}
		b.sum = add(b.sum, sumOf(r))
	}
	if b.sum != im.State.Sum {
		return fmt.Errorf("the file has changed within the %s that an earlier import has stored: --restart imports it from its beginning", table.Count(int(im.State.Rows), "row", "rows"))
	}
	return nil
}

// read makes batches of the file.
func (im *Import) read(ctx context.Context, b *builder, ahead map[uint64]int, batches chan<- batch) error {
	for {
		r, err := im.Source.Next()
		end := errors.Is(err, io.EOF)
		if err != nil && !end {
			return err
		}
		if !end {
			sum := sumOf(r)
			if ahead[sum] == 0 {
				if err := im.row(b, r); err != nil {
					return err
				}
			}
			b.sum, b.batch.passed = add(b.sum, sum), b.batch.passed+1
			if ahead[sum] > 0 {
				ahead[sum]--
				b.batch.skipped = append(b.batch.skipped, sum)
				continue
			}
			b.batch.sums = append(b.batch.sums, sum)
		}
		if full := !end && b.end(r.Line); !full && (!end || b.batch.rows == 0) {
			if end {
				return nil
			}
			continue
		}
		next, err := b.take()
		if err != nil {
			return err
		}
		select {
		case batches <- next:
		case <-ctx.Done():
			return ctx.Err()
		}
		if end {
			return nil
		}
	}
}

func (im *Import) row(b *builder, r table.Row) error {
	for i := range im.Columns {
		cell, err := im.Columns[i].Read(r, im.Source.Place)
		if err != nil {
			return err
		}
		b.add(i, cell)
	}
	return nil
}

// write sends batches, a few at a time.
func (im *Import) write(ctx context.Context, batches <-chan batch, resumed bool) error {
	var first []batch
	if resumed {
		var err error
		if first, err = im.find(ctx, batches); err != nil {
			return err
		}
	}
	var stream Stream
	var flight []batch
	for {
		var next batch
		if len(first) > 0 {
			next, first = first[0], first[1:]
		} else {
			var more bool
			if next, more = <-batches; !more {
				break
			}
		}
		if !next.stored {
			if stream == nil {
				var err error
				if stream, err = im.Open(ctx); err != nil {
					return err
				}
				if err := im.State.Save(); err != nil {
					return err
				}
			}
			if err := stream.Send(next.arrow.Bytes()); err != nil && !errors.Is(err, io.EOF) { // Recv has the reason of io.EOF
				return err
			}
		}
		buffers.Put(next.arrow)
		next.arrow = nil
		if flight = append(flight, next); len(flight) < inFlightMax {
			continue
		}
		if err := im.answer(stream, flight); err != nil {
			return err
		}
		flight = flight[1:]
	}
	for ; len(flight) > 0; flight = flight[1:] {
		if err := im.answer(stream, flight); err != nil {
			return err
		}
	}
	return nil
}

// find looks which of the first batches are stored: an import that was interrupted may not have heard of them.
func (im *Import) find(ctx context.Context, batches <-chan batch) (first []batch, err error) {
	unheard := uint64(0)
	for len(first) < inFlightMax+saveEvery {
		next, more := <-batches
		if !more {
			break
		}
		if next.stored, err = im.Stored(ctx, next.first, im.State.Position, unheard+uint64(next.rows)); err != nil {
			return nil, err
		}
		if next.stored {
			unheard += uint64(next.rows)
		}
		first = append(first, next)
	}
	return first, nil
}

// answer waits for the first batch on its way.
func (im *Import) answer(stream Stream, flight []batch) error {
	b, position := flight[0], im.State.Position
	if !b.stored {
		ack, err := stream.Recv()
		var refused *api.Error
		if errors.As(err, &refused) {
			err = errors.Join(im.explain(b, err), im.drain(stream, flight[1:]))
		}
		if err != nil {
			return err
		}
		position = max(ack.Position, position)
	}
	im.State.Rows, im.State.Sum, im.State.Position = im.State.Rows+b.passed, b.sum, position
	for _, sum := range b.skipped {
		if im.State.Ahead[sum]--; im.State.Ahead[sum] == 0 {
			delete(im.State.Ahead, sum)
		}
	}
	im.Progress(im.State.Rows)
	if im.unsaved++; im.unsaved < saveEvery {
		return nil
	}
	im.unsaved = 0
	return im.State.Save()
}

// drain notes which batches are stored behind one that was refused: their rows are left out next time, wherever they are by then.
func (im *Import) drain(stream Stream, flight []batch) error {
	if im.State.Ahead == nil {
		im.State.Ahead = map[uint64]int{}
	}
	for _, b := range flight {
		if !b.stored {
			ack, err := stream.Recv()
			if refused := (*api.Error)(nil); errors.As(err, &refused) {
				continue
			}
			if err != nil { // the next import looks for the others
				break
			}
			im.State.Position = max(im.State.Position, ack.Position)
		}
		for _, sum := range b.sums {
			im.State.Ahead[sum]++
		}
	}
	return im.State.Save()
}

// inBatch is how the server names a row of a batch.
var inBatch = regexp.MustCompile(`, row (\d+)`)

// explain names the line of the file where the server names a row of the batch.
func (im *Import) explain(b batch, err error) error {
	var refused *api.Error
	if !errors.As(err, &refused) {
		return err
	}
	m := inBatch.FindStringSubmatchIndex(refused.Message)
	if m == nil {
		return &table.Error{Place: fmt.Sprintf("%s to %d", im.Source.Place(int(b.lines[0])), b.lines[len(b.lines)-1]), Problem: refused.Message}
	}
	row, _ := strconv.Atoi(refused.Message[m[2]:m[3]])
	return &table.Error{Place: im.Source.Place(int(b.lines[min(max(row, 1), len(b.lines))-1])), Problem: refused.Message[:m[0]] + refused.Message[m[1]:]}
}

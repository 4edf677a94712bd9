package pgwire

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/grpcapi"
)

// rows are those of a result, as far as the client has not taken them.
type rows struct {
	conn   *conn
	schema *arrow.Schema
	// reader has the batches behind the queue, and cancel ends its stream. It is nil once all have arrived.
	reader *rowbatch.BatchReader
	cancel context.CancelCauseFunc
	// queue holds batches that have rows, and is empty only behind the last. at is the next row of the first.
	queue []arrow.RecordBatch
	at    int
	// queued is the size of the queue, and reserved what the connection is charged for it.
	queued, reserved int
}

// stream starts a SELECT at the query role.
func (c *conn) stream(ctx context.Context, p *portal) (*rows, error) {
	settings, err := c.settingsFor(ctx, p.readsSettings)
	if err != nil {
		return nil, err
	}
	streaming, cancel := context.WithCancelCause(c.bound) // the client may take the rest with a later message
	r := &rows{conn: c, cancel: cancel}
	defer r.endWith(ctx)()
	stream, err := grpcapi.OpenQuery(streaming, c.server.flights, &queryv1.StatementTicket{Identity: c.identity,
		Sql: p.text, Params: p.values, Namespace: c.session.GetNamespace(), Settings: settings, DeclaredColumns: true, Shape: p.shape})
	if err == nil {
		r.reader, err = rowbatch.NewBatchReader(stream, nil, memory.DefaultAllocator)
	}
	if err != nil {
		cancel(context.Canceled)
		return nil, cause(ctx, dberr.FromStatus(err))
	}
	r.schema = r.reader.Schema()
	if err := r.receive(); err != nil {
		r.close()
		return nil, cause(ctx, err)
	}
	return r, nil
}

// rowsOf reads a result that came whole. It takes over so many reserved bytes.
func (c *conn) rowsOf(stream []byte, reserved int) (*rows, error) {
	r := &rows{conn: c, cancel: func(error) {}, reserved: reserved}
	reader, err := ipc.NewReader(bytes.NewReader(stream))
	if err == nil {
		defer reader.Release()
		for r.schema = reader.Schema(); reader.Next(); {
			reader.RecordBatch().Retain()
			r.push(reader.RecordBatch())
		}
		err = reader.Err()
	}
	if err != nil {
		r.close()
		return nil, dberr.New(dberr.Internal, "read a result: %w", err)
	}
	return r, nil
}

// endWith ends the stream when a statement's context ends before stop is called.
func (r *rows) endWith(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { r.cancel(context.Cause(ctx)) })
}

// receive adds the stream's next batch that has rows to the queue, if there is one.
func (r *rows) receive() error {
	for had := len(r.queue); r.reader != nil && len(r.queue) == had; {
		switch batch, err := r.reader.Next(); {
		case errors.Is(err, io.EOF):
			r.endStream()
		case err != nil:
			return dberr.FromStatus(err)
		default:
			r.push(batch)
		}
	}
	return nil
}

// readAhead receives rows until the queue has so many bytes, and charges the connection for them.
func (r *rows) readAhead(ctx context.Context, size int) error {
	defer r.endWith(ctx)()
	for r.reader != nil && r.queued < size {
		if err := r.receive(); err != nil {
			return cause(ctx, err)
		}
	}
	return r.settle()
}

// settle charges the connection for the queue. It is called whenever the rows are kept for a later message.
func (r *rows) settle() error {
	if err := r.conn.reserve(r.queued - r.reserved); err != nil {
		return err
	}
	r.reserved = r.queued
	return nil
}

func (r *rows) push(batch arrow.RecordBatch) {
	if batch.NumRows() == 0 {
		batch.Release()
		return
	}
	r.queue, r.queued = append(r.queue, batch), r.queued+sizeOf(batch)
}

func (r *rows) pop() {
	r.queued -= sizeOf(r.queue[0])
	r.queue[0].Release()
	r.queue[0] = nil
	r.queue, r.at = r.queue[1:], 0
}

func sizeOf(batch arrow.RecordBatch) (n int) {
	for _, column := range batch.Columns() {
		n += int(column.Data().SizeInBytes())
	}
	return n
}

// more reports whether rows are left.
func (r *rows) more() bool { return len(r.queue) > 0 }

// copyTo writes the next rows, at most so many; zero means all.
func (r *rows) copyTo(w *rowWriter, most int) (n int, err error) { return r.each(most, w.use, w.write) }

// each gives the next rows, at most so many, and before them the batch that they are in.
func (r *rows) each(most int, use func(arrow.RecordBatch), row func(int) error) (n int, err error) {
	for r.more() && (most == 0 || n < most) {
		use(r.queue[0])
		last := int(r.queue[0].NumRows())
		for ; r.at < last && (most == 0 || n < most); n++ {
			if err := row(r.at); err != nil {
				return n, err
			}
			r.at++
		}
		if r.at < last {
			break
		}
		if r.pop(); !r.more() {
			if err := r.receive(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

func (r *rows) endStream() {
	if r.cancel(context.Canceled); r.reader != nil {
		r.reader.Release()
		r.reader = nil
	}
}

// close ends the stream and frees the rows; r may be nil.
func (r *rows) close() {
	if r == nil {
		return
	}
	for r.endStream(); r.more(); {
		r.pop()
	}
	r.conn.release(r.reserved)
	r.reserved = 0
}

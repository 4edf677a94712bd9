package pgwire

import (
	"context"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pause"
	kalamv1 "github.com/kalamdb/kalamdb-go/proto/kalam/v1"
	livev1 "github.com/kalamdb/kalamdb-go/proto/live/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/changebatch"
)

// beatEvery is how often a client that follows a quiet table is sent nothing: writing shows that it has gone, and frees its place.
const beatEvery = 10 * time.Second

// follow sends the rows of a subscription and then every change, as COPY TO STDOUT sends rows, until the client cancels the statement. Clients show such rows
// when they come; those of a SELECT they would collect.
func (c *conn) follow(ctx context.Context, p *portal) error {
	if c.tx != nil {
		return dberr.New(dberr.InvalidOperation, "SUBSCRIBE TO cannot run inside a transaction block").With(fieldState, "25001")
	}
	format, err := newCopyFormat(nil)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	f := &followed{conn: c, format: format}
	var beating sync.WaitGroup
	beating.Go(func() {
		for pause.For(ctx, beatEvery) == nil {
			if err := f.beat(); err != nil {
				end(err)
			}
		}
	})
	w := changebatch.Writer{To: f}
	err = c.server.cfg.Follower.Follow(ctx, c.sess, &kalamv1.SubscribeRequest{Sql: p.text, NamespaceId: c.session.GetNamespace()}, func(ev *livev1.ConnectResponse) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if err := w.Write(ev); err != nil {
			return err
		}
		return c.flush()
	})
	err = cause(ctx, err)
	end(context.Canceled)
	beating.Wait()
	return w.Resumable(err)
}

// followed writes the batches of a subscription.
type followed struct {
	conn   *conn
	format *copyFormat

	mu     sync.Mutex // guards the connection's output while the subscription lasts, and what follows
	values *rowWriter // nil before Begin
	line   []byte
}

// Begin implements changebatch.Sink.
func (f *followed) Begin(schema *arrow.Schema) error {
	f.values = newRowWriter(f.conn, schema, nil)
	f.conn.send(&pgproto3.CopyOutResponse{OverallFormat: f.format.code(), ColumnFormatCodes: make([]uint16, schema.NumFields())})
	return nil
}

// Batch implements changebatch.Sink. Positions are in the column _seq; what else the note says comes as a notice.
func (f *followed) Batch(b arrow.RecordBatch, note *changebatch.Note) error {
	if note != nil && note.Reset {
		f.conn.notice("NOTICE", "00000", "a new snapshot follows: discard the rows that you have")
	}
	if note != nil && note.View != "" {
		f.conn.notice("NOTICE", "00000", "to resume later, add "+changebatch.Options("<the last _seq>", note.View))
	}
	f.values.use(b)
	for row := range int(b.NumRows()) {
		var err error
		if f.line, err = f.format.appendRow(f.line[:0], f.values.columns, row); err != nil {
			return err
		}
		f.conn.copyData(f.line)
		if err := f.conn.spill(); err != nil {
			return err
		}
	}
	return nil
}

// beat sends data without a byte, which clients pass over.
func (f *followed) beat() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.values == nil {
		return nil
	}
	f.conn.send(&pgproto3.CopyData{})
	return f.conn.flush()
}

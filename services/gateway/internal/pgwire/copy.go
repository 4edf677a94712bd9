package pgwire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/gateway/internal/querypool"
)

const (
	// copyRowsMax and copyBytesMax bound what is written at once: a COPY of up to so many rows is written whole or not at all.
	copyRowsMax  = 50_000
	copyBytesMax = 16 << 20
	// copyParamsMax bounds the values of one INSERT inside a transaction.
	copyParamsMax = 2_000
)

// runCopy moves the rows of a COPY.
func (c *conn) runCopy(ctx context.Context, p *portal) error {
	format, err := newCopyFormat(p.copy.GetOptions())
	if err != nil {
		return err
	}
	if format.match && !p.copy.GetFrom() {
		return dberr.New(dberr.Unsupported, "cannot use \"match\" with HEADER in COPY TO")
	}
	if p.copy.GetFrom() && c.session.GetReadOnly() {
		return dberr.New(dberr.InvalidOperation, "cannot execute COPY FROM in a read-only transaction")
	}
	if p.copy.GetFrom() {
		return c.copyIn(ctx, p, format)
	}
	return c.copyOut(ctx, p, format)
}

// copyOut sends the rows of a query.
func (c *conn) copyOut(ctx context.Context, p *portal, format *copyFormat) error {
	rows, err := c.open(ctx, &portal{prepared: &prepared{text: p.copy.GetQuery(), command: "SELECT", streams: true, readsSettings: p.readsSettings}})
	if err != nil {
		return err
	}
	defer rows.close()
	stop := rows.endWith(ctx)
	defer stop()
	schema := rows.schema
	formats := make([]uint16, schema.NumFields())
	if format.binary {
		for i := range formats {
			formats[i] = pgproto3.BinaryFormat
		}
	}
	c.send(&pgproto3.CopyOutResponse{OverallFormat: format.code(), ColumnFormatCodes: formats})
	c.copyData(format.head(schema))
	values := newRowWriter(c, schema, []int32{int32(format.code())})
	var line []byte
	n, err := rows.each(0, values.use, func(row int) error {
		if line, err = format.appendRow(line[:0], values.columns, row); err != nil {
			return err
		}
		c.copyData(line)
		return c.spill()
	})
	if err != nil {
		return cause(ctx, err)
	}
	c.copyData(format.tail())
	c.send(&pgproto3.CopyDone{})
	c.complete("COPY", uint64(n))
	return nil
}

func (c *conn) copyData(data []byte) {
	if len(data) > 0 {
		c.send(&pgproto3.CopyData{Data: data})
	}
}

// copyIn writes the rows that the client sends.
func (c *conn) copyIn(ctx context.Context, p *portal, format *copyFormat) error {
	formats := make([]uint16, len(p.copy.GetColumns()))
	if format.binary {
		for i := range formats {
			formats[i] = pgproto3.BinaryFormat
		}
	}
	c.send(&pgproto3.CopyInResponse{OverallFormat: format.code(), ColumnFormatCodes: formats})
	if err := c.flush(); err != nil {
		return err
	}
	w := &copyWriter{conn: c, plan: p.copy}
	defer w.close()
	in := newCopyReader(format, p.copy.GetTypes(), p.copy.GetColumns()...)
	for {
		msg, err := c.in.Receive()
		if err != nil {
			return dberr.New(dberr.Canceled, "the client left in the middle of COPY: %w", err)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		switch m := msg.(type) {
		case *pgproto3.CopyData:
			err = in.add(m.Data, func(row []*queryv1.Param, bytes int) error { return w.add(ctx, row, bytes) })
		case *pgproto3.CopyDone:
			if err = in.end(func(row []*queryv1.Param, bytes int) error { return w.add(ctx, row, bytes) }); err == nil {
				err = w.flush(ctx)
			}
			if err == nil {
				c.complete("COPY", w.written)
				return nil
			}
		case *pgproto3.CopyFail:
			err = dberr.New(dberr.Canceled, "COPY from stdin failed: %s", m.Message)
		case *pgproto3.Flush, *pgproto3.Sync:
			continue
		default:
			err = protocolError("unexpected message %T during COPY from stdin", msg)
		}
		if err != nil {
			return w.explain(in, err)
		}
	}
}

// copyWriter writes rows in batches, or into the open transaction.
type copyWriter struct {
	conn   *conn
	plan   *queryv1.CopyPlan
	stream queryv1.QueryService_WriteStreamClient
	cancel context.CancelFunc

	rows    []*queryv1.RowValues
	bytes   int
	written uint64
}

func (w *copyWriter) add(ctx context.Context, row []*queryv1.Param, bytes int) error {
	w.rows, w.bytes = append(w.rows, &queryv1.RowValues{Values: row}), w.bytes+bytes
	most := copyRowsMax
	if w.conn.tx != nil {
		most = max(copyParamsMax/max(len(row), 1), 1)
	}
	if len(w.rows) < most && w.bytes < copyBytesMax {
		return nil
	}
	return w.flush(ctx)
}

func (w *copyWriter) flush(ctx context.Context) (err error) {
	if len(w.rows) == 0 {
		return nil
	}
	if w.conn.tx != nil {
		err = w.insert(ctx)
	} else {
		err = w.write(ctx)
	}
	if err == nil {
		w.written += uint64(len(w.rows))
		w.rows, w.bytes = nil, 0
	}
	return cause(ctx, err)
}

// write sends a batch, which is written whole or not at all.
func (w *copyWriter) write(ctx context.Context) error {
	if w.stream == nil {
		ctx, w.cancel = context.WithCancel(ctx)
		var err error
		if w.stream, err = w.conn.server.query.WriteStream(querypool.For(ctx, w.conn.sess.Identity.UserID)); err != nil {
			return dberr.FromStatus(err)
		}
	}
	err := w.stream.Send(&queryv1.WriteStreamRequest{Identity: w.conn.identity, Namespace: w.plan.GetNamespace(), Table: w.plan.GetTable(),
		Rows: &queryv1.WriteStreamRequest_RowSet{RowSet: &queryv1.RowSet{Columns: w.plan.GetColumns(), Rows: w.rows}}})
	if err != nil && !errors.Is(err, io.EOF) { // Recv has the reason of EOF
		return dberr.FromStatus(err)
	}
	resp, err := w.stream.Recv()
	if err != nil {
		return dberr.FromStatus(err)
	}
	if e := resp.GetError(); e != nil {
		return dberr.FromMessage(e)
	}
	return nil
}

// insert adds rows to the open transaction.
func (w *copyWriter) insert(ctx context.Context) error {
	var values strings.Builder
	var params []*queryv1.Param
	for i, row := range w.rows {
		if i > 0 {
			values.WriteString(", ")
		}
		for j, p := range row.GetValues() {
			params = append(params, p)
			fmt.Fprintf(&values, "%s$%d", map[bool]string{true: "(", false: ", "}[j == 0], len(params))
		}
		values.WriteString(")")
	}
	names := make([]string, len(w.plan.GetColumns()))
	for i, name := range w.plan.GetColumns() {
		names[i] = quoted(name)
	}
	_, err := w.conn.answer(ctx, &queryv1.ExecuteRequest{Params: params, Sql: "INSERT INTO kalam." + quoted(w.plan.GetNamespace()) + "." + quoted(w.plan.GetTable()) +
		" (" + strings.Join(names, ", ") + ") VALUES " + values.String()})
	return err
}

func quoted(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

func (w *copyWriter) close() {
	if w.cancel != nil {
		w.cancel()
	}
}

// explain says where a COPY has failed, and what of it is stored.
func (w *copyWriter) explain(in *copyReader, err error) error {
	stored := "nothing was stored"
	if w.written > 0 && w.conn.tx == nil {
		stored = fmt.Sprintf("the first %d rows are stored", w.written)
	}
	out := dberr.New(dberr.CodeOf(err), "COPY %s, up to line %d: %w; %s", w.plan.GetTable(), in.line, err, stored)
	for key, value := range dberr.FieldsOf(err) {
		out = out.With(key, value)
	}
	return out
}

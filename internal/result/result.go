// Package result writes the rows of scans and plans for the query role: as one response in the client's own format
// (Short), or as Arrow batches over Flight (Stream).
package result

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
	"github.com/kalamdb/kalamdb-go/internal/rowbatch"
	"github.com/kalamdb/kalamdb-go/internal/rowform"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

const (
	// ShortRowsMax and ShortBytesMax bound a single response. The rows computed for a larger result are discarded.
	ShortRowsMax  = 1000
	ShortBytesMax = 1 << 20

	// firstBatchRows is small, so that a reader has something to do while the rest is read.
	firstBatchRows = 256
	// BatchRows is where columnar processing no longer gains from larger batches.
	BatchRows = 4096
	// BatchBytes ends a batch of wide rows early, far below the limit of a message.
	BatchBytes = 4 << 20
)

// Layout describes the columns of results. It is immutable.
type Layout struct {
	Columns []catalog.Column
	Schema  *arrow.Schema
	// types are the columns' types in JSON. postgresTypes differ for the integers that only other protocols widen.
	types, postgresTypes []catalog.Type
	alloc                memory.Allocator
}

// NewLayout makes a layout whose batches take their memory from alloc.
func NewLayout(columns []catalog.Column, alloc memory.Allocator) (_ *Layout, err error) {
	l := &Layout{Columns: columns, types: make([]catalog.Type, len(columns)), alloc: alloc}
	for i := range columns {
		l.types[i] = pgrow.TypeOf(&columns[i])
	}
	l.postgresTypes = slices.Clone(l.types)
	for i := range columns {
		switch columns[i].PostgresOID {
		case catalog.OIDInt2:
			l.postgresTypes[i].Kind = catalog.SmallInt
		case catalog.OIDInt4:
			l.postgresTypes[i].Kind = catalog.Int
		}
	}
	l.Schema, err = rowbatch.SchemaOf(columns)
	return l, err
}

// Short collects the rows of a single response. Without a format it only counts them.
type Short struct {
	layout  *Layout
	written *rowform.Writer
	batch   *rowbatch.Builder
	rows    uint64
}

// NewShort starts a response. The caller must call Release.
func (l *Layout) NewShort(form *storagev1.RowForm) (s Short, err error) {
	switch s.layout = l; form.GetFormat() {
	case storagev1.RowFormat_ROW_FORMAT_UNSPECIFIED:
	case storagev1.RowFormat_ROW_FORMAT_ARROW:
		s.batch = rowbatch.NewBuilder(l.alloc, l.Schema, l.Columns)
	case storagev1.RowFormat_ROW_FORMAT_POSTGRES:
		s.written, err = rowform.New(form, l.postgresTypes)
	default:
		s.written, err = rowform.New(form, l.types)
	}
	return s, err
}

// Add appends a row, unless the response would pass its limits. Rows that are only counted have no limit.
func (s *Short) Add(row []datum.Datum) (fits bool, err error) {
	if s.rows++; s.written == nil && s.batch == nil {
		return true, nil
	}
	size := 0
	for i := range row {
		size += row[i].Size()
	}
	if s.written != nil {
		size += s.written.Len()
	} else {
		size += s.batch.Bytes()
	}
	switch {
	case s.rows > ShortRowsMax || size > ShortBytesMax:
		return false, nil
	case s.written != nil:
		return true, s.written.Append(row)
	}
	return true, appendRow(s.batch, row)
}

// Response returns the rows.
func (s *Short) Response() (_ *storagev1.ReadResponse, err error) {
	out := &storagev1.ReadResponse{RowCount: s.rows}
	if s.written != nil {
		out.Rows = s.written.Finish()
	} else if s.batch != nil && s.rows > 0 {
		batch := s.batch.NewBatch()
		defer batch.Release()
		out.Rows, err = rowbatch.EncodeMessage(batch, s.layout.alloc)
	}
	return out, err
}

// Release frees the memory of a batch.
func (s *Short) Release() {
	if s.batch != nil {
		s.batch.Release()
	}
}

func appendRow(to *rowbatch.Builder, row []datum.Datum) error {
	for i, d := range row {
		if err := to.Append(i, d); err != nil {
			return err
		}
	}
	to.EndRow()
	return nil
}

// Stream builds batches and sends them. At most one is being built and one is being sent, so a slow reader stops the
// producer.
type Stream struct {
	layout  *Layout
	builder *rowbatch.Builder
	writer  *rowbatch.FlightWriter
	rowsMax int
}

// NewStream makes a stream. expected is the number of rows if it is known, or zero. The caller must call Release.
func (l *Layout) NewStream(to rowbatch.FlightSender, expected uint64) *Stream {
	s := &Stream{layout: l, builder: rowbatch.NewBuilder(l.alloc, l.Schema, l.Columns),
		writer: rowbatch.NewFlightWriter(to, l.alloc), rowsMax: firstBatchRows}
	if expected > 0 {
		s.builder.Reserve(int(min(expected, firstBatchRows)))
	}
	return s
}

// Start sends the first message. schema is the result of rowbatch.SchemaHeader.
func (s *Stream) Start(schema []byte, header *storagev1.ScanHeader) error {
	encoded, err := proto.Marshal(header)
	if err != nil {
		return dberr.New(dberr.Internal, "encode the header of a stream: %w", err)
	}
	return s.writer.Start(schema, encoded)
}

// Add appends a row. full says that the batch should be flushed now. Rows without columns never fill a batch.
func (s *Stream) Add(row []datum.Datum) (full bool, err error) {
	err = appendRow(s.builder, row)
	return len(row) > 0 && (s.builder.Rows() >= s.rowsMax || s.builder.Bytes() >= BatchBytes), err
}

// Bytes is the size of the rows that have not been sent.
func (s *Stream) Bytes() int { return s.builder.Bytes() }

// Flush sends the rows that were added.
func (s *Stream) Flush() error {
	if s.builder.Rows() == 0 {
		return nil
	}
	s.rowsMax = BatchRows
	batch := s.builder.NewBatch()
	defer batch.Release()
	return s.Send(batch)
}

// Discard drops the rows that have not been sent.
func (s *Stream) Discard() {
	if s.builder.Rows() > 0 {
		s.builder.NewBatch().Release()
	}
}

// Send sends a batch that was made elsewhere. The batch must not change afterwards.
func (s *Stream) Send(batch arrow.RecordBatch) error { return s.writer.HandOver(batch) }

// Release frees the memory of rows that were not sent.
func (s *Stream) Release() { s.builder.Release() }

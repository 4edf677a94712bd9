package exporter

import (
	"bufio"
	"bytes"

	"github.com/apache/arrow-go/v18/arrow"
)

// delimited writes CSV (RFC 4180) and TSV. NULL is nothing, an empty text is "".
type delimited struct {
	columns   []column
	to        *bufio.Writer
	delimiter byte
	null      string
	guarded   bool
	// formulas counts texts that a spreadsheet would calculate.
	formulas int
	told     func(formulas int)

	line []byte
	cell []byte
}

func newDelimited(schema *arrow.Schema, to *bufio.Writer, delimiter byte, o Options) (writer, error) {
	w := &delimited{columns: columnsOf(schema), to: to, delimiter: delimiter, null: o.Null, guarded: o.Spreadsheet, told: o.Formulas}
	if w.guarded {
		w.line = append(w.line, "\ufeff"...)
	}
	if o.NoHeader {
		return w, nil
	}
	for i, c := range w.columns {
		w.separate(i)
		w.field([]byte(c.name))
	}
	return w, w.end()
}

func (w *delimited) write(batch arrow.RecordBatch) error {
	for row := range int(batch.NumRows()) {
		for i, c := range w.columns {
			w.separate(i)
			if batch.Column(i).IsNull(row) {
				null := w.null
				if null == "" && len(w.columns) == 1 { // an empty line would be no row
					null = `\N`
				}
				w.line = append(w.line, null...)
				continue
			}
			w.cell = c.append(append(w.cell[:0], apostrophe), batch.Column(i), row)
			calculated := c.text && formula(w.cell[1:])
			if calculated && w.guarded {
				w.field(w.cell)
				continue
			}
			if calculated && w.cell[1] != apostrophe {
				w.formulas++
			}
			w.field(w.cell[1:])
		}
		if err := w.end(); err != nil {
			return err
		}
	}
	return nil
}

// apostrophe before a text tells spreadsheets that it is one.
const apostrophe = '\''

// formula reports whether a spreadsheet calculates a text instead of showing it. One that has apostrophes before that counts, too: so the first can be taken away again.
func formula(text []byte) bool {
	text = bytes.TrimLeft(text, string(apostrophe))
	return len(text) > 0 && bytes.IndexByte([]byte("=+-@\t\r"), text[0]) >= 0
}

func (w *delimited) separate(i int) {
	if i > 0 {
		w.line = append(w.line, w.delimiter)
	}
}

// field writes a value, in quotes where it needs them.
func (w *delimited) field(value []byte) {
	if len(value) > 0 && !w.mistaken(value) && value[0] != ' ' && value[len(value)-1] != ' ' && bytes.IndexByte(value, w.delimiter) < 0 && !bytes.ContainsAny(value, "\"\r\n") {
		w.line = append(w.line, value...)
		return
	}
	w.line = append(w.line, '"')
	for {
		at := bytes.IndexByte(value, '"')
		if at < 0 {
			break
		}
		w.line = append(append(w.line, value[:at+1]...), '"')
		value = value[at+1:]
	}
	w.line = append(append(w.line, value...), '"')
}

// mistaken reports whether a reader may take a value without quotes for NULL or, where no delimiter shows which one the file has, for several values.
func (w *delimited) mistaken(value []byte) bool {
	return string(value) == w.null || string(value) == `\N` || string(value) == "NULL" || len(w.columns) == 1 && bytes.ContainsAny(value, ",;\t|")
}

func (w *delimited) end() error {
	_, err := w.to.Write(append(w.line, '\n'))
	w.line = w.line[:0]
	return err
}

func (w *delimited) close() error {
	if w.formulas > 0 && w.told != nil {
		w.told(w.formulas)
	}
	return nil
}

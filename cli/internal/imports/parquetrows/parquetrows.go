// Package parquetrows reads Parquet files.
package parquetrows

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
	"github.com/kalamdb/kalamdb-go/cli/internal/infinity"
)

// rowsAtOnce are decoded together.
const rowsAtOnce = 256

// Source reads one file, a row group after the other.
type Source struct {
	columns []table.Column
	fields  []parquet.Field
	leaf    []int // the first leaf of each field
	// leaves are the values of each leaf in a row; nil where no field has parts.
	leaves [][]parquet.Value
	// units are those of durationUnits.
	units []uint64
	// index is the first column, or nil.
	index *rangeIndex
	notes []string

	total  int64 // rows
	groups []parquet.RowGroup
	rows   parquet.Rows
	read   []parquet.Row
	next   int
	count  int
	line   atomic.Int64
	values []table.Value
}

// Open reads the schema, which stands at a file's end.
func Open(r io.ReaderAt, size int64) (s *Source, err error) {
	defer caught(&err)
	f, err := readFooter(r, size)
	if err != nil {
		return nil, err
	}
	if err := f.checkCodecs(); err != nil {
		return nil, err
	}
	template, err := f.template()
	if err != nil {
		return nil, err
	}
	s = &Source{fields: template.Schema().Fields(), read: make([]parquet.Row, rowsAtOnce)}
	if slices.ContainsFunc(f.Schema, isHalf) {
		s.fields, _ = withHalves(s.fields, f.Schema[1:]) // the first is the whole
	}
	for _, g := range f.RowGroups {
		if s.total += g.Rows; g.Rows > 0 { // programs write an empty one for a table without rows
			s.groups = append(s.groups, rowGroup{template, io.NewSectionReader(r, 0, size), g})
		}
	}
	s.readMetadata(f)
	at, nested := 0, false
	for i, field := range s.fields {
		c := table.Column{Name: field.Name(), Type: "JSON"}
		switch {
		case !plain(field):
			nested = true
		case s.isDuration(i):
			c.Type = "TEXT"
		default:
			c.Type = sqlType(field.Type())
		}
		s.columns, s.leaf = append(s.columns, c), append(s.leaf, at)
		at += leavesOf(field)
	}
	if nested {
		s.leaves = make([][]parquet.Value, at)
	}
	return s, nil
}

// readMetadata finds what Arrow and pandas know of the columns beyond Parquet's own schema. The rows can be read without it.
func (s *Source) readMetadata(f *footer) {
	for _, e := range f.Schema {
		if _, ok := e.LogicalType.Value.(*format.VariantType); ok {
			s.notes = append(s.notes, fmt.Sprintf("%s is a VARIANT, which is imported in its binary encoding. Cast it to JSON before you write the file.", e.Name))
		}
	}
	var err error
	if s.units, err = durationUnits(f.lookup("ARROW:schema"), len(s.fields)); err != nil {
		s.notes = append(s.notes, "The file's Arrow schema is damaged. Durations, if it has any, are read as integers.")
	}
	switch index := findRangeIndex(f.lookup("pandas")); {
	case index == nil || slices.ContainsFunc(s.fields, func(f parquet.Field) bool { return f.Name() == index.Name }):
	case index.length() != s.total: // programs that filter or partition rows keep the old metadata
		s.notes = append(s.notes, fmt.Sprintf("Not imported: the pandas index %s, because the file does not say which row has which value. Call reset_index() before to_parquet().", index.Name))
	default:
		s.index, s.columns = index, []table.Column{{Name: index.Name, Type: "BIGINT"}}
	}
}

func (s *Source) isDuration(field int) bool {
	return s.units[field] > 0 && s.fields[field].Type().Kind() == parquet.Int64
}

// plain reports whether a field has one value in each row.
func plain(f parquet.Node) bool { return f.Leaf() && !f.Repeated() }

func leavesOf(n parquet.Node) int {
	if n.Leaf() {
		return 1
	}
	total := 0
	for _, f := range n.Fields() {
		total += leavesOf(f)
	}
	return total
}

// logical is what a type says beyond how it is stored.
func logical(t parquet.Type) any {
	if l := t.LogicalType(); l != nil {
		return l.Value
	}
	return nil
}

func sqlType(t parquet.Type) string {
	const decimalMax = 38
	switch l := logical(t).(type) {
	case *format.StringType, *format.EnumType, *format.NullType:
		return "TEXT"
	case *format.DecimalType:
		if l.Precision > decimalMax {
			return "TEXT"
		}
		return fmt.Sprintf("DECIMAL(%d,%d)", l.Precision, l.Scale)
	case *format.DateType:
		return "DATE"
	case *format.TimeType:
		return "TIME"
	case *format.TimestampType:
		return "TIMESTAMP"
	case *format.JsonType:
		return "JSON"
	case *format.UUIDType:
		return "UUID"
	case *format.Float16Type:
		return "DOUBLE"
	case *format.IntType:
		if l.BitWidth == 64 && !l.IsSigned {
			return "DECIMAL(20,0)"
		}
	}
	switch t.Kind() {
	case parquet.Boolean:
		return "BOOLEAN"
	case parquet.Int32, parquet.Int64:
		return "BIGINT"
	case parquet.Int96:
		return "TIMESTAMP"
	case parquet.Float, parquet.Double:
		return "DOUBLE"
	}
	if isInterval(t) {
		return "TEXT"
	}
	return "BYTES"
}

// Columns implements table.Source.
func (s *Source) Columns() []table.Column { return s.columns }

// Place implements table.Source.
func (s *Source) Place(line int) string { return fmt.Sprintf("row %d", line) }

// Notes implements table.Source.
func (s *Source) Notes() []string { return s.notes }

// Progress implements table.Progressing.
func (s *Source) Progress() float64 { return float64(s.line.Load()) / float64(max(1, s.total)) }

// Close implements table.Source.
func (s *Source) Close() error {
	if s.rows != nil {
		return s.rows.Close()
	}
	return nil
}

// caught makes an error of the panics that damaged files cause in the library.
func caught(err *error) {
	if problem := recover(); problem != nil {
		*err = fmt.Errorf("the Parquet file is damaged: %v", problem)
	}
}

// Next implements table.Source.
func (s *Source) Next() (out table.Row, err error) {
	defer caught(&err)
	for s.next == s.count {
		if err := s.fill(); err != nil {
			return table.Row{}, err
		}
	}
	row := s.read[s.next]
	s.next++
	line := int(s.line.Add(1))
	s.values = s.values[:0]
	if s.index != nil {
		s.values = append(s.values, s.index.at(line-1))
	}
	if s.leaves != nil {
		row.Range(func(column int, values []parquet.Value) bool {
			s.leaves[column] = values
			return true
		})
	}
	at := 0
	for i, f := range s.fields {
		for at < len(row) && row[at].Column() < s.leaf[i] {
			at++
		}
		if !plain(f) {
			s.values = append(s.values, document(f, s.leaves[s.leaf[i]:s.leaf[i]+leavesOf(f)]))
			continue
		}
		var v table.Value
		switch {
		case at == len(row) || row[at].Column() != s.leaf[i] || row[at].IsNull():
		case s.isDuration(i):
			v = table.Value{Kind: table.Text, Text: []byte(table.Duration(row[at].Int64(), s.units[i]))}
		default:
			v = value(row[at], f.Type())
		}
		s.values = append(s.values, v)
	}
	return table.Row{Values: s.values, Line: line}, nil
}

func (s *Source) damaged(err error) error {
	return &table.Error{Place: s.Place(int(s.line.Load()) + 1), Problem: "the file is damaged from here on: " + err.Error()}
}

// fill decodes the next rows.
func (s *Source) fill() error {
	if s.rows == nil {
		if len(s.groups) == 0 {
			return io.EOF
		}
		s.rows, s.groups = parquet.NewRowGroupRowReader(s.groups[0]), s.groups[1:]
	}
	n, err := s.rows.ReadRows(s.read)
	s.next, s.count = 0, n
	if errors.Is(err, io.EOF) || err == nil && n == 0 {
		err = s.rows.Close()
		s.rows = nil
	}
	if err != nil {
		return s.damaged(err)
	}
	return nil
}

// value writes a value as text, as its column's type says.
func value(v parquet.Value, t parquet.Type) table.Value {
	of := func(k table.Kind, text string) table.Value { return table.Value{Kind: k, Text: []byte(text)} }
	switch l := logical(t).(type) {
	case *format.StringType, *format.EnumType:
		return table.Value{Kind: table.Text, Text: v.ByteArray()}
	case *format.JsonType:
		return table.Value{Kind: table.JSON, Text: v.ByteArray()}
	case *format.DecimalType:
		return of(table.Number, decimal(v, int(l.Scale)))
	case *format.DateType:
		days := int64(v.Int32())
		return of(table.Time, cmp.Or(infinity.Format(days, infinity.Date), time.Unix(days*24*60*60, 0).UTC().Format(time.DateOnly)))
	case *format.TimestampType:
		_, nanos := l.Unit.Value.(*format.NanoSeconds) // their greatest value is a date in 2262, which pandas writes
		if word := infinity.Format(v.Int64(), infinity.Timestamp); word != "" && !nanos {
			return of(table.Time, word)
		}
		return of(table.Time, since(v.Int64(), l.Unit).Format("2006-01-02T15:04:05.999999"))
	case *format.TimeType:
		n := v.Int64()
		if t.Kind() == parquet.Int32 {
			n = int64(v.Int32())
		}
		at := since(n, l.Unit)
		if micros := at.UnixMicro(); micros < 0 || micros >= 24*time.Hour.Microseconds() { // fastparquet stores durations as times
			return of(table.Text, table.Duration(micros, 1e6))
		}
		return of(table.Time, at.Format("15:04:05.999999"))
	case *format.UUIDType:
		if id, err := uuid.FromBytes(v.ByteArray()); err == nil {
			return of(table.Text, id.String())
		}
	case *format.Float16Type:
		if raw := v.ByteArray(); len(raw) == halfSize {
			return of(table.Number, halfText(raw))
		}
	case *format.IntType:
		if !l.IsSigned && t.Kind() == parquet.Int64 {
			return of(table.Number, strconv.FormatUint(v.Uint64(), 10))
		}
		if !l.IsSigned {
			return of(table.Number, strconv.FormatUint(uint64(v.Uint32()), 10))
		}
	}
	switch t.Kind() {
	case parquet.Boolean:
		return of(table.Bool, strconv.FormatBool(v.Boolean()))
	case parquet.Int32:
		return of(table.Number, strconv.Itoa(int(v.Int32())))
	case parquet.Int64:
		return of(table.Number, strconv.FormatInt(v.Int64(), 10))
	case parquet.Int96:
		return of(table.Time, julian(v).Format("2006-01-02T15:04:05.999999"))
	case parquet.Float:
		return of(table.Number, strconv.FormatFloat(float64(v.Float()), 'g', -1, 32))
	case parquet.Double:
		return of(table.Number, strconv.FormatFloat(v.Double(), 'g', -1, 64))
	}
	if isInterval(t) {
		return of(table.Text, intervalText(v.ByteArray()))
	}
	return table.Value{Kind: table.Bytes, Text: v.ByteArray()}
}

// since is the moment that stands so many units after 1970.
func since(n int64, unit format.TimeUnit) time.Time {
	switch unit.Value.(type) {
	case *format.MilliSeconds:
		return time.UnixMilli(n).UTC()
	case *format.MicroSeconds:
		return time.UnixMicro(n).UTC()
	}
	return time.Unix(0, n).UTC()
}

// julian reads what older programs store in 96 bits: nanoseconds of the day, and days since 4713 BC.
func julian(v parquet.Value) time.Time {
	const epoch = 2_440_588 // 1970
	raw := v.Int96()
	return time.Unix((int64(raw[2])-epoch)*24*60*60, int64(raw[1])<<32|int64(raw[0])).UTC()
}

// decimal puts the point into an integer.
func decimal(v parquet.Value, scale int) string {
	n := new(big.Int)
	switch v.Kind() {
	case parquet.Int32:
		n.SetInt64(int64(v.Int32()))
	case parquet.Int64:
		n.SetInt64(v.Int64())
	default: // two's complement, the highest byte first
		raw := v.ByteArray()
		n.SetBytes(raw)
		if len(raw) > 0 && raw[0]&0x80 != 0 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(len(raw))*8))
		}
	}
	text := new(big.Int).Abs(n).String()
	for len(text) <= scale {
		text = "0" + text
	}
	if scale > 0 {
		text = text[:len(text)-scale] + "." + text[len(text)-scale:]
	}
	if n.Sign() < 0 {
		text = "-" + text
	}
	return text
}

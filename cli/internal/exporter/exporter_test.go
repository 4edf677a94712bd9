package exporter

import (
	"archive/zip"
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/parquetrows"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/sheet"
)

// sample has a value of each type, as the server sends them, and a row of NULLs.
func sample(t *testing.T) []byte {
	t.Helper()
	field := func(name string, dt arrow.DataType, wire string) arrow.Field {
		return arrow.Field{Name: name, Type: dt, Nullable: true, Metadata: arrow.NewMetadata([]string{typeKey}, []string{wire})}
	}
	schema := arrow.NewSchema([]arrow.Field{
		field("id", arrow.PrimitiveTypes.Int64, `"BigInt"`), field("text", arrow.BinaryTypes.String, `"Text"`), field("price", &arrow.Decimal128Type{Precision: 10, Scale: 2}, `{"Decimal":{}}`),
		field("f", arrow.PrimitiveTypes.Float64, `"Double"`), field("ok", arrow.FixedWidthTypes.Boolean, `"Boolean"`), field("at", &arrow.TimestampType{Unit: arrow.Microsecond}, `"Timestamp"`),
		field("zoned", arrow.FixedWidthTypes.Timestamp_us, `"DateTime"`), field("day", arrow.FixedWidthTypes.Date32, `"Date"`), field("clock", arrow.FixedWidthTypes.Time64us, `"Time"`),
		field("doc", arrow.BinaryTypes.String, typeJSON), field("raw", arrow.BinaryTypes.Binary, `"Bytes"`), field("uuid", &arrow.FixedSizeBinaryType{ByteWidth: 16}, typeUUID),
		field("vector", arrow.FixedSizeListOf(2, arrow.PrimitiveTypes.Float32), `{"Embedding":2}`),
	}, nil)
	var out bytes.Buffer
	w := ipc.NewWriter(&out, ipc.WithSchema(schema))
	for _, rows := range []string{
		`[{"id":9007199254740993,"text":"=1+1","price":"-1.50","f":0.1,"ok":true,"at":"2025-12-31T23:59:59.5","zoned":"2025-12-31T23:59:59Z","day":"2025-12-31","clock":"12:30:00","doc":"{\"a\": [1.50]}","raw":"AP8=","uuid":"AAECAwQFBgcICQoLDA0ODw==","vector":[0.1,-2]},{}]`,
		`[{"id":2,"text":"","f":1000000},{"id":3,"text":"it's \"so\",\nsaid Zoë"},{"id":4,"text":"'-x"}]`,
	} {
		rec, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader(rows))
		if err != nil {
			t.Fatal(err)
		}
		if err := w.Write(rec); err != nil {
			t.Fatal(err)
		}
		rec.Release()
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func export(t *testing.T, o Options) string {
	t.Helper()
	var out bytes.Buffer
	rows, err := Copy(bytes.NewReader(sample(t)), &out, o)
	if err != nil || rows != 5 {
		t.Fatalf("%d rows, %v", rows, err)
	}
	return out.String()
}

func TestFormats(t *testing.T) {
	const values = `-1.50,0.1,true,2025-12-31 23:59:59.5,2025-12-31 23:59:59+00,2025-12-31,12:30:00,"{""a"": [1.50]}",\x00ff,00010203-0405-0607-0809-0a0b0c0d0e0f,"[0.1,-2]"`
	want := "id,text,price,f,ok,at,zoned,day,clock,doc,raw,uuid,vector\n9007199254740993,=1+1," + values + "\n,,,,,,,,,,,,\n2,\"\",,1000000,,,,,,,,,\n3,\"it's \"\"so\"\",\nsaid Zoë\",,,,,,,,,,,\n4,'-x,,,,,,,,,,,\n"
	got := export(t, Options{Format: "csv"})
	if got != want {
		t.Errorf("csv:\n%s\nwant\n%s", got, want)
	}
	if rows, err := csv.NewReader(strings.NewReader(got)).ReadAll(); err != nil || len(rows) != 6 {
		t.Errorf("csv is not read again: %d rows, %v", len(rows), err)
	}
	guarded := "\ufeff" + strings.NewReplacer(",=1+1,", ",'=1+1,", ",'-x,", ",''-x,").Replace(want)
	if got := export(t, Options{Format: "csv", Spreadsheet: true}); got != guarded {
		t.Errorf("for spreadsheets:\n%s\nwant\n%s", got, guarded)
	}
	const first = `{"id":9007199254740993,"text":"=1+1","price":-1.50,"f":0.1,"ok":true,"at":"2025-12-31 23:59:59.5","zoned":"2025-12-31 23:59:59+00","day":"2025-12-31","clock":"12:30:00","doc":{"a": [1.50]},"raw":"\\x00ff","uuid":"00010203-0405-0607-0809-0a0b0c0d0e0f","vector":[0.1,-2]}`
	lines := strings.SplitAfter(export(t, Options{Format: "jsonl"}), "\n")
	if len(lines) != 6 || lines[0] != first+"\n" || !strings.HasPrefix(lines[3], `{"id":3,"text":"it's \"so\",\nsaid Zoë","price":null`) {
		t.Errorf("jsonl: %s", lines)
	}
	var list []map[string]any
	if err := json.Unmarshal([]byte(export(t, Options{Format: "json"})), &list); err != nil || len(list) != 5 {
		t.Errorf("json: %d rows, %v", len(list), err)
	}
}

// TestParquet reads the file as kalam import does: with its types.
func TestParquet(t *testing.T) {
	file := export(t, Options{Format: "parquet"})
	s, err := parquetrows.Open(strings.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	var types, values []string
	for _, c := range s.Columns() {
		types = append(types, c.Name+" "+c.Type)
	}
	r, err := s.Next()
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range r.Values {
		values = append(values, string(v.Text))
	}
	if got, want := strings.Join(types, ", "), "id BIGINT, text TEXT, price DECIMAL(10,2), f DOUBLE, ok BOOLEAN, at TIMESTAMP, zoned TIMESTAMP, day DATE, clock TIME, doc JSON, raw BYTES, uuid UUID, vector JSON"; got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	if got, want := strings.Join(values, "|"), "9007199254740993|=1+1|-1.50|0.1|true|2025-12-31T23:59:59.5|2025-12-31T23:59:59|2025-12-31|12:30:00|{\"a\": [1.50]}|\x00\xff|00010203-0405-0607-0809-0a0b0c0d0e0f|[0.1,-2]"; got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	rows := 1
	for ; err == nil; rows++ {
		_, err = s.Next()
	}
	if rows-1 != 5 || err != io.EOF {
		t.Errorf("%d rows, %v", rows-1, err)
	}
}

// TestWorkbook reads the file as kalam import does.
func TestWorkbook(t *testing.T) {
	file := export(t, Options{Format: "xlsx"})
	z, err := zip.NewReader(strings.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	s, err := sheet.Open(z, "", "", "")
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for {
		r, err := s.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range r.Values {
			got += string(v.Text) + "|"
		}
		got += "\n"
	}
	const want = "9007199254740993|=1+1|-1.5|0.1|true|2025-12-31T23:59:59.5|2025-12-31T23:59:59|2025-12-31|12:30:00|{\"a\": [1.50]}|\\x00ff|00010203-0405-0607-0809-0a0b0c0d0e0f|[0.1,-2]|\n" +
		"2|||1000000||||||||||\n3|it's \"so\",\nsaid Zoë||||||||||||\n4|'-x||||||||||||\n"
	if got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

func TestFloats(t *testing.T) {
	for f, want := range map[float64]string{0: "0", 1e-5: "0.00001", 1.5e-6: "1.5e-06", 123456789012345: "123456789012345", 1e15: "1e+15", math.Inf(-1): "-Infinity", math.NaN(): "NaN", -0.1: "-0.1"} {
		if got := string(appendFloat(nil, f, 64)); got != want {
			t.Errorf("%v: %s, want %s", f, got, want)
		}
	}
}

func TestFormatOf(t *testing.T) {
	for path, want := range map[string]string{"a.csv": "csv", "b/c.JSONL": "jsonl", "x.ndjson": "jsonl", "x": "csv", "x.txt": "csv", "x.parquet": "parquet", "x.tab": "tsv"} {
		if got := FormatOf(path); got != want {
			t.Errorf("%s: %s", path, got)
		}
	}
}

// TestQuotesForReaders has texts that kalam import would take for NULL, or for several columns, without quotes.
func TestQuotesForReaders(t *testing.T) {
	for text, columns := range map[string]int{`\N`: 2, "NULL": 2, "a;b": 1, "a|b": 1, "a,b": 1} {
		w := &delimited{columns: make([]column, columns), delimiter: '\t'}
		if w.field([]byte(text)); string(w.line) != `"`+text+`"` {
			t.Errorf("%s among %d columns is written as %s", text, columns, w.line)
		}
	}
}

// Elements are written like the values of a column of their type, and Parquet has real lists.
func TestArrays(t *testing.T) {
	schema := arrow.NewSchema([]arrow.Field{
		{Name: "ids", Type: arrow.ListOf(&arrow.FixedSizeBinaryType{ByteWidth: 16}), Nullable: true, Metadata: arrow.NewMetadata([]string{typeKey}, []string{`{"Array":"Uuid"}`})},
		{Name: "f", Type: arrow.ListOf(arrow.PrimitiveTypes.Float64), Nullable: true}}, nil)
	rec, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader(`[{"ids":["AAECAwQFBgcICQoLDA0ODw==",null],"f":[]},{"f":[null,0.5]}]`))
	if err != nil {
		t.Fatal(err)
	}
	defer rec.Release()
	var stream, lines, file bytes.Buffer
	w := ipc.NewWriter(&stream, ipc.WithSchema(schema))
	if err := errors.Join(w.Write(rec), w.Close()); err != nil {
		t.Fatal(err)
	}
	const want = `{"ids":["00010203-0405-0607-0809-0a0b0c0d0e0f",null],"f":[]}` + "\n" + `{"ids":null,"f":[null,0.5]}` + "\n"
	if _, err := Copy(bytes.NewReader(stream.Bytes()), &lines, Options{Format: "jsonl"}); err != nil || lines.String() != want {
		t.Errorf("jsonl: %s, %v", &lines, err)
	}
	if _, err := Copy(&stream, &file, Options{Format: "parquet"}); err != nil {
		t.Fatal(err)
	}
	s, err := parquetrows.Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	var cells []string
	for r, err := s.Next(); err == nil; r, err = s.Next() {
		cells = append(cells, string(r.Values[0].Text), string(r.Values[1].Text))
	}
	if got := strings.Join(cells, "|"); got != `["00010203-0405-0607-0809-0a0b0c0d0e0f",null]|[]||[null,0.5]` {
		t.Errorf("parquet: %s", got)
	}
}

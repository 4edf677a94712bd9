package parquetrows

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/parquet-go/parquet-go"
)

// TestHalf reads 16-bit floats as NumPy shows them, in a column and in a list.
func TestHalf(t *testing.T) {
	want := map[uint16]string{0x2E66: "0.1", 0xC100: "-2.5", 0x0001: "6e-08", 0x0400: "6.104e-05", 0x7BFF: "65504", 0x3555: "0.3333", 0x8000: "-0", 0x7E00: "NaN", 0xFC00: "-Inf"}
	node := parquet.Leaf(half{parquet.FixedLenByteArrayType(halfSize)})
	var out bytes.Buffer
	w := parquet.NewGenericWriter[any](&out, parquet.NewSchema("rows", parquet.Group{"a": node, "b": parquet.Repeated(node)}))
	var bits []uint16
	for b := range want {
		bits = append(bits, b)
		v := parquet.FixedLenByteArrayValue(binary.LittleEndian.AppendUint16(nil, b))
		if _, err := w.WriteRows([]parquet.Row{{v.Level(0, 0, 0), v.Level(0, 1, 1)}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	s, err := Open(bytes.NewReader(out.Bytes()), int64(out.Len()))
	if err != nil || s.Columns()[0].Type != "DOUBLE" {
		t.Fatalf("%v, %v", err, s.Columns())
	}
	for _, b := range bits {
		r, err := s.Next()
		if err != nil {
			t.Fatal(err)
		}
		list := "[" + want[b] + "]"
		if b&0x7C00 == 0x7C00 {
			list = `["` + want[b] + `"]`
		}
		if got := string(r.Values[0].Text); got != want[b] || string(r.Values[1].Text) != list {
			t.Errorf("%04x: %s and %s, want %s", b, got, r.Values[1].Text, want[b])
		}
	}
}

// FuzzFile reads files with damaged bytes: they give rows or an error.
func FuzzFile(f *testing.F) {
	type row struct {
		ID    int64            `parquet:"id,delta"`
		Name  *string          `parquet:"name,dict"`
		At    time.Time        `parquet:"at,timestamp(microsecond)"`
		Price int64            `parquet:"price,decimal(2:12)"`
		Tags  []string         `parquet:"tags,list"`
		Parts map[string]int32 `parquet:"parts"`
	}
	name := "Zoë"
	for _, rows := range [][]row{nil, {{1, &name, time.Unix(0, 0), 150, []string{"a", "b"}, map[string]int32{"x": 1}}, {ID: 2}}} {
		var out bytes.Buffer
		pandas := parquet.KeyValueMetadata("pandas", `{"index_columns": [{"kind": "range", "name": "n", "start": 1, "stop": 3, "step": 1}]}`)
		if err := parquet.Write(&out, rows, pandas); err != nil {
			f.Fatal(err)
		}
		f.Add(out.Bytes())
		f.Add(append(bytes.Clone(out.Bytes()[:out.Len()-8]), "\xff\xff\xff\x7fPAR1"...)) // the schema seems to take 2 GiB
	}
	f.Fuzz(func(_ *testing.T, file []byte) {
		s, err := Open(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			return
		}
		const most = 10_000 // a damaged count may promise any number of NULLs
		for range most {
			if _, err := s.Next(); err != nil {
				break
			}
		}
		_ = s.Close()
	})
}

// FuzzDurationUnits reads any Arrow schema. Each field has a unit or none, also when the schema is damaged.
func FuzzDurationUnits(f *testing.F) {
	var schema bytes.Buffer
	fields := []arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}, {Name: "took", Type: arrow.FixedWidthTypes.Duration_us}}
	if err := ipc.NewWriter(&schema, ipc.WithSchema(arrow.NewSchema(fields, nil))).Close(); err != nil {
		f.Fatal(err)
	}
	f.Add(schema.Bytes())
	f.Fuzz(func(t *testing.T, raw []byte) {
		units, err := durationUnits(base64.StdEncoding.EncodeToString(raw), len(fields))
		if len(units) != len(fields) {
			t.Errorf("%d units of %d fields: %v", len(units), len(fields), err)
		}
		for _, unit := range units {
			if unit != 0 && 1e9%unit != 0 {
				t.Errorf("%d units in a second", unit)
			}
		}
	})
}

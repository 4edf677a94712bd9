package parquetrows

import (
	"encoding/base64"
	"encoding/binary"

	flatbuffers "github.com/google/flatbuffers/go"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// durationUnits returns the units per second for each of the first fields, or 0 for a field that is no duration. Parquet stores a duration as a plain integer; only the
// Arrow schema in the metadata tells what it is. Arrow's own reader allocates whatever lengths a damaged schema claims, so the few entries are read here.
// For a damaged schema it returns an error, and the units that it has read.
func durationUnits(arrowSchema string, fields int) (units []uint64, err error) {
	const (
		prefix = 8 // a mark and the length
		// Slots of Message.fbs and Schema.fbs.
		messageHeader, schemaFields, fieldKind, fieldType, durationUnit = 8, 6, 8, 10, 4
		kindDuration, unitMillisecond                                   = 18, 1
	)
	defer caught(&err)
	units = make([]uint64, fields)
	raw, invalid := base64.StdEncoding.DecodeString(arrowSchema)
	if invalid != nil || len(raw) <= prefix || string(raw[:4]) != "\xff\xff\xff\xff" {
		return units, nil
	}
	raw = raw[prefix:]
	child := func(t flatbuffers.Table, slot flatbuffers.VOffsetT) (out flatbuffers.Table) {
		t.Union(&out, flatbuffers.UOffsetT(t.Offset(slot)))
		return out
	}
	schema := child(flatbuffers.Table{Bytes: raw, Pos: flatbuffers.GetUOffsetT(raw)}, messageHeader)
	list := flatbuffers.UOffsetT(schema.Offset(schemaFields))
	if list == 0 || schema.VectorLen(list) != fields {
		return units, nil
	}
	at := schema.Vector(list)
	for i := range units {
		field := flatbuffers.Table{Bytes: raw, Pos: schema.Indirect(at)}
		at += flatbuffers.SizeUOffsetT
		if field.GetByteSlot(fieldKind, 0) == kindDuration {
			duration := child(field, fieldType)
			units[i] = [...]uint64{1, 1e3, 1e6, 1e9}[duration.GetInt16Slot(durationUnit, unitMillisecond)]
		}
	}
	return units, nil
}

func isInterval(t parquet.Type) bool {
	converted := t.ConvertedType()
	return converted != nil && *converted == deprecated.Interval
}

// intervalText writes Parquet's INTERVAL, which is months, days and milliseconds, so that SQL reads it: 1 month 2 days 03:00:00.
func intervalText(raw []byte) string {
	text := ""
	if months := binary.LittleEndian.Uint32(raw); months > 0 {
		text += table.Count(int(months), "month ", "months ")
	}
	if days := binary.LittleEndian.Uint32(raw[4:]); days > 0 {
		text += table.Count(int(days), "day ", "days ")
	}
	return text + table.Duration(int64(binary.LittleEndian.Uint32(raw[8:])), 1e3)
}

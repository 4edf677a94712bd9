package parquetrows

import (
	"encoding/json"
	"strconv"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// rangeIndex is an index of pandas with evenly spaced numbers, such as the ids 1, 2, 3. The file has no column for it, only these fields in its metadata.
type rangeIndex struct {
	Kind, Name        string
	Start, Stop, Step int64
}

// findRangeIndex reads the metadata of pandas. It returns nil for an index without a name, which only counts the rows.
func findRangeIndex(metadata string) *rangeIndex {
	var frame struct {
		Indexes []json.RawMessage `json:"index_columns"` // other indexes are the names of their columns
	}
	var index rangeIndex
	if json.Unmarshal([]byte(metadata), &frame) != nil || len(frame.Indexes) != 1 || json.Unmarshal(frame.Indexes[0], &index) != nil {
		return nil
	}
	if index.Kind != "range" || index.Name == "" || index.Step == 0 {
		return nil
	}
	return &index
}

func (r *rangeIndex) length() int64 {
	span, step := r.Stop-r.Start, r.Step
	if step < 0 {
		span, step = -span, -step
	}
	return max(0, (span+step-1)/step)
}

// at is the value of a row, counted from 0.
func (r *rangeIndex) at(row int) table.Value {
	return table.Value{Kind: table.Number, Text: strconv.AppendInt(nil, r.Start+int64(row)*r.Step, 10)}
}

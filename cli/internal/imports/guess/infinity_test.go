package guess

import (
	"strconv"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

func TestInfinityAmongDatesOfAnyOrder(t *testing.T) {
	for _, date := range []string{"2026-03-25", "25/03/2026", "03/25/2026", "25 Mar 2026", "25.03.26"} {
		column := &Column{Name: "until", Type: "DATE"}
		for _, text := range []string{"infinity", date, " -Infinity"} {
			column.Values = append(column.Values, table.Value{Kind: table.Spelled, Text: []byte(text)})
		}
		readers, _, err := Guess([]*Column{column}, Options{YearsFrom: 1950, Days: map[bool]string{true: "dmy"}[date == "25.03.26"]}, strconv.Itoa)
		if err != nil {
			t.Fatalf("%s: %v", date, err)
		}
		for i, want := range []string{"infinity", "2026-03-25", "-infinity"} {
			if cell, problem := readers[0].Read(column.Values[i]); problem != "" || readers[0].Show(cell) != want {
				t.Errorf("%s: value %d is %s, want %s: %s", date, i, readers[0].Show(cell), want, problem)
			}
		}
	}
}

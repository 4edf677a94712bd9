package types

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

func TestDateAndTimeInput(t *testing.T) {
	for _, c := range []struct {
		name       string
		params     []int
		text, want string // the value, or the SQLSTATE
	}{
		{"timestamp", []int{2}, "2024-01-02 03:04:05.675", "2024-01-02 03:04:05.68"},
		{"timestamptz", []int{0}, " Epoch", "1970-01-01 00:00:00+00"},
		{"timestamp", []int{0}, "infinity", "infinity"},
		{"time", []int{0}, "07:08:09.5", "07:08:10"},
		{"date", nil, "2023-02-29", "22008"},
		{"time", nil, "25:00", "22008"},
		{"date", nil, "10:00", "22007"},
		{"interval", nil, strings.Repeat("1 d ", timeTextMax), "22007"},
		{"date", nil, strings.Repeat("a ", timeTextMax), "22007"},
		{"timestamp", nil, "soon", "22007"},
	} {
		typ, _, err := Named(c.name, c.params)
		if err != nil {
			t.Fatal(err)
		}
		d, err := typ.Parse(c.text)
		if err == nil {
			d, err = typ.Fit(d)
		}
		got := string(typ.Format(nil, d))
		if err != nil {
			got = dberr.StateOf(err)
		}
		if got != c.want {
			t.Errorf("%q as %s%v: got %s, want %s", c.text, c.name, c.params, got, c.want)
		}
	}
}

func TestDateTimeSurvivesAMerge(t *testing.T) {
	dateTime := OfColumn(&catalog.Column{Type: catalog.Type{Kind: catalog.DateTime}})
	if !TimestampTZ.Merge(dateTime).DateTime || !dateTime.Merge(TimestampTZ).DateTime || TimestampTZ.Merge(TimestampTZ).DateTime {
		t.Error("the common type must be a DATETIME exactly if one of the types is")
	}
}

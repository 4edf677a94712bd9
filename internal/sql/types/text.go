package types

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

// Text is text, and with a Length varchar(n) or char(n). A char(n) value is held without its trailing spaces.
var Text = define(Definition{
	ID: "text", Name: "text", Spellings: []string{"varchar", "bpchar", "string"}, OID: catalog.OIDText,
	Category: CategoryString, Preferred: true, Kind: datum.KindText, Column: catalog.Text,
	Modify: func(t Type, params []int) (Type, error) {
		if len(params) > 1 {
			return t, dberr.New(dberr.InvalidSQL, "a character type takes one length, not %d", len(params))
		}
		m, err := catalog.ParseModifier("varchar", params)
		t.Length = m.Length
		return t, err
	},
	AppendJSON: func(dst []byte, _ Type, d datum.Datum) []byte { return jsonb.AppendString(dst, d.AsText()) },
	Compare: func(Type) func(a, b datum.Datum) int {
		return func(a, b datum.Datum) int { return strings.Compare(a.AsText(), b.AsText()) }
	},
	Fit: fitText,
})

// Varchar is varchar without a length.
var Varchar = Type{ID: Text.ID, Modifier: Modifier{Length: catalog.LengthMax}}

// IsVarchar reports whether t is a varchar of any length.
func (t Type) IsVarchar() bool { return t.ID == "text" && t.Length > 0 && !t.Padded }

func fitText(t Type, d datum.Datum) (datum.Datum, error) {
	s := d.AsText()
	if t.Length > 0 && len(s) > int(t.Length) {
		n := uint32(0)
		for at := range s {
			if n++; n > t.Length {
				s = s[:at]
				break
			}
		}
	}
	if t.Padded {
		s = strings.TrimRight(s, " ")
	}
	return datum.Text(s), nil
}

package types

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Vector is EMBEDDING(n), whose dimension is the Length. Without a Length it has any dimension.
var Vector = define(Definition{
	ID: "vector", Name: "vector", Spellings: []string{"embedding"}, OID: catalog.OIDText, Category: CategoryUser,
	Kind: datum.KindEmbedding, Column: catalog.Embedding,
	Modify: func(t Type, params []int) (Type, error) {
		column, err := catalog.ParseType("embedding", params)
		t.Length = uint32(column.Dimension)
		return t, err
	},
	Parse: func(_ Type, text string) (datum.Datum, error) {
		column, err := catalog.ParseType("embedding", []int{strings.Count(text, ",") + 1})
		if err != nil {
			return datum.Null, err
		}
		return datum.ParseText(column, text)
	},
	Fit: func(t Type, d datum.Datum) (datum.Datum, error) {
		if t.Length == 0 {
			return d, nil
		}
		return datum.Convert(d, catalog.Type{Kind: catalog.Embedding, Dimension: uint16(t.Length)})
	},
	Merge:      func(a, b Type) Modifier { return Modifier{Length: max(a.Length, b.Length)} },
	AppendJSON: func(dst []byte, t Type, d datum.Datum) []byte { return t.Format(dst, d) },
})

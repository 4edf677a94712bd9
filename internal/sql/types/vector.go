package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Vector is EMBEDDING(n), whose dimension is the Length.
var Vector = define(Definition{
	ID: "vector", Name: "vector", Spellings: []string{"embedding"}, OID: catalog.OIDText, Category: CategoryUser,
	Kind: datum.KindEmbedding, Column: catalog.Embedding,
	Modify: func(t Type, params []int) (Type, error) {
		column, err := catalog.ParseType("embedding", params)
		t.Length = uint32(column.Dimension)
		return t, err
	},
	AppendJSON: func(dst []byte, t Type, d datum.Datum) []byte { return t.Format(dst, d) },
})

package types

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/jsonb"
)

// JSON keeps a document as it was written, and JSONB in its normalized form. Both are compared as jsonb.
var (
	JSON  = document("json", catalog.OIDJSON)
	JSONB = document("jsonb", catalog.OIDJSONB)
)

func document(id ID, oid uint32) Type {
	return define(Definition{
		ID: id, Name: string(id), OID: oid, Category: CategoryUser, Kind: datum.KindText, Column: catalog.JSON,
		Parse: func(t Type, text string) (datum.Datum, error) {
			column, err := catalog.ParseType(string(t.ID), nil)
			if err != nil {
				return datum.Null, err
			}
			return datum.ParseText(column, text)
		},
		AppendJSON: func(dst []byte, _ Type, d datum.Datum) []byte { return append(dst, d.AsText()...) },
		Compare: func(Type) func(a, b datum.Datum) int {
			return func(a, b datum.Datum) int { return strings.Compare(documentKey(a), documentKey(b)) }
		},
		AppendKey: func(dst []byte, _ Type, d datum.Datum) []byte { return datum.Append(dst, datum.Text(documentKey(d))) },
	})
}

// documentKey orders documents as jsonb does. A stored document that jsonb cannot hold is ordered by its text.
func documentKey(d datum.Datum) string {
	key, err := jsonb.Key(d.AsText())
	if err != nil {
		return d.AsText()
	}
	return key
}

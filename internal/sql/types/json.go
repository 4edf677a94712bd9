package types

import (
	"bytes"
	"slices"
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
		AppendJSON: func(dst []byte, _ Type, d datum.Datum) []byte {
			return append(dst, jsonb.Trusted(d.AsText())...)
		},
		Compare: func(Type) func(a, b datum.Datum) int {
			return compareDocuments
		},
		AppendKey: func(dst []byte, _ Type, d datum.Datum) []byte { return datum.Append(dst, datum.Text(documentKey(d))) },
	})
}

// IsDocument reports whether t is json or jsonb.
func (t Type) IsDocument() bool { return t.ID == "json" || t.ID == "jsonb" }

func compareDocuments(a, b datum.Datum) int {
	if a.AsText() == b.AsText() {
		return 0
	}
	return strings.Compare(documentKey(a), documentKey(b))
}

// appendTimestampJSON writes the form of ISO 8601: a T before the time, and an offset with minutes.
func appendTimestampJSON(dst []byte, t Type, d datum.Datum) []byte {
	from := len(dst)
	dst = t.Format(append(dst, '"'), d)
	if space := bytes.IndexByte(dst[from:], ' '); space >= 0 {
		dst[from+space] = 'T'
	}
	if offset := bytes.IndexByte(dst[from:], '+'); offset >= 0 {
		dst = slices.Insert(dst, from+offset+len("+00"), ':', '0', '0')
	}
	return append(dst, '"')
}

// documentKey orders documents as jsonb does. A stored document that jsonb cannot hold is ordered by its text.
func documentKey(d datum.Datum) string {
	key, err := jsonb.Key(d.AsText())
	if err != nil {
		return d.AsText()
	}
	return key
}

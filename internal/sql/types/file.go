package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// File is the reference to an attachment: a JSON object.
var File = define(Definition{
	ID: "file", Name: "file", OID: catalog.OIDText, Category: CategoryUser, Kind: datum.KindText, Column: catalog.File,
})

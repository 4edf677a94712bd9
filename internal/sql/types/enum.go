package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

const enumID ID = "enum"

func init() {
	define(Definition{ID: enumID, Name: "enum", Category: CategoryEnum, Kind: datum.KindEnum, Column: catalog.Enum})
	delete(spellings, string(enumID))
}

// EnumOf is the type of the values of an enum.
func EnumOf(e catalog.EnumType) Type { return Type{ID: enumID, Enum: e} }

// IsEnum reports whether t is an enum.
func (t Type) IsEnum() bool { return t.ID == enumID }

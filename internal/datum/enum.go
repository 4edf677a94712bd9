package datum

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Enum makes the value of an enum from its rank: see catalog.EnumType. AsText returns the rank.
func Enum(rank string) Datum { return Datum{kind: KindEnum, s: rank} }

func parseEnum(t catalog.Type, label string) (Datum, error) {
	rank, ok := t.Enum.Rank(label)
	if !ok {
		return Null, dberr.New(dberr.InvalidArgument, "%s %s: %s", catalog.NoSuchLabel, t.Enum.Name(), quoteShort(label)).
			With(dberr.FieldState, "22P02")
	}
	return Enum(rank), nil
}

// toEnum accepts a value of the same enum. A rank does not say which enum it is from, so callers convert values of
// another type through their text.
func toEnum(d Datum, t catalog.Type) (Datum, error) {
	if d.kind != KindEnum {
		return Null, noConversion(d, t)
	}
	_, err := Label(d, t)
	return d, err
}

// Label returns the text of an enum value. It fails for a value that is newer than the definition in t.
func Label(d Datum, t catalog.Type) (string, error) {
	label, ok := t.Enum.Label(d.s)
	if !ok {
		return "", dberr.New(dberr.SchemaChanged, "type %s has got a new value meanwhile: try again", t.Enum.Name())
	}
	return label, nil
}

func isEnum(d Datum) bool { return d.kind == KindEnum }

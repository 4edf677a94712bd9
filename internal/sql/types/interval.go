package types

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// Interval is interval. It is no column type, so results carry it as text.
var Interval = define(Definition{
	ID: "interval", Name: "interval", OID: catalog.OIDInterval, Category: CategoryTimespan, Preferred: true,
	Kind: datum.KindInterval,
	Parse: func(_ Type, text string) (datum.Datum, error) {
		if err := checkTimeText("INTERVAL", text); err != nil {
			return datum.Null, err
		}
		return datum.ParseInterval(text)
	},
	AppendKey: func(dst []byte, _ Type, d datum.Datum) []byte {
		months, days, us := d.AsInterval()
		whole, rest := datum.SplitTimestamp(us)
		return binary.AppendVarint(binary.AppendVarint(dst, int64(months)*30+int64(days)+whole), rest)
	},
})

package types

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
)

// The date and time types. The session time zone is always UTC, so both timestamp types hold the same values.
var (
	Date = define(Definition{
		ID: "date", Name: "date", OID: catalog.OIDDate, Category: CategoryDateTime, Kind: datum.KindDate, Column: catalog.Date,
	})
	Time = define(Definition{
		ID: "time", Name: "time without time zone", OID: catalog.OIDTime, Category: CategoryDateTime,
		Kind: datum.KindTime, Column: catalog.Time,
	})
	Timestamp = define(Definition{
		ID: "timestamp", Name: "timestamp without time zone", OID: catalog.OIDTimestamp, Category: CategoryDateTime,
		Kind: datum.KindTimestamp, Column: catalog.Timestamp,
		AppendJSON: appendTimestampJSON,
	})
	TimestampTZ = define(Definition{
		ID: "timestamptz", Name: "timestamp with time zone", Spellings: []string{"datetime"}, OID: catalog.OIDTimestampTZ,
		Category: CategoryDateTime, Preferred: true, Kind: datum.KindTimestamp, Column: catalog.Timestamp,
		AppendJSON: appendTimestampJSON,
	})
)

package rowbatch

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// PostgresKey holds PostgreSQL's type of a column, by its OID, where it is not the one that the column's type has: oid and name of pg_catalog, and arrays,
// whose values are JSON.
const PostgresKey = "kalam.postgres"

// LengthKey holds the length of a VARCHAR(n).
const LengthKey = "kalam.length"

// LengthOf is the length of a VARCHAR(n) or CHAR(n); 0 for all else.
func LengthOf(f arrow.Field) int {
	if n := padding(f); n > 0 {
		return n
	}
	s, there := f.Metadata.GetValue(LengthKey)
	if !there {
		return 0
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		return 0
	}
	return n
}

// WithPostgresOID adds it to a field.
func WithPostgresOID(f arrow.Field, oid uint32) arrow.Field {
	return withKey(f, PostgresKey, strconv.FormatUint(uint64(oid), 10))
}

// PostgresOID reads it; 0 when the column's type tells.
func PostgresOID(f arrow.Field) uint32 {
	s, there := f.Metadata.GetValue(PostgresKey)
	if !there {
		return 0
	}
	oid, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return 0
	}
	return uint32(oid)
}

// fieldOIDsKey holds PostgreSQL's types of the fields of a record, separated by spaces.
const fieldOIDsKey = "kalam.field_oids"

// WithFieldOIDs adds the types of a record's fields, which its binary form needs.
func WithFieldOIDs(f arrow.Field, oids []uint32) arrow.Field {
	return withKey(f, fieldOIDsKey, strings.Trim(fmt.Sprint(oids), "[]"))
}

// FieldOIDs reads them. A type that cannot be read is 0.
func FieldOIDs(f arrow.Field) (oids []uint32) {
	list, _ := f.Metadata.GetValue(fieldOIDsKey)
	for text := range strings.FieldsSeq(list) {
		oid, _ := strconv.ParseUint(text, 10, 32)
		oids = append(oids, uint32(oid))
	}
	return oids
}

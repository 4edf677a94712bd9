package pgwire

import (
	"encoding/binary"
	"math"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/pgrow"
)

// appendBinaryRecord turns the text of a record into its binary form. oids are the types of its fields. A field whose type
// has no binary form here is sent as text, which the form allows because it names each field's type.
func appendBinaryRecord(dst []byte, text string, oids []uint32) ([]byte, error) {
	countAt, count := len(dst), 0
	dst = append(dst, 0, 0, 0, 0)
	fields := pgtype.NewCompositeTextScanner(nil, []byte(text))
	for ; (len(oids) > 0 || text != "()") && fields.Next(); count++ {
		oid := uint32(pgtype.TextOID)
		if count < len(oids) && oids[count] != 0 && oids[count] != pgtype.RecordOID {
			oid = oids[count]
		}
		dst = appendBinaryField(dst, fields.Bytes(), oid)
	}
	binary.BigEndian.PutUint32(dst[countAt:], uint32(count))
	if err := fields.Err(); err != nil {
		return dst, dberr.New(dberr.Internal, "read a record of a result: %w", err)
	}
	return dst, nil
}

// appendBinaryField appends the type, the length and the value of a field. text is nil for NULL.
func appendBinaryField(dst, text []byte, oid uint32) []byte {
	value, length := text, uint32(math.MaxUint32)
	switch {
	case text == nil, oid == pgtype.TextOID, oid == pgtype.JSONOID:
	case oid == pgtype.JSONBOID:
		value = append([]byte{pgrow.JSONBVersion}, text...)
	default:
		var err error
		if value, err = appendBinaryText([]byte{}, string(text), oid); err != nil {
			value, oid = text, pgtype.TextOID
		}
	}
	if text != nil {
		length = uint32(len(value))
	}
	return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, oid), length), value...)
}

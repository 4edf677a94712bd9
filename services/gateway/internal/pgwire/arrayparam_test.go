package pgwire

import (
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
)

// FuzzBinaryArray checks that an accepted binary parameter becomes the text of an array.
func FuzzBinaryArray(f *testing.F) {
	for oid, value := range map[uint32]any{pgtype.TextArrayOID: []string{`"\`, ""}, pgtype.Int8ArrayOID: []*int64{nil}, pgtype.BoolArrayOID: []bool{}} {
		seed, err := pgtype.NewMap().Encode(oid, pgtype.BinaryFormatCode, value, nil)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if text, err := textOfArray(raw); err == nil && (len(text) < 2 || text[0] != '{' || text[len(text)-1] != '}') {
			t.Errorf("%x gives %q", raw, text)
		}
	})
}

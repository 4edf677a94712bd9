package entry

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
)

// Schema refuses later entries with rows of an earlier version of a table's schema: table, version. A leader whose catalog is behind may have
// decided some.
type Schema struct {
	common
	Table   uint32
	Version uint32
}

func (*Schema) kind() kind { return kindSchema }

func (*Schema) version() byte { return 6 }

func (s *Schema) append(dst []byte) []byte { return appendNumbers(dst, s.Table, s.Version) }

func (s *Schema) decode(src []byte, _ byte) bool {
	r := reader{src: src}
	s.Table, s.Version = r.uint32(), r.uint32()
	return r.done()
}

func (s *Schema) apply(b *Batch, _ uint64) error {
	if err := b.state.checkTable(s.Table); err != nil {
		return err
	}
	if s.Version <= b.state.schemas[s.Table] {
		return nil
	}
	if err := b.set(keycodec.SchemaKey(b.state.shard, s.Table), binary.BigEndian.AppendUint32(nil, s.Version)); err != nil {
		return err
	}
	b.state.schemas[s.Table] = s.Version
	b.Reshapes = true // readers remember the version together with the lists of segments
	return nil
}

package catalog

import (
	"cmp"
	"encoding/json"
	"runtime"
	"slices"
	"strings"
	"sync"
	"weak"

	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// An enum value is stored as its rank: a short byte string that never changes and that sorts as the labels are
// declared. So ADD VALUE and RENAME VALUE rewrite no row, and keys and comparisons need no catalog. Only conversion
// from and to text needs the labels. Every column type, plan and Arrow schema that has an enum carries its definition.

const (
	// LabelBytesMax is PostgreSQL's limit.
	LabelBytesMax = 63
	// LabelsMax bounds an enum, because every column of the type carries all its labels.
	LabelsMax = 1000
)

// NoSuchLabel begins the error for a text that is no label of an enum.
const NoSuchLabel = "invalid input value for enum"

// EnumType is one version of the definition of an enum. Equal definitions are equal by ==. The zero value is no enum.
type EnumType struct{ def *enumDefinition }

type enumDefinition struct {
	proto   *catalogv1.EnumType
	encoded string
	// ranks are by label, and labels by rank.
	ranks, labels map[string]string
}

// enums interns the definitions that are in use: encoding → weak.Pointer[enumDefinition].
var enums sync.Map

// EnumFromProto converts a definition, without its owner. A nil message gives the zero value.
func EnumFromProto(p *catalogv1.EnumType) EnumType {
	if p == nil {
		return EnumType{}
	}
	p = &catalogv1.EnumType{Id: p.GetId(), Namespace: p.GetNamespace(), Name: p.GetName(),
		WrittenNamespace: p.GetWrittenNamespace(), WrittenName: p.GetWrittenName(), Labels: p.GetLabels()}
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(p) // fails for invalid UTF-8, which CheckEnumLabel refuses
	if known := internedEnum(string(encoded)); known != nil {
		return EnumType{known}
	}
	def := &enumDefinition{proto: proto.CloneOf(p), encoded: string(encoded), ranks: map[string]string{}, labels: map[string]string{}}
	for _, l := range p.GetLabels() {
		rank := string(l.GetRank())
		def.ranks[l.GetLabel()], def.labels[rank] = rank, l.GetLabel()
	}
	for pointer := weak.Make(def); ; {
		other, loaded := enums.LoadOrStore(def.encoded, pointer)
		if !loaded {
			runtime.AddCleanup(def, func(key string) { enums.CompareAndDelete(key, pointer) }, def.encoded)
			return EnumType{def}
		}
		if known := other.(weak.Pointer[enumDefinition]).Value(); known != nil {
			return EnumType{known}
		}
		enums.CompareAndDelete(def.encoded, other)
	}
}

func internedEnum(encoded string) *enumDefinition {
	if pointer, ok := enums.Load(encoded); ok {
		return pointer.(weak.Pointer[enumDefinition]).Value()
	}
	return nil
}

// Encoded is the definition as DecodeEnum reads it.
func (e EnumType) Encoded() string { return e.def.encoded }

// DecodeEnum reads the result of Encoded.
func DecodeEnum(encoded []byte) (EnumType, error) {
	if known := internedEnum(string(encoded)); known != nil {
		return EnumType{known}, nil
	}
	p := new(catalogv1.EnumType)
	if err := proto.Unmarshal(encoded, p); err != nil {
		return EnumType{}, dberr.New(dberr.Corrupt, "decode an enum type: %w", err)
	}
	return EnumFromProto(p), nil
}

// MarshalJSON encodes the definition for a plan.
func (e EnumType) MarshalJSON() ([]byte, error) {
	if e.IsZero() {
		return []byte("null"), nil
	}
	return json.Marshal([]byte(e.Encoded()))
}

// UnmarshalJSON decodes the definition.
func (e *EnumType) UnmarshalJSON(src []byte) (err error) {
	var encoded []byte
	if err = json.Unmarshal(src, &encoded); err == nil && encoded != nil {
		*e, err = DecodeEnum(encoded)
	}
	return err
}

// IsZero reports whether e is no enum.
func (e EnumType) IsZero() bool { return e.def == nil }

// Proto returns the definition, which must not be changed; nil for the zero value.
func (e EnumType) Proto() *catalogv1.EnumType {
	if e.IsZero() {
		return nil
	}
	return e.def.proto
}

// ID is the same for all versions of the type. It comes from the numbers of tables.
func (e EnumType) ID() uint32 { return e.Proto().GetId() }

// Name is the name as it was written.
func (e EnumType) Name() string { return cmp.Or(e.Proto().GetWrittenName(), e.Proto().GetName()) }

// Namespace is the namespace as it was written.
func (e EnumType) Namespace() string {
	return cmp.Or(e.Proto().GetWrittenNamespace(), e.Proto().GetNamespace())
}

// QualifiedName is namespace.name.
func (e EnumType) QualifiedName() string { return e.Namespace() + "." + e.Name() }

// Labels are the values in their order. They must not be changed.
func (e EnumType) Labels() []*catalogv1.EnumLabel { return e.Proto().GetLabels() }

// Rank finds the stored form of a label.
func (e EnumType) Rank(label string) (rank string, ok bool) {
	if !e.IsZero() {
		rank, ok = e.def.ranks[label]
	}
	return rank, ok
}

// Label finds the label of a stored value. ok is false for a value that was added after this version.
func (e EnumType) Label(rank string) (label string, ok bool) {
	if !e.IsZero() {
		label, ok = e.def.labels[rank]
	}
	return label, ok
}

// The OIDs of enums and of their arrays lie above those of PostgreSQL's own types and of tables. An enum has an even
// one, and its array type the next.
const (
	firstEnumOID uint32 = 1 << 29
	lastEnumOID  uint32 = 1<<30 - 1
)

// OID is the type that PostgreSQL clients are told.
func (e EnumType) OID() uint32 { return firstEnumOID + 2*e.ID() }

// EnumOfOID returns the id of the enum that an OID stands for, or whose array type it is.
func EnumOfOID(oid uint32) (id uint32, array, ok bool) {
	if oid < firstEnumOID || oid > lastEnumOID {
		return 0, false, false
	}
	return (oid - firstEnumOID) / 2, oid%2 == 1, true
}

// CheckEnumLabel refuses a text that cannot be a label.
func CheckEnumLabel(label string) error {
	if len(label) > LabelBytesMax || strings.ToValidUTF8(label, "") != label || strings.ContainsRune(label, 0) {
		return dberr.New(dberr.InvalidArgument, "invalid enum label %.80q: labels must be UTF-8 of %d bytes or less", label, LabelBytesMax).
			With(dberr.FieldState, "42602")
	}
	return nil
}

// NewLabels gives ranks to the labels of a new enum.
func NewLabels(labels []string) []*catalogv1.EnumLabel {
	out := make([]*catalogv1.EnumLabel, len(labels))
	var rank []byte
	for i, label := range labels {
		rank = RankBetween(rank, nil)
		out[i] = &catalogv1.EnumLabel{Label: label, Rank: rank}
	}
	return out
}

// RankBetween returns a rank above low and below high, either of which may be empty for no bound. No rank ends with a
// zero byte, so there always is one. Appending takes small steps, which keeps the ranks of long enums short.
func RankBetween(low, high []byte) []byte {
	var rank []byte
	for i, bounded := 0, len(high) > 0; ; i++ {
		from, to := 0, 256
		if i < len(low) {
			from = int(low[i])
		}
		if bounded && i < len(high) {
			to = int(high[i])
		}
		switch {
		case to-from > 1 && len(high) == 0:
			return append(rank, byte(from+1))
		case to-from > 1:
			return append(rank, byte((from+to)/2))
		}
		rank, bounded = append(rank, byte(from)), bounded && from == to
	}
}

// Extends reports whether every value of an earlier definition has the same label in e.
func (e EnumType) Extends(earlier EnumType) bool {
	return !slices.ContainsFunc(earlier.Labels(), func(l *catalogv1.EnumLabel) bool {
		rank, ok := e.Rank(l.GetLabel())
		return !ok || rank != string(l.GetRank())
	})
}

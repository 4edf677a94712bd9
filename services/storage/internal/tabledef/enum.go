package tabledef

import (
	"bytes"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// CheckEnum checks the definition of an enum type.
func CheckEnum(p *catalogv1.EnumType) error {
	if err := CheckName("Type", p.GetName(), p.GetWrittenName()); err != nil {
		return err
	}
	if n := len(p.GetLabels()); n > catalog.LabelsMax {
		return dberr.New(dberr.LimitExceeded, "type %s would have %d values, the limit is %d", p.GetName(), n, catalog.LabelsMax)
	}
	seen := map[string]bool{}
	for _, l := range p.GetLabels() {
		if err := catalog.CheckEnumLabel(l.GetLabel()); err != nil {
			return err
		}
		if seen[l.GetLabel()] {
			return dberr.New(dberr.AlreadyExists, "enum label \"%s\" already exists", l.GetLabel())
		}
		seen[l.GetLabel()] = true
	}
	var last []byte
	for _, l := range p.GetLabels() {
		rank := l.GetRank()
		if bytes.Compare(rank, last) <= 0 || rank[len(rank)-1] == 0 {
			return dberr.New(dberr.InvalidArgument, "enum label \"%s\" has no valid rank", l.GetLabel())
		}
		last = rank
	}
	return nil
}

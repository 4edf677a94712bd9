package dml

import (
	"github.com/kalamdb/kalamdb-go/internal/bindlimit"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// Params checks and converts bind parameters.
func Params(in []*queryv1.Param) ([]datum.Datum, error) {
	if len(in) > bindlimit.ParamsMax {
		return nil, dberr.New(dberr.LimitExceeded, "%d parameters are given, at most %d are allowed", len(in), bindlimit.ParamsMax)
	}
	if len(in) == 0 {
		return nil, nil
	}
	out := make([]datum.Datum, len(in))
	for i, p := range in {
		if n := max(len(p.GetText()), len(p.GetBinary())); n > bindlimit.ParamBytesMax {
			return nil, dberr.New(dberr.LimitExceeded, "parameter $%d has %d bytes, at most %d are allowed", i+1, n, bindlimit.ParamBytesMax)
		}
		if out[i] = paramDatum(p); p.GetForm() == queryv1.ParamForm_PARAM_FORM_INTERVAL {
			var err error
			if out[i], err = datum.ParseInterval(p.GetText()); err != nil {
				return nil, dberr.New(dberr.CodeOf(err), "parameter $%d: %w", i+1, err)
			}
		}
	}
	return out, nil
}

func paramDatum(p *queryv1.Param) datum.Datum {
	switch v := p.GetValue().(type) {
	case *queryv1.Param_Boolean:
		return datum.Bool(v.Boolean)
	case *queryv1.Param_Integer:
		return datum.Int(v.Integer)
	case *queryv1.Param_Float:
		return datum.Float(v.Float)
	case *queryv1.Param_Text:
		return datum.Text(v.Text)
	case *queryv1.Param_Binary:
		return datum.Bytes(v.Binary)
	}
	return datum.Null
}

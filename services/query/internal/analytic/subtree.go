package analytic

import (
	"math"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Subtree is a statement for DuckDB, or a scan. It holds no parameter values, so executions share it.
type Subtree struct {
	// SQL reads Scans[i] as kalam_scan(i). Its row counts are placeholders, which Bind fills in. Without SQL, the
	// result is the rows of the only scan, or their number if Counts is set.
	SQL    string
	Counts bool
	Scans  []*Scan
	// Columns are the types of the result's columns, one for each slot of the External operator.
	Columns []catalog.Type

	// values are the expressions that depend on no row. SQL reads values[params[i]] as $i+1.
	values []*tree.Expr
	params []int
	counts []rowCount
}

// setSQL takes a statement that reads values[i] as $i+1. DuckDB needs parameters that are numbered without gaps, and
// some values are read only by storage or not at all.
func (s *Subtree) setSQL(sql string) {
	numbers := map[string]string{}
	s.SQL = placeholder.ReplaceAllStringFunc(sql, func(name string) string {
		if numbers[name] == "" {
			n, _ := strconv.Atoi(name[1:]) // the generator has written it
			s.params = append(s.params, n-1)
			numbers[name] = "$" + strconv.Itoa(len(s.params))
		}
		return numbers[name]
	})
}

// Evaluate computes an expression that reads no row.
type Evaluate func(*tree.Expr) (datum.Datum, error)

// Bound is a Subtree with the values of one execution.
type Bound struct {
	SQL    string
	Params []datum.Datum
	// Requests has one entry for each scan.
	Requests []Request
}

// Bind computes the values of an execution. It returns nil if one fails or does not suit DuckDB or storage. The row
// executor must then run the statement: it reports such an error only if a row needs the value.
func (s *Subtree) Bind(evaluate Evaluate) *Bound {
	values := make([]datum.Datum, len(s.values))
	b := &Bound{SQL: s.SQL}
	for i, e := range s.values {
		d, err := evaluate(e)
		if err != nil || !passable(d, e.Type) {
			return nil
		}
		values[i] = d
	}
	for _, at := range s.params {
		d := values[at]
		if d.Kind() == datum.KindDecimal || d.Kind() == datum.KindUUID {
			d = datum.Text(string(s.values[at].Type.Format(nil, d)))
		}
		b.Params = append(b.Params, d)
	}
	for _, scan := range s.Scans {
		request, ok := scan.bind(values, evaluate)
		if !ok {
			return nil
		}
		b.Requests = append(b.Requests, request)
	}
	for i, c := range s.counts {
		limit, offset, ok := c.evaluate(evaluate)
		if !ok {
			return nil
		}
		b.SQL = strings.Replace(b.SQL, countPlaceholder(i), limitClause(limit, offset), 1)
	}
	return b
}

// listedValuesMax bounds the values of IN in the filter of a scan request.
const listedValuesMax = 10_000

func passable(d datum.Datum, t types.Type) bool {
	switch d.Kind() {
	case datum.KindList:
		return d.Len() <= listedValuesMax
	case datum.KindDecimal:
		fitted, err := t.Fit(d)
		return err == nil && t.Comparator()(fitted, d) == 0
	}
	return true
}

// rowCount is a LIMIT and an OFFSET. They are written into the SQL as numbers, because DuckDB plans a top-n sort for
// constants only.
type rowCount struct {
	limit, offset *tree.Expr
	// withSkipped asks for the skipped rows too, as an operator above applies the offset.
	withSkipped bool
}

// unlimited is above any number of rows, and below the greatest LIMIT that DuckDB accepts.
const unlimited = math.MaxInt64 / 8

func countPlaceholder(i int) string { return "{limit " + strconv.Itoa(i+1) + "}" }

func (c rowCount) evaluate(evaluate Evaluate) (limit, offset int64, ok bool) {
	one := func(e *tree.Expr, absent int64) int64 {
		if e == nil {
			return absent
		}
		d, err := evaluate(e)
		switch {
		case err != nil:
			return -1
		case d.IsNull():
			return absent
		}
		return min(d.AsInt(), unlimited)
	}
	limit, offset = one(c.limit, unlimited), one(c.offset, 0)
	if ok = limit >= 0 && offset >= 0; c.withSkipped {
		limit, offset = min(limit+offset, unlimited), 0
	}
	return limit, offset, ok
}

func limitClause(limit, offset int64) string {
	clause := "OFFSET " + strconv.FormatInt(offset, 10)
	if limit >= unlimited {
		return clause
	}
	return "LIMIT " + strconv.FormatInt(limit, 10) + " " + clause
}

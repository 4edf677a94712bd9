package bind_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// TestPortable binds expressions, writes them as expr.v1 and reads them back. It runs testdata/portable/*.txt. Commands:
//
//	eval    one expression per line; prints its value, its type, and whether it needs typed calls
//	terms   one condition on the table of evalTable per line; prints its terms, and the range of each column
func TestPortable(t *testing.T) {
	datadriven.Walk(t, "testdata/portable", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			f := map[string]func(string) string{"eval": evalLine, "terms": termsLine}[d.Cmd]
			if f == nil {
				t.Fatalf("unknown command %s", d.Cmd)
			}
			var b strings.Builder
			for line := range strings.SplitSeq(d.Input, "\n") {
				fmt.Fprintf(&b, "%s\n    %s\n", line, strings.ReplaceAll(strings.TrimSpace(f(line)), "\n", "\n    "))
			}
			return b.String()
		})
	})
}

func printError(err error) string {
	at := ""
	if line := dberr.FieldOf(err, dberr.FieldLine); line != "" {
		at = fmt.Sprintf(" at %s:%s", line, dberr.FieldOf(err, dberr.FieldColumn))
	}
	return fmt.Sprintf("error %s%s: %v", dberr.CodeOf(err), at, err)
}

// evalTable is the table of eval and terms, evalRow its one row.
var evalTable = (&catalog.Table{Namespace: "app", Name: "t", Columns: []catalog.Column{
	{ID: 1, Name: "id", Type: catalog.Type{Kind: catalog.BigInt}, PrimaryKey: true},
	{ID: 2, Name: "name", Type: catalog.Type{Kind: catalog.Text}},
	{ID: 3, Name: "small", Type: catalog.Type{Kind: catalog.SmallInt}},
	{ID: 4, Name: "i", Type: catalog.Type{Kind: catalog.Int}},
	{ID: 5, Name: "f", Type: catalog.Type{Kind: catalog.Float}},
	{ID: 6, Name: "d", Type: catalog.Type{Kind: catalog.Double}},
	{ID: 7, Name: "price", Type: catalog.Type{Kind: catalog.Decimal, Precision: 10, Scale: 2}},
	{ID: 8, Name: "ts", Type: catalog.Type{Kind: catalog.Timestamp}},
	{ID: 9, Name: "day", Type: catalog.Type{Kind: catalog.Date}},
	{ID: 10, Name: "at", Type: catalog.Type{Kind: catalog.Time}},
	{ID: 11, Name: "ok", Type: catalog.Type{Kind: catalog.Boolean}},
	{ID: 12, Name: "u", Type: catalog.Type{Kind: catalog.UUID}},
	{ID: 13, Name: "doc", Type: catalog.Type{Kind: catalog.JSON}},
	{ID: 14, Name: "raw", Type: catalog.Type{Kind: catalog.Bytes}},
	{ID: 15, Name: "nothing", Type: catalog.Type{Kind: catalog.Int}},
	{ID: 16, Name: "emb", Type: catalog.Type{Kind: catalog.Embedding, Dimension: 2}},
}}).Index()

var evalText = map[string]string{"id": "7", "name": "Grüße", "small": "32767", "i": "2147483647", "f": "0.1", "d": "2.5",
	"price": "19.99", "ts": "2024-02-29 12:34:56.789", "day": "2024-02-29", "at": "23:30", "ok": "true",
	"u": "01234567-89ab-cdef-0123-456789abcdef", "doc": `{"a": {"b": [1, "x", null]}, "n": 1.50, "s": "q\"u"}`,
	"raw": `\x00ff`, "emb": "[1,2.5]"}

type textRow map[uint32]datum.Datum

func (r textRow) Column(id uint32) datum.Datum { return r[id] }

func evalRow() textRow {
	r := textRow{}
	for name, text := range evalText {
		c, _ := evalTable.Column(name)
		d, err := datum.ParseText(c.Type, text)
		if err != nil {
			panic(err)
		}
		r[c.ID] = d
	}
	return r
}

// evalNowUS is 2025-06-15 10:00:00.
const evalNowUS = 1_749_981_600_000_000

func evalLine(line string) string {
	e, err := bindLine(line)
	if err != nil {
		return printError(err)
	}
	program, err := predicate.Compile(e, evalTable)
	if err != nil {
		return printError(err)
	}
	d, err := program.Eval(&predicate.Env{NowUS: evalNowUS, UserID: "alice", Role: catalog.RoleService}, evalRow())
	if err != nil {
		return printError(err)
	}
	typ := "-"
	if t := program.Type(); t.Kind != 0 {
		typ = t.String()
	}
	if catalog.HasTypedCall(e) {
		typ += ", typed"
	}
	if d.IsNull() {
		return "NULL " + typ
	}
	return fmt.Sprintf("%s %s", datum.FormatText(d, program.Type()), typ)
}

func bindLine(line string) (*exprv1.Expr, error) {
	statements, err := sqlfront.Parse("SELECT "+line, sqlfront.Limits{})
	if err != nil {
		return nil, err
	}
	tree := statements[0].(*sqlfront.Select).Tree
	scope := bind.RowScope{Input: bind.Input{State: &catalogview.State{}}, Row: bind.Row{Table: evalTable}, Source: tree, Clause: "a test"}
	return scope.Expr(tree.Stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().GetVal())
}

func termsLine(line string) string {
	e, err := bindLine(line)
	if err != nil {
		return printError(err)
	}
	var b strings.Builder
	for _, term := range predicate.Terms(e, evalTable) {
		c, _ := evalTable.AnyColumn(term.Column)
		fmt.Fprintf(&b, "%s op=%d %s exact=%t\n", c.Name, term.Op, printValues(term.Values, c.Type), term.Exact)
	}
	for _, r := range predicate.Ranges(e, evalTable) {
		c, _ := evalTable.AnyColumn(r.Column)
		fmt.Fprintf(&b, "range of %s low=%s top=%s points=%s empty=%t\n", c.Name, printBound(r.Low, c.Type), printBound(r.Top, c.Type),
			printValues(r.Points, c.Type), r.Empty)
	}
	if b.Len() == 0 {
		return "none"
	}
	return b.String()
}

func printValues(values []datum.Datum, t catalog.Type) string {
	out := make([]string, len(values))
	for i, v := range values {
		out[i] = datum.FormatText(v, t)
	}
	return "[" + strings.Join(out, " ") + "]"
}

func printBound(b predicate.Bound, t catalog.Type) string {
	if !b.Set {
		return "-"
	}
	return fmt.Sprintf("%s/%t", datum.FormatText(b.Value, t), b.Inclusive)
}

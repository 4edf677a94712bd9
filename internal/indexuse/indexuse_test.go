package indexuse_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/indexuse"
	"github.com/kalamdb/kalamdb-go/internal/predicate"
	exprv1 "github.com/kalamdb/kalamdb-go/proto/expr/v1"
)

// TestChoose runs testdata. Commands:
//
//	table key=(…)          the columns of the primary key; one line for each index: name [unique] [building] column [desc] [first], …
//	choose [order=(…)] [limit=n]     one condition a line: column op value…; the answer is what is used and how
func TestChoose(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var table *catalog.Table
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "table":
				table = tableOf(t, d)
				return ""
			case "choose":
				var conditions []*exprv1.Expr
				for line := range strings.Lines(d.Input) {
					conditions = append(conditions, condition(t, table, strings.Fields(line)))
				}
				var order []*exprv1.OrderBy
				var limit uint64
				for _, a := range d.CmdArgs {
					switch a.Key {
					case "order":
						for _, key := range a.Vals {
							c := indexColumn(t, table, strings.Fields(key))
							order = append(order, &exprv1.OrderBy{ColumnId: c.ID, Descending: c.Descending, NullsFirst: c.NullsFirst})
						}
					case "limit":
						d.ScanArgs(t, "limit", &limit)
					}
				}
				return show(indexuse.Choose(table, predicate.And(conditions...), order, limit))
			}
			d.Fatalf(t, "unknown command %s", d.Cmd)
			return ""
		})
	})
}

func show(u *indexuse.Use) string {
	how := "sorted"
	if u.Ordered {
		how = "in order"
	}
	if u.Reverse {
		how += ", backwards"
	}
	if u.Ties > 0 {
		how += fmt.Sprintf(", ties of %d columns forwards", u.Ties)
	}
	return u.String() + "\n" + how + "\n"
}

func tableOf(t *testing.T, d *datadriven.TestData) *catalog.Table {
	t.Helper()
	table := (&catalog.Table{ID: 1, Namespace: "chat", Name: "messages", Kind: catalog.UserTable, Columns: []catalog.Column{
		{ID: 1, Name: "conversation", Type: catalog.Type{Kind: catalog.Text}},
		{ID: 2, Name: "id", Type: catalog.Type{Kind: catalog.BigInt}},
		{ID: 3, Name: "created_at", Type: catalog.Type{Kind: catalog.Timestamp}},
		{ID: 4, Name: "read_at", Type: catalog.Type{Kind: catalog.Timestamp}},
		{ID: 5, Name: "seen", Type: catalog.Type{Kind: catalog.Boolean}},
		{ID: 6, Name: "sender", Type: catalog.Type{Kind: catalog.Text}, NotNull: true},
	}}).Index()
	for _, a := range d.CmdArgs {
		for _, name := range a.Vals {
			c, _ := table.Column(name)
			c.PrimaryKey = true
		}
	}
	table.Index()
	for line := range strings.Lines(d.Input) {
		name, columns, _ := strings.Cut(line, " ")
		x := catalog.Index{ID: uint32(len(table.Indexes) + 1), Name: name}
		if rest, ok := strings.CutPrefix(columns, "unique "); ok {
			x.Unique, columns = true, rest
		}
		if rest, ok := strings.CutPrefix(columns, "building "); ok {
			x.Job, columns = "job", rest
		}
		for c := range strings.SplitSeq(columns, ",") {
			x.Columns = append(x.Columns, indexColumn(t, table, strings.Fields(c)))
		}
		table.Indexes = append(table.Indexes, x)
	}
	return table
}

func indexColumn(t *testing.T, table *catalog.Table, words []string) catalog.IndexColumn {
	t.Helper()
	c := catalog.IndexColumn{ID: columnID(t, table, words[0])}
	for _, w := range words[1:] {
		c.Descending, c.NullsFirst = c.Descending || w == "desc", c.NullsFirst || w == "first"
	}
	return c
}

func columnID(t *testing.T, table *catalog.Table, name string) uint32 {
	t.Helper()
	if c, ok := table.Column(name); ok {
		return c.ID
	}
	c, ok := catalog.SystemColumn(name)
	if !ok {
		t.Fatalf("no column %q", name)
	}
	return c.ID
}

func condition(t *testing.T, table *catalog.Table, words []string) *exprv1.Expr {
	t.Helper()
	column := predicate.Column(columnID(t, table, words[0]))
	if len(words) == 1 {
		return column
	}
	if op := strings.Join(words[1:], " "); op == "is null" || op == "not" {
		return predicate.Call(op, column)
	}
	args := []*exprv1.Expr{column}
	for _, v := range words[2:] {
		args = append(args, predicate.Literal(datum.Text(v)))
	}
	return predicate.Call(words[1], args...)
}

package sqlfront

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// TestText runs testdata/*.txt. Commands:
//
//	parse   a request; prints its statements
//	each    one request per line; prints each
//	values  a request; prints it for logs, without its values
func TestText(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "parse":
				return printRequest(d.Input)
			case "values":
				return WithoutValues(d.Input)
			}
			if d.Cmd != "each" {
				t.Fatalf("unknown command %s", d.Cmd)
			}
			var b strings.Builder
			for line := range strings.SplitSeq(d.Input, "\n") {
				fmt.Fprintf(&b, "%s\n    %s\n", line, strings.ReplaceAll(strings.TrimSpace(printRequest(line)), "\n", "\n    "))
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

func printRequest(text string) string {
	statements, err := Parse(text, Limits{})
	if err != nil {
		return printError(err)
	}
	var b strings.Builder
	for _, s := range statements {
		fmt.Fprintln(&b, printStatement(s))
	}
	return b.String()
}

func printStatement(s Statement) string {
	switch s := s.(type) {
	case *Select:
		return "SELECT " + deparsed(s.Tree.Stmt)
	case *Insert:
		return printInsert(s)
	case *Update:
		out := fmt.Sprintf("UPDATE %s %s", s.Table, s.Alias)
		for _, a := range s.Sets {
			out += fmt.Sprintf(" [%s = %s]", a.Column, printExpr(a.Value))
		}
		return out + printFrom(&s.Change) + " where " + printExpr(s.Where) + printList(" returning", s.Returning)
	case *Delete:
		return fmt.Sprintf("DELETE %s %s%s where %s%s", s.Table, s.Alias, printFrom(&s.Change), printExpr(s.Where), printList(" returning", s.Returning))
	case *Truncate:
		return fmt.Sprintf("TRUNCATE %s", s.Tables)
	case *ExecuteAs:
		return fmt.Sprintf("AS %s: %s", s.User, printStatement(s.Inner))
	case *Explain:
		return fmt.Sprintf("EXPLAIN analyze=%t %s", s.Analyze, printStatement(s.Inner))
	case *Subscribe:
		o, _ := json.Marshal(s.Options)
		return fmt.Sprintf("SUBSCRIBE %s %s text=%s", printStatement(s.Select), o, s.Select.Text())
	case *CreateTable:
		return printTable(s)
	}
	b, _ := json.Marshal(s)
	return fmt.Sprintf("%s %s", s.Command(), b)
}

func printTable(s *CreateTable) string {
	var b strings.Builder
	fmt.Fprintf(&b, "CREATE %s TABLE %s", s.Kind, s.Table)
	if s.IfNotExists {
		b.WriteString(" if-not-exists")
	}
	if s.PositionIndex != nil {
		fmt.Fprintf(&b, "\n  position index %t", *s.PositionIndex)
	}
	for _, x := range s.Indexes {
		fmt.Fprintf(&b, "\n  index %+v", x)
	}
	for _, c := range s.Columns {
		fmt.Fprintf(&b, "\n  %s %s", c.Name, &c.Type)
		for _, f := range []struct {
			on   bool
			text string
		}{{c.PrimaryKey, "key"}, {c.NotNull, "not-null"}, {c.Unique, "unique"}, {c.Identity, "identity"}} {
			if f.on {
				b.WriteString(" " + f.text)
			}
		}
		if c.Default != nil {
			b.WriteString(" default " + printExpr(c.Default.Node))
		}
	}
	if s.Options != (catalog.TableOptions{}) {
		fmt.Fprintf(&b, "\n  options %+v", s.Options)
	}
	fmt.Fprintf(&b, "\n  access=%q seed=%t", s.Access, s.SeedGrammar)
	return b.String()
}

func printInsert(s *Insert) string {
	out := fmt.Sprintf("INSERT %s %q", s.Table, s.Columns)
	for _, row := range s.Rows {
		out += printList(" row", row)
	}
	if s.Select != nil {
		out += " from " + printStatement(s.Select)
	}
	if c := s.Conflict; c != nil {
		out += fmt.Sprintf(" conflict %q%s", c.Columns, c.Constraint)
		for _, a := range c.Sets {
			out += fmt.Sprintf(" [%s = %s]", a.Column, printExpr(a.Value))
		}
		if c.Where != nil {
			out += " where " + printExpr(c.Where)
		}
	}
	return out + printList(" returning", s.Returning)
}

func printFrom(c *Change) string {
	out := ""
	if c.With != nil {
		out = fmt.Sprintf(" with %d", len(c.With.GetCtes()))
	}
	if len(c.From) > 0 {
		out += fmt.Sprintf(" from %d", len(c.From))
	}
	return out
}

func printList(label string, nodes []*ast.Node) string {
	if nodes == nil {
		return ""
	}
	parts := make([]string, len(nodes))
	for i, n := range nodes {
		if parts[i] = printExpr(n); n.GetResTarget() != nil {
			parts[i] = printExpr(n.GetResTarget().GetVal())
		}
	}
	return label + "(" + strings.Join(parts, " | ") + ")"
}

func printExpr(n *ast.Node) string {
	if n == nil {
		return "-"
	}
	if ast.IsDefault(n) {
		return "DEFAULT"
	}
	tree, err := Parse("SELECT 1", Limits{})
	if err != nil {
		return err.Error()
	}
	stmt := ast.Clone(tree[0].(*Select).Tree.Stmt)
	stmt.GetSelectStmt().GetTargetList()[0].GetResTarget().Val = n
	return strings.TrimPrefix(deparsed(stmt), "SELECT ")
}

func deparsed(n *ast.Node) string {
	text, err := ast.Deparse(n)
	if err != nil {
		return err.Error()
	}
	return text
}

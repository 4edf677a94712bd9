package statement

import (
	"encoding/base64"
	"encoding/json"
	"math"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/bind"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// JSON has fewer types than columns: results show BYTES as base64 or as an array of numbers, and a DECIMAL may be a number that
// no float holds. Clients send such values back as they got them, as parameters, and only the column that a parameter stands for tells what is
// meant. paramForms finds these columns; parameters that stand elsewhere keep their plain value.
type paramForms struct {
	sent   []*queryv1.Param
	values []datum.Datum // a copy
	placed []*catalog.Column
	tables []*catalog.Table
}

// formed are the parameters whose value is not all that the client said; nil when there are none.
func formed(params []*queryv1.Param) []*queryv1.Param {
	if slices.ContainsFunc(params, dependsOnColumn) {
		return params
	}
	return nil
}

func dependsOnColumn(p *queryv1.Param) bool {
	return p.GetForm() != queryv1.ParamForm_PARAM_FORM_UNSPECIFIED && p.GetForm() != queryv1.ParamForm_PARAM_FORM_INTERVAL
}

// withForms returns c with the values that its parameters have in s.
func (c *call) withForms(state *catalogview.State, s sqlfront.Statement) (*call, error) {
	if c.formed == nil {
		return c, nil
	}
	f := paramForms{sent: c.formed, values: slices.Clone(c.params), placed: make([]*catalog.Column, len(c.params))}
	err := f.inStatement(state, c, s)
	if err == nil {
		f.asNumerics(sqlfront.TreeOf(s), bind.IsPostgres(state, c.namespace))
		err = f.checkRest()
	}
	out := *c
	out.params, out.formed = f.values, nil
	if slices.ContainsFunc(f.placed, func(c *catalog.Column) bool { return c != nil && c.Type.Kind == catalog.Bytes }) {
		out.name = nil
	}
	return &out, err
}

// asNumerics keeps all digits of the numbers that stand beside no column: of those that are cast to numeric, and in the
// PostgreSQL dialect of all. tree may be nil.
func (f *paramForms) asNumerics(tree *ast.Tree, all bool) {
	keep := func(i int) {
		if i < 0 || i >= len(f.sent) || f.placed[i] != nil || f.sent[i].GetForm() != queryv1.ParamForm_PARAM_FORM_DIGITS {
			return
		}
		if d, err := datum.ParseDecimal(f.sent[i].GetDigits()); err == nil { // other numbers stay floats
			f.values[i], f.placed[i] = d, &catalog.Column{Type: catalog.Numeric}
		}
	}
	for i := 0; all && i < len(f.sent); i++ {
		keep(i)
	}
	if tree == nil {
		return
	}
	ast.Walk(tree.Stmt, func(m proto.Message) bool {
		if c, ok := m.(*pg.TypeCast); ok && ast.TypeSpelling(c.GetTypeName()) == "numeric" {
			keep(int(c.GetArg().GetParamRef().GetNumber()) - 1)
		}
		return true
	})
}

// inStatement places the parameters of a statement that has some.
func (f *paramForms) inStatement(state *catalogview.State, c *call, s sqlfront.Statement) error {
	var tree *ast.Tree
	var sets []sqlfront.Assignment
	switch s := s.(type) {
	case *sqlfront.Select:
		tree = s.Tree
	case *sqlfront.Insert:
		if tree = s.Tree; s.Conflict != nil {
			sets = s.Conflict.Sets
		}
	case *sqlfront.Update:
		tree, sets = s.Tree, s.Sets
	case *sqlfront.Delete:
		tree = s.Tree
	case *sqlfront.WithChanges:
		for _, part := range s.Parts {
			if err := f.inStatement(state, c, part); err != nil {
				return err
			}
		}
		return nil
	default:
		return nil
	}
	f.use(state, c, tree)
	err := f.inSets(sets)
	if insert, ok := s.(*sqlfront.Insert); ok && err == nil {
		err = f.inRows(state, c, insert)
	}
	if err == nil {
		err = f.inComparisons(tree.Stmt)
	}
	return err
}

func (f *paramForms) inSets(sets []sqlfront.Assignment) error {
	for _, set := range sets {
		if err := f.place(set.Value, f.column(set.Column)); err != nil {
			return err
		}
	}
	return nil
}

func (f *paramForms) use(state *catalogview.State, c *call, tree *ast.Tree) {
	for _, name := range tree.Reads() {
		if t, ok := state.Table(qualify(*c, name), name.Name); ok { // one that is missing is somebody else's error
			f.tables = append(f.tables, t)
		} else if v, ok := state.View(qualify(*c, name), name.Name); ok {
			f.tables = append(f.tables, catalog.ViewTable(v))
		}
	}
}

// column finds a column by name; nil when there is none, or several of different types.
func (f *paramForms) column(name string) (found *catalog.Column) {
	for _, t := range f.tables {
		c, ok := t.Column(name)
		if !ok {
			continue
		}
		if found != nil && found.Type != c.Type {
			return nil
		}
		found = c
	}
	return found
}

// inRows places the parameters of VALUES.
func (f *paramForms) inRows(state *catalogview.State, c *call, s *sqlfront.Insert) error {
	t, ok := state.Table(qualify(*c, s.Table), s.Table.Name)
	if !ok {
		return nil
	}
	var columns []*catalog.Column
	for _, name := range s.Columns {
		column, _ := t.Column(name)
		columns = append(columns, column)
	}
	for i := range t.Columns {
		if s.Columns == nil && !t.Columns[i].Hidden {
			columns = append(columns, &t.Columns[i])
		}
	}
	for _, row := range s.Rows {
		for i, value := range row[:min(len(row), len(columns))] {
			if err := f.place(value, columns[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// inComparisons places those that are compared with a column: c = $1, c IN ($1, $2), c BETWEEN $1 AND $2.
func (f *paramForms) inComparisons(root *ast.Node) error {
	var err error
	ast.Walk(root, func(m proto.Message) bool {
		if e, ok := m.(*pg.A_Expr); ok && err == nil && e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ANY && e.GetKind() != pg.A_Expr_Kind_AEXPR_OP_ALL {
			err = f.compared(e.GetLexpr(), e.GetRexpr())
			if err == nil {
				err = f.compared(e.GetRexpr(), e.GetLexpr())
			}
		}
		return err == nil
	})
	return err
}

func (f *paramForms) compared(column, with *ast.Node) error {
	fields := column.GetColumnRef().GetFields()
	if len(fields) == 0 {
		return nil
	}
	c := f.column(fields[len(fields)-1].GetString_().GetSval())
	for _, item := range with.GetList().GetItems() {
		if err := f.place(item, c); err != nil {
			return err
		}
	}
	return f.place(with, c)
}

// place gives a parameter the value it has as one of a column.
func (f *paramForms) place(node *ast.Node, c *catalog.Column) error {
	n := int(node.GetParamRef().GetNumber())
	if c == nil || n < 1 || n > len(f.placed) {
		return nil
	}
	if f.sent == nil { // the statement is being prepared: only the places are asked for
		f.placed[n-1] = c
		return nil
	}
	if !dependsOnColumn(f.sent[n-1]) {
		return nil
	}
	if before := f.placed[n-1]; before != nil && before.Type != c.Type {
		return dberr.New(dberr.InvalidArgument, "parameter $%d is used for column '%s' (%s) and for column '%s' (%s): send it twice", n,
			before.Name, before.Type, c.Name, c.Type)
	}
	f.placed[n-1] = c
	v, err := valueFor(f.sent[n-1], f.values[n-1], c.Type)
	if err != nil {
		return dberr.New(dberr.CodeOf(err), "parameter $%d, for column '%s' (%s): %w", n, c.Name, c.Type, err)
	}
	f.values[n-1] = v
	return nil
}

// exactMax is the greatest whole number up to which a float has them all.
const exactMax = 1 << 53

// checkRest refuses whole numbers that stand where a float would silently take their last digits.
func (f *paramForms) checkRest() error {
	for i, p := range f.sent {
		whole := !strings.ContainsAny(p.GetDigits(), ".eE")
		if p.GetForm() == queryv1.ParamForm_PARAM_FORM_DIGITS && f.placed[i] == nil && whole && math.Abs(f.values[i].ToFloat()) > exactMax {
			return dberr.New(dberr.InvalidArgument, "parameter $%d does not fit 64 bits; send it as a string", i+1)
		}
	}
	return nil
}

func valueFor(p *queryv1.Param, plain datum.Datum, t catalog.Type) (datum.Datum, error) {
	if p.GetForm() == queryv1.ParamForm_PARAM_FORM_DIGITS {
		if t.Kind == catalog.Float || t.Kind == catalog.Double {
			return plain, nil
		}
		return datum.Text(p.GetDigits()), nil // read as the column's literals are
	}
	if t.Kind != catalog.Bytes || plain.Kind() != datum.KindText || strings.HasPrefix(plain.AsText(), `\x`) {
		return plain, nil
	}
	if p.GetForm() == queryv1.ParamForm_PARAM_FORM_ARRAY {
		return bytesOfArray(plain.AsText())
	}
	return bytesOfString(plain.AsText()), nil
}

func bytesOfArray(text string) (datum.Datum, error) {
	var numbers []uint8 // encoding/json would take base64 for []byte itself, but reads an array into it, too
	if err := json.Unmarshal([]byte(text), &numbers); err != nil {
		return datum.Null, dberr.New(dberr.InvalidArgument, "an array for BYTES has whole numbers from 0 to 255")
	}
	return datum.Bytes(numbers), nil
}

// bytesOfString decodes base64, the form in which responses show BYTES. Any other string stands for its own bytes, as
// in release ca13603. Strict decoding keeps short words such as "hi", which no encoder writes, from counting as base64.
func bytesOfString(text string) datum.Datum {
	b, err := base64.RawStdEncoding.Strict().DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		b = []byte(text)
	}
	return datum.Bytes(b)
}

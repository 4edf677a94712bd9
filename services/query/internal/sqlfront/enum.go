package sqlfront

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// CreateEnum is CREATE TYPE name AS ENUM ('label', …).
type CreateEnum struct {
	Source
	Type ast.Name
	// Written is the type's own name as it was written.
	Written string
	Labels  []string
}

// AddEnumValue is ALTER TYPE name ADD VALUE [IF NOT EXISTS] 'label' [BEFORE | AFTER 'neighbor'].
type AddEnumValue struct {
	Source
	Type        ast.Name
	Label       string
	IfNotExists bool
	// Neighbor is nil if the label is added at the end. The empty string is a valid label.
	Neighbor *string
	// Before puts the label before Neighbor instead of after it.
	Before bool
}

// RenameEnumValue is ALTER TYPE name RENAME VALUE 'label' TO 'to'.
type RenameEnumValue struct {
	Source
	Type      ast.Name
	Label, To string
}

// RenameType is ALTER TYPE name RENAME TO to, which is as it was written.
type RenameType struct {
	Source
	Type ast.Name
	To   string
}

// DropType is DROP TYPE [IF EXISTS] name, … [CASCADE].
type DropType struct {
	Source
	Types             []ast.Name
	IfExists, Cascade bool
}

func (*CreateEnum) Command() string      { return "CREATE TYPE" }
func (*AddEnumValue) Command() string    { return "ALTER TYPE" }
func (*RenameEnumValue) Command() string { return "ALTER TYPE" }
func (*RenameType) Command() string      { return "ALTER TYPE" }
func (*DropType) Command() string        { return "DROP TYPE" }

func (d *translator) createEnum(n *pg.CreateEnumStmt) (_ Statement, err error) {
	s := &CreateEnum{Source: d.source(), Labels: stringsOf(n.GetVals())}
	parts := stringsOf(n.GetTypeName())
	if s.Type, err = d.qualified(NewName, parts...); err != nil {
		return nil, err
	}
	s.Written, err = d.declared("type", parts[len(parts)-1], 2, checkName("type"))
	return s, err
}

// alterEnum looks at the last tokens, because the tree does not tell an empty label from a missing one.
func (d *translator) alterEnum(n *pg.AlterEnumStmt) (Statement, error) {
	name, err := d.qualified(EnumName, stringsOf(n.GetTypeName())...)
	if err != nil {
		return nil, err
	}
	last := len(d.tokens) - 1
	for d.tokens[last].kind == tokString {
		last--
	}
	if d.wordAt(last) == "to" {
		return &RenameEnumValue{Source: d.source(), Type: name, Label: n.GetOldVal(), To: n.GetNewVal()}, nil
	}
	s := &AddEnumValue{Source: d.source(), Type: name, Label: n.GetNewVal(), IfNotExists: n.GetSkipIfNewValExists(),
		Before: !n.GetNewValIsAfter()}
	if word := d.wordAt(last); word == "before" || word == "after" {
		s.Neighbor = &n.NewValNeighbor
	}
	return s, nil
}

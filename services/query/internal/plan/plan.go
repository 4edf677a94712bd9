// Package plan has the plan of a SELECT, and what is done with it: Bind adds the values of one execution, Explain draws it, ExplainError gives
// an error of the engine the user's words and place. A Plan says which tables are scanned, what storage filters, sorts and cuts by itself, and
// the text that the engine runs over the rest. Package planner makes plans, exec runs them.
//
// A Plan holds no values of parameters, no identity and no time, so it is kept and used again for the same text.
package plan

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

// Kind says what executes a plan: the engine, or storage alone.
type Kind uint8

const (
	// Engine plans run in the engine over one scan per table.
	Engine Kind = iota
	// FastScan plans are one scan of the storage role, passed through.
	FastScan
	// FastCount plans count the rows of one scan.
	FastCount
)

func (k Kind) String() string { return [...]string{"engine", "storage", "count"}[k] }

// Env is what a statement runs under.
type Env struct {
	Identity catalog.Identity
	// Namespace of unqualified names.
	Namespace string
	Params    []datum.Datum
	// NowUS is the statement's time, microseconds since the Unix epoch.
	NowUS int64
	// Consistency of the statement's reads, MaxStalenessMS for stale ones. What UPDATE and DELETE read to
	// write is always linearizable.
	Consistency    storagev1.Consistency
	MaxStalenessMS uint32
	// Transaction is the one the statement belongs to; nil when it stands alone.
	Transaction *transaction.Transaction
	// Unpadded leaves CHAR(n) values as they are stored, for a result that another statement reads.
	Unpadded bool
	// Streamed says that the result is expected to be too large for one message.
	Streamed bool
	// Declared: a star stands for the declared columns, without the system columns.
	Declared bool
	// Settings are those of the client's connection, for functions that ask for them.
	Settings map[string]string
	// Returnable says why the rows of RETURNING cannot be returned; nil: any can.
	Returnable func(arrow.RecordBatch) error
	// Lease is that of the row which an UPDATE writes; nil: it has none.
	Lease *queryv1.RowLease
}

// Staged reports whether rows that are not in storage yet are among those to read: the scan of a table then has no
// order, and no limit.
func (e *Env) Staged() bool { return e.Transaction != nil && e.Transaction.Writes() }

// Plan is a planned SELECT. It is immutable and shared.
type Plan struct {
	Kind  Kind
	Scans []*Scan
	// SQL is the engine's text: it reads Scans[i] as kalam_scan(i). Empty for fast plans.
	SQL string
	// Output describes the result's columns as far as planning knows them: by position, nil for an
	// expression. For engine plans it may be shorter than the result.
	Output []Output

	// Views are those that the statement named, and those that they read: the plan is good for as long as none is changed.
	Views []*catalogv1.View

	// Spread is the engine's plan of the same statement, for a fast plan whose table is partitioned and whose
	// parameters choose several partitions or none. Nil in other plans.
	Spread *Plan

	// Sources says what each of the engine's parameters is: the number of one of the statement's, or one
	// of ParamUser and the following.
	Sources []int
	// Once says that the values of the parameters shaped the plan, so it is not kept.
	Once bool
	// References are the column names the text uses, for errors of the engine.
	References []Reference
	// Calls are the functions and operators it uses.
	Calls []Reference
	// Session says that it calls functions that ask for the caller's view of the catalog.
	Session bool
	Tree    *ast.Tree

	// Shown is the schema of the result, for fast plans.
	Shown Shown
}

// Current reports whether the tables and views of a plan are still what they were. A changed one is another value, as they are immutable.
func (p *Plan) Current(state *catalogview.State) bool {
	for _, s := range p.Scans {
		if s.Table == nil {
			continue
		}
		if t, ok := state.Table(s.Table.Namespace, s.Table.Name); !ok || t != s.Table {
			return false
		}
	}
	for _, v := range p.Views {
		if state.Views[v.GetId()] != v {
			return false
		}
	}
	return true
}

// Output is one result column.
type Output struct {
	// Name is the column's name; empty when the engine names it.
	Name string
	// Column is the table's column that it shows unchanged; nil for an expression.
	Column *catalog.Column
	// Padded is the length of a CHAR(n) column that it shows, perhaps through subqueries; 0 for others.
	Padded uint32
	// Zoned says that it holds points in time, as TIMESTAMPTZ does.
	Zoned bool
	// OID is the type that PostgreSQL's clients expect where the engine has a wider one, such as BIGINT for INTEGER; 0 for all else.
	OID uint32
}

// Bound is a plan with the values of one execution.
type Bound struct {
	*Plan
	Scans []BoundScan
	// Params are the engine's.
	Params []datum.Datum
}

// Bind computes filters and limits from the parameters and gives the engine the statement's user, role
// and time.
func (p *Plan) Bind(env *Env) (*Bound, error) {
	b := &Bound{Plan: p, Scans: make([]BoundScan, len(p.Scans))}
	for i, s := range p.Scans {
		b.Scans[i].Scan = s
		if err := b.Scans[i].bind(env.Params, p.Kind == Engine); err != nil {
			return nil, err
		}
	}
	for _, which := range p.Sources {
		b.Params = append(b.Params, env.param(which))
	}
	return b, nil
}

// What the engine is told of a statement's surroundings, as parameters.
const (
	ParamUser = -1 - iota
	ParamRole
	ParamNow
	ParamNamespace
)

func (e *Env) param(which int) datum.Datum {
	switch which {
	case ParamUser:
		return datum.Text(e.Identity.UserID)
	case ParamRole:
		return datum.Text(e.Identity.Role.String())
	case ParamNow:
		return datum.Int(e.NowUS)
	case ParamNamespace:
		return datum.Text(e.Namespace)
	}
	return e.Params[which-1]
}

// Reference is a name the text uses and where.
type Reference struct {
	Table, Column string
	Location      int32
}

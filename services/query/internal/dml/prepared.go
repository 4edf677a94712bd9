package dml

// An UPDATE or DELETE is bound with the values of its parameters, which become constants in its expressions. This file keeps
// the parts that do not depend on those values for the next execution of the same statement.

import (
	"slices"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/plan"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// PreparedChange is the SET list and RETURNING of a statement, bound to a version of its table. It is immutable.
type PreparedChange struct {
	statement *sqlfront.Change
	table     *catalog.Table
	declared  bool // see plan.Env
	params    int
	sets      []assignment
	// returning is nil if the statement has none, or if it contains parameters.
	returning *returning
}

func (p *PreparedChange) valid(s *sqlfront.Change, t *catalog.Table, env *plan.Env) bool {
	return p != nil && p.statement == s && p.table == t && p.declared == env.Declared && p.params == len(env.Params)
}

// bindResults binds RETURNING and SET. slot may be nil.
func (c *change) bindResults(s *sqlfront.Change, sets []sqlfront.Assignment, slot *atomic.Pointer[PreparedChange]) (err error) {
	var p *PreparedChange
	if slot != nil {
		p = slot.Load()
	}
	prepared := p.valid(s, c.table, c.env)
	if prepared {
		c.returning = p.returning
	}
	if c.returning == nil && s.Returning != nil {
		if c.returning, err = newReturning(c.table, s.Table, s.Alias, s.Tree, s.Returning, c.env); err != nil {
			return err
		}
	}
	if prepared {
		return c.rebind(p.sets)
	}
	if c.sets, err = c.assignments(sets); err != nil || slot == nil {
		return err
	}
	p = &PreparedChange{statement: s, table: c.table, declared: c.env.Declared, params: len(c.env.Params), sets: slices.Clone(c.sets)}
	for i := range p.sets {
		if p.sets[i].perExecution { // a parameter's value must not outlive its request
			p.sets[i].program = nil
		}
	}
	if !slices.ContainsFunc(s.Returning, func(n *ast.Node) bool { return ast.HasParams(n) }) {
		p.returning = c.returning
	}
	slot.Store(p)
	return nil
}

// rebind takes over prepared assignments, and compiles those again that compute with parameters.
func (c *change) rebind(prepared []assignment) error {
	c.sets = slices.Clone(prepared)
	for i := range c.sets {
		a := &c.sets[i]
		if a.perExecution {
			if err := c.prepareAssignment(a); err != nil {
				return err
			}
		}
		c.engine = c.engine || a.kind == cellExpr
	}
	return nil
}

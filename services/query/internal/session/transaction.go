package session

// BEGIN, COMMIT, ROLLBACK, savepoints and SET TRANSACTION. This file keeps their effect on the session. Their effect on
// rows is in package statement, which the gateway reaches through the transaction's stream.

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// firstScope is the scope of a transaction before its first savepoint.
const firstScope = 1

func transactionStatement(n *pg.TransactionStmt) (*statement, error) {
	if n.GetChain() {
		return nil, dberr.New(dberr.Unsupported, "AND CHAIN is not supported: send BEGIN")
	}
	name := n.GetSavepointName()
	switch n.GetKind() {
	case pg.TransactionStmtKind_TRANS_STMT_BEGIN:
		return beginStatement("BEGIN", modesOf(n.GetOptions())), nil
	case pg.TransactionStmtKind_TRANS_STMT_START:
		return beginStatement("START TRANSACTION", modesOf(n.GetOptions())), nil
	case pg.TransactionStmtKind_TRANS_STMT_COMMIT:
		return endStatement("COMMIT"), nil
	case pg.TransactionStmtKind_TRANS_STMT_ROLLBACK:
		return endStatement("ROLLBACK"), nil
	case pg.TransactionStmtKind_TRANS_STMT_SAVEPOINT:
		return &statement{command: "SAVEPOINT", run: func(s *step) error { return s.savepoint(sqlfront.SavepointSet, name) }}, nil
	case pg.TransactionStmtKind_TRANS_STMT_RELEASE:
		return &statement{command: "RELEASE", run: func(s *step) error { return s.savepoint(sqlfront.SavepointRelease, name) }}, nil
	case pg.TransactionStmtKind_TRANS_STMT_ROLLBACK_TO:
		return &statement{command: "ROLLBACK", endsFailure: true, run: func(s *step) error { return s.savepoint(sqlfront.SavepointBack, name) }}, nil
	}
	return nil, dberr.New(dberr.Unsupported, "two-phase commit is not supported: use COMMIT")
}

// mode is a transaction mode such as READ ONLY, as the setting that it stands for.
type mode struct{ name, value string }

func modesOf(options []*pg.Node) []mode {
	modes := make([]mode, len(options))
	for i, o := range options {
		modes[i] = mode{o.GetDefElem().GetDefname(), constantText(o.GetDefElem().GetArg().GetAConst())}
		if modes[i].name != isolation {
			modes[i].value = switchText(modes[i].value == "1")
		}
	}
	return modes
}

// open starts a transaction with the session's default modes.
func (s *step) open(implicit bool) {
	t := &queryv1.SessionTransaction{Implicit: implicit, Scope: firstScope}
	for _, name := range transactionSettings {
		value := s.show(name)
		t.Changes = append(t.Changes, &queryv1.SettingChange{Name: name, Value: &value, Local: true})
	}
	s.edit().Transaction = t
}

func (s *step) beginImplicit() error {
	if s.state.GetTransaction() != nil {
		return dberr.New(dberr.InvalidOperation, "there is already a transaction in progress")
	}
	s.open(true)
	s.resp.Action = &queryv1.StepResponse_Begin{Begin: true}
	return nil
}

func beginStatement(command string, modes []mode) *statement {
	// Inside one request, READ WRITE could not override a session that is read-only by default.
	return &statement{command: command, begins: !slices.Contains(modes, mode{readOnly, off}), run: func(s *step) error {
		switch t := s.state.GetTransaction(); {
		case t == nil:
			s.open(false)
			for _, m := range modes {
				s.record(m.name, &m.value, true)
			}
			s.resp.Action = &queryv1.StepResponse_Begin{Begin: true}
			return nil
		case t.GetImplicit(): // The statements before it become part of the transaction.
			s.edit().Transaction.Implicit = false
		default:
			s.warn("25001", "there is already a transaction in progress")
		}
		return s.setModes("", modes)
	}}
}

func endStatement(command string) *statement {
	return &statement{command: command, ends: true, endsFailure: true, run: func(s *step) error {
		t := s.state.GetTransaction()
		if t == nil || t.GetImplicit() {
			s.warn("25P01", "there is no transaction in progress")
		}
		if s.req.GetFailed() {
			s.resp.Tag = "ROLLBACK"
		}
		if t != nil {
			s.resp.Action = &queryv1.StepResponse_End{End: &queryv1.TransactionEnd{Commit: s.resp.GetTag() == "COMMIT"}}
		}
		return nil
	}}
}

// modesStatement is SET TRANSACTION, and SET SESSION CHARACTERISTICS, which sets the defaults of later transactions.
func modesStatement(n *pg.VariableSetStmt) (*statement, error) {
	prefix := ""
	switch n.GetName() {
	case "TRANSACTION":
	case "SESSION CHARACTERISTICS":
		prefix = defaultPrefix
	default:
		return nil, dberr.New(dberr.Unsupported, "SET %s is not supported", n.GetName())
	}
	modes := modesOf(n.GetArgs())
	return &statement{command: "SET", transactionScoped: prefix == "", run: func(s *step) error { return s.setModes(prefix, modes) }}, nil
}

func (s *step) setModes(prefix string, modes []mode) error {
	if prefix == "" && s.state.GetTransaction() == nil {
		modes = modes[:min(1, len(modes))] // One warning is enough.
	}
	for _, m := range modes {
		if err := s.set(prefix+m.name, m.value, false); err != nil {
			return err
		}
	}
	return nil
}

// setMode changes a setting of the open transaction.
func (s *step) setMode(name, value string) error {
	switch {
	case s.state.GetTransaction() == nil:
		s.warn("25P01", "SET TRANSACTION can only be used in transaction blocks")
	case name == readOnly && value == off && s.show(readOnly) == on:
		return dberr.New(dberr.InvalidOperation, "cannot set transaction read-write mode inside a read-only transaction").With(dberr.FieldState, "25001")
	default:
		s.record(name, &value, true)
	}
	return nil
}

// savepoint runs one of sqlfront's three savepoint actions.
func (s *step) savepoint(action, name string) error {
	if t := s.state.GetTransaction(); t == nil || t.GetImplicit() {
		return dberr.New(dberr.InvalidOperation, "%s can only be used in transaction blocks", action).With(dberr.FieldState, "25P01")
	}
	t := s.edit().GetTransaction()
	forward := &queryv1.SavepointAction{Sql: action + ` "` + strings.ReplaceAll(name, `"`, `""`) + `"`}
	s.resp.Action = &queryv1.StepResponse_Savepoint{Savepoint: forward}
	if action == sqlfront.SavepointSet {
		t.Scope++
		t.Savepoints = append(t.Savepoints, &queryv1.SessionSavepoint{Name: name, Changes: uint32(len(t.GetChanges())), Scope: t.GetScope()})
		return nil
	}
	for i, point := range slices.Backward(t.GetSavepoints()) { // A name may be used again, and means the newest.
		switch {
		case point.GetName() != name:
			continue
		case action == sqlfront.SavepointBack:
			t.Savepoints, t.Changes, forward.UndoScope = t.GetSavepoints()[:i+1], t.GetChanges()[:point.GetChanges()], point.GetScope()
		default: // As in PostgreSQL, READ ONLY ends with the savepoint in which it was set.
			t.Savepoints = t.GetSavepoints()[:i]
			t.Changes = dropChanges(t.GetChanges(), int(point.GetChanges()), func(c *queryv1.SettingChange) bool { return c.GetName() == readOnly })
			t.Changes = compact(t.GetChanges(), undoable(t))
		}
		return nil
	}
	return dberr.New(dberr.NotFound, "savepoint \"%s\" does not exist", name).With(dberr.FieldState, "3B001")
}

// compact removes the changes that a later one overrides, except among the first kept.
func compact(changes []*queryv1.SettingChange, kept int) []*queryv1.SettingChange {
	later, lasting := map[string]bool{}, map[string]bool{}
	overridden := map[*queryv1.SettingChange]bool{}
	for _, c := range slices.Backward(changes[kept:]) {
		overridden[c] = lasting[c.GetName()] || later[c.GetName()] && c.GetLocal()
		later[c.GetName()], lasting[c.GetName()] = true, lasting[c.GetName()] || !c.GetLocal()
	}
	return dropChanges(changes, kept, func(c *queryv1.SettingChange) bool { return overridden[c] })
}

package session

// PREPARE, EXECUTE, DEALLOCATE and the statements about cursors. Prepared statements and cursors share their names with
// the statements and portals of the wire protocol, so the gateway holds them, and these statements become actions.

import (
	"math"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

func prepareStatement(n *pg.PrepareStmt, query string) *statement {
	action := &queryv1.PrepareAction{Name: n.GetName(), Sql: query}
	for _, t := range n.GetArgtypes() {
		action.ParamOids = append(action.ParamOids, typeOID(t.GetTypeName()))
	}
	return &statement{command: "PREPARE", run: func(s *step) error {
		s.resp.Action = &queryv1.StepResponse_Prepare{Prepare: action}
		return nil
	}}
}

func executeStatement(n *pg.ExecuteStmt, tree *sqlfront.SessionTree) (*statement, error) {
	if tree.Params > 0 {
		return nil, dberr.New(dberr.InvalidSQL, "there is no parameter $%d: the arguments of EXECUTE cannot be parameters", tree.Params)
	}
	return &statement{command: "EXECUTE", execute: &queryv1.ExecutePrepared{Name: n.GetName(), ArgumentsSql: tree.Query}}, nil
}

// deallocateStatement drops a prepared statement, or all of them if name is empty.
func deallocateStatement(name string) *statement {
	return &statement{command: commandFor("DEALLOCATE", name), run: func(s *step) error {
		s.resp.Action = &queryv1.StepResponse_Deallocate{Deallocate: &queryv1.NamedAction{Name: name}}
		return nil
	}}
}

// closeStatement closes a cursor, or all of them if name is empty.
func closeStatement(name string) *statement {
	return &statement{command: commandFor("CLOSE CURSOR", name), run: func(s *step) error {
		s.resp.Action = &queryv1.StepResponse_Close{Close: &queryv1.NamedAction{Name: name}}
		return nil
	}}
}

func commandFor(command, name string) string {
	if name == "" {
		return command + " ALL"
	}
	return command
}

// Bits of DeclareCursorStmt.Options, from PostgreSQL's parsenodes.h.
const (
	cursorBinary = 0x01
	cursorScroll = 0x02
	cursorHold   = 0x20
)

func declareStatement(n *pg.DeclareCursorStmt, tree *sqlfront.SessionTree) (*statement, error) {
	if n.GetOptions()&(cursorBinary|cursorScroll) != 0 {
		return nil, dberr.New(dberr.Unsupported, "cursors are forward-only and return text: SCROLL and BINARY are not supported")
	}
	name, query, hold := n.GetPortalname(), tree.Query, n.GetOptions()&cursorHold != 0
	out := &statement{command: "DECLARE CURSOR", params: tree.Params, transactionScoped: !hold, run: func(s *step) error {
		t := s.state.GetTransaction()
		if t == nil && !hold {
			return dberr.New(dberr.InvalidOperation, "DECLARE CURSOR can only be used in transaction blocks, unless the cursor is WITH HOLD").
				With(dberr.FieldState, "25P01")
		}
		s.resp.Action = &queryv1.StepResponse_Declare{Declare: &queryv1.DeclareAction{Name: name, Sql: query, Hold: hold, Scope: t.GetScope()}}
		return nil
	}}
	if tree.Params > 0 {
		out.query = query
	}
	return out, nil
}

func fetchStatement(n *pg.FetchStmt) (*statement, error) {
	if n.GetDirection() != pg.FetchDirection_FETCH_FORWARD || n.GetHowMany() < 0 {
		return nil, dberr.New(dberr.InvalidOperation, "cursor can only scan forward: FETCH, FETCH n and FETCH ALL are supported").With(dberr.FieldState, "55000")
	}
	action := &queryv1.FetchAction{Name: n.GetPortalname(), Skip: n.GetIsmove()}
	if rows := uint64(n.GetHowMany()); rows != math.MaxInt64 { // The parser's value for ALL.
		action.Rows = &rows
	}
	out := &statement{command: "MOVE", run: func(s *step) error {
		s.resp.Action = &queryv1.StepResponse_Fetch{Fetch: action}
		return nil
	}}
	if !n.GetIsmove() {
		out.command, out.cursor = "FETCH", n.GetPortalname()
	}
	return out, nil
}

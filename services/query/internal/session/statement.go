package session

// A text arrives that may be a session statement. Its parse tree decides which one it is, and the file of that kind
// turns it into a statement.

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

// statement is a parsed session statement. It is cached and shared, so nothing changes it.
type statement struct {
	// command is its usual tag.
	command string
	// run is nil for EXECUTE, which stands for another statement.
	run func(*step) error

	params    int
	paramOIDs map[uint32]uint32
	// query is an ordinary statement with the same parameters. If returnsQuery is set, it also has the same columns.
	query        string
	returnsQuery bool
	// Otherwise the columns are its own, those of a cursor, or those of a prepared statement.
	columns []*queryv1.SessionColumn
	cursor  string
	execute *queryv1.ExecutePrepared

	// transactionScoped: its effect ends with the transaction.
	transactionScoped bool
	// endsFailure: it is allowed in a failed transaction.
	endsFailure bool
	// begins and ends mark the BEGIN, COMMIT and ROLLBACK that package statement can run inside one request.
	begins, ends bool
}

// firstWords begin the session statements. Only statements that begin so are parsed here.
var firstWords = map[string]bool{"set": true, "reset": true, "show": true, "discard": true,
	"begin": true, "start": true, "commit": true, "end": true, "rollback": true, "abort": true, "savepoint": true, "release": true,
	"prepare": true, "execute": true, "deallocate": true, "declare": true, "fetch": true, "move": true, "close": true,
	"listen": true, "notify": true, "unlisten": true}

// candidate reports whether a statement may be a session statement.
func candidate(p *sqlfront.Part) bool {
	if p.First == "select" || p.First == "with" || p.First == "(" {
		return slices.ContainsFunc(p.Calls, changesSession)
	}
	return firstWords[p.First]
}

// parse returns nil for an ordinary statement.
func (s *Service) parse(sql string) (*statement, error) {
	if known, ok := s.statements.Get(sql); ok {
		return known, nil
	}
	parsed, err := s.parseStrictly(sql)
	if err != nil && !dberr.Is(err, dberr.LimitExceeded) {
		if released, _ := s.parseStrictly(respell(sql)); released != nil { // Otherwise the first error stands.
			parsed, err = released, nil
		}
	}
	if parsed != nil && len(sql) <= cachedBytesMax {
		s.statements.Add(sql, parsed)
	}
	return parsed, err
}

func (s *Service) parseStrictly(sql string) (*statement, error) {
	tree, err := sqlfront.ParseSession(sql, s.cfg.Limits)
	if tree == nil || err != nil {
		return nil, err
	}
	return classify(tree)
}

func classify(tree *sqlfront.SessionTree) (*statement, error) {
	switch n := tree.Stmt.GetNode().(type) {
	case *pg.Node_VariableSetStmt:
		return setStatement(n.VariableSetStmt)
	case *pg.Node_VariableShowStmt:
		return showStatement(n.VariableShowStmt.GetName()), nil
	case *pg.Node_DiscardStmt:
		return discardStatement(n.DiscardStmt.GetTarget()), nil
	case *pg.Node_TransactionStmt:
		return transactionStatement(n.TransactionStmt)
	case *pg.Node_PrepareStmt:
		return prepareStatement(n.PrepareStmt, tree.Query), nil
	case *pg.Node_ExecuteStmt:
		return executeStatement(n.ExecuteStmt, tree)
	case *pg.Node_DeallocateStmt:
		return deallocateStatement(n.DeallocateStmt.GetName()), nil
	case *pg.Node_DeclareCursorStmt:
		return declareStatement(n.DeclareCursorStmt, tree)
	case *pg.Node_FetchStmt:
		return fetchStatement(n.FetchStmt)
	case *pg.Node_ClosePortalStmt:
		return closeStatement(n.ClosePortalStmt.GetPortalname()), nil
	case *pg.Node_SelectStmt:
		return selectStatement(tree)
	case *pg.Node_UnlistenStmt: // Pools send it when they reset a connection.
		return &statement{command: "UNLISTEN", run: nothing}, nil
	case *pg.Node_ListenStmt, *pg.Node_NotifyStmt:
		return nil, dberr.New(dberr.Unsupported, "LISTEN and NOTIFY are not supported: a live query reports every change to the rows it selects; "+
			"subscribe by WebSocket, gRPC or Arrow Flight SQL")
	case *pg.Node_ConstraintsSetStmt:
		return nil, dberr.New(dberr.Unsupported, "SET CONSTRAINTS is not supported, because no constraint is deferrable")
	}
	return nil, nil
}

func nothing(*step) error { return nil }

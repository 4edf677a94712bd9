package rowexec

import (
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/tree"
)

// Source provides the rows of tables: from a snapshot on a storage node, and over Flight on a query node.
type Source interface {
	// Cursor returns the cursor of a TableScan or an External operator. It is called once for each such operator when
	// an Execution is made, and must not read anything yet.
	Cursor(n *tree.Node) (Cursor, error)
}

// Cursor reads the rows of one operator. An execution may restart it many times, as the inner side of a join does, and
// later executions use it again after Close.
type Cursor interface {
	// Seek starts or restarts reading. The request is valid until the next Seek or Close. Loops that pass over rows
	// must call env.Step.
	Seek(env *builtin.Env, r *Request) error
	// Next writes the next row to the operator's slots in frame; false at the end. The values are valid until the next
	// call of this cursor.
	Next(frame []datum.Datum) (bool, error)
	// Close ends an execution's use of the cursor, whether it was started or not.
	Close() error
}

// Request holds the values for one pass over a tree.Scan.
type Request struct {
	// Terms has the value of each of Scan.Terms. None is NULL, and the lists of In hold at least one value and no NULL.
	// They may be unordered and hold duplicates.
	Terms []datum.Datum
	// AnyOf has the values of Scan.AnyOf in the same way. An alternative that no row can satisfy is nil.
	AnyOf [][]datum.Datum
	// Rows is the number of rows that are likely to be read; zero if unknown. See Scan.Exact.
	Rows int64
}

// Package plan has what the packages that run statements share: the circumstances of one execution (Env), the schema of
// a result in the clients' formats (Shown), and the translation of a scan's terms into a filter.
package plan

import (
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/transaction"
)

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
	// NativeArrays returns computed arrays as arrays and not as JSON text, which has no form for some elements.
	NativeArrays bool
	// Streamed says that the result is expected to be too large for one message.
	Streamed bool
	// Declared: a star stands for the declared columns, without the system columns.
	Declared bool
	// Settings are those of the client's connection, for functions that ask for them.
	Settings map[string]string
	// Lease is that of the row which an UPDATE writes; nil: it has none.
	Lease *queryv1.RowLease
}

// Staged reports whether rows that are not in storage yet are among those to read: the scan of a table then has no
// order, and no limit.
func (e *Env) Staged() bool { return e.Transaction != nil && e.Transaction.Writes() }

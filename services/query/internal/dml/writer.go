// Package dml turns INSERT, UPDATE, DELETE and batches of rows into writes of the storage role.
//
// A statement is bound once (prepared.go). An UPDATE, DELETE or upsert of one partition is one call to its leader
// (leader.go). Other statements compute their rows here, with the same package rowwrite, and send one WriteRequest for
// each partition, which is one Raft entry: all or nothing. Rows that were read are named with their _seq. If one has
// changed in between, the storage role answers Conflict and package attempt runs the statement again.
//
// It is one package because all these statements share their plans, the retries of their requests and RETURNING.
package dml

import (
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/catalog/catalogview"
	"github.com/kalamdb/kalamdb-go/internal/keyqueue"
	"github.com/kalamdb/kalamdb-go/internal/longwork"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
	"github.com/kalamdb/kalamdb-go/services/query/internal/exec"
	"github.com/kalamdb/kalamdb-go/services/query/internal/storageclient"
)

// Writer executes INSERT, UPDATE and DELETE.
type Writer struct {
	Catalog *catalogview.View
	Storage *storageclient.Client
	// Runner is the reading side: INSERT … SELECT, and the rows that UPDATE and DELETE change.
	Runner *exec.Runner
	// NextID makes the values of SNOWFLAKE_ID().
	NextID func() int64
	Now    func() time.Time
	// Long has the turns of statements that write many rows; nil means that none wait.
	Long *longwork.Queue

	// queues are where statements of this node wait for those that change the same rows: see queue.go.
	queues keyqueue.Queues
}

// Result is what a statement did.
type Result struct {
	// Verb begins the message: Inserted, Updated, Deleted.
	Verb       string
	Rows       uint64
	Durability storagev1.Durability
	Position   uint64
	// Returning holds the rows of RETURNING; nil without the clause.
	Returning *Returned
	// Writes is how many writes of a transaction the statement is.
	Writes int
	// Committed is set for a statement of a transaction: it makes what the statement did of the commit's answer.
	Committed func(*storagev1.WriteResponse) (*Result, error)
}

// Message is a result's text (spec 1.9).
func Message(verb string, rows uint64) string {
	return verb + " " + strconv.FormatUint(rows, 10) + " row(s)"
}

// table finds the table a statement writes.
func table(state *catalogview.State, namespace string, name ast.Name) (*catalog.Table, error) {
	if name.Namespace != "" {
		namespace = name.Namespace
	}
	t, ok := state.Table(namespace, name.Name)
	if !ok {
		return nil, state.NoTable(namespace, name.Name)
	}
	return t, nil
}

func durabilityOf(t *catalog.Table) storagev1.Durability {
	if t.Kind == catalog.StreamTable {
		return storagev1.Durability_DURABILITY_MEMORY
	}
	return storagev1.Durability_DURABILITY_QUORUM
}

package tree

import (
	"bytes"
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Version is the version of the encoding of plans. It changes when the meaning of an existing field changes. New
// fields, operators, types and functions need no new version, because Decode and the executor refuse unknown ones.
const Version = 1

// Plan is a query that is ready to run. It holds no parameter values and no identity, so it can be cached and shared.
type Plan struct {
	Version int   `json:"version"`
	Root    *Node `json:"root"`
	// Output is evaluated for each row of Root.
	Output []*Expr `json:"output"`
	// Slots is the size of the frame, and Params the number of parameters.
	Slots  int `json:"slots"`
	Params int `json:"params"`
	// Tables has one entry for each table reference in the query.
	Tables []Table `json:"tables,omitempty"`
	// Write is nil for a query.
	Write *Write `json:"write,omitempty"`
}

// Table identifies the version of a stored table that a plan was bound to. Both fields are zero for a system table.
type Table struct {
	ID            uint32 `json:"id"`
	SchemaVersion uint32 `json:"schema_version"`
}

// Encode returns the form in which a plan is sent to a storage node.
func (p *Plan) Encode() ([]byte, error) {
	encoded, err := json.Marshal(p)
	if err != nil {
		return nil, dberr.New(dberr.Internal, "encode a plan: %w", err)
	}
	return encoded, nil
}

// Decode reads a plan of a query node. It fails with Unsupported for a plan that needs a newer version.
func Decode(encoded []byte) (*Plan, error) {
	decoder := json.NewDecoder(bytes.NewReader(encoded))
	decoder.DisallowUnknownFields()
	p := new(Plan)
	if err := decoder.Decode(p); err != nil {
		return nil, dberr.New(dberr.Unsupported, "this node cannot run the plan: %w", err)
	}
	if p.Version != Version {
		return nil, dberr.New(dberr.Unsupported, "this node runs plans of version %d, not %d", Version, p.Version)
	}
	return p, nil
}

// WalkExprs calls visit for all parts of all expressions of the plan.
func (p *Plan) WalkExprs(visit func(*Expr)) {
	p.Root.WalkExprs(visit)
	for _, e := range p.Output {
		e.Walk(visit)
	}
}

// Walk calls visit for every operator of the plan.
func (p *Plan) Walk(visit func(*Node)) {
	p.Root.Walk(visit)
	holder := &Node{Exprs: p.Output}
	holder.Walk(func(n *Node) {
		if n != holder {
			visit(n)
		}
	})
}

package ast

import (
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// Writing out lists and row comparisons repeats their operands, so nested ones multiply. It happens before a statement
// has a timeout or a memory budget. The limits here keep the copies proportional to the text of the request.

const (
	// copiedNodesMax bounds the nodes that one statement may gain.
	copiedNodesMax = 500_000
	// A statement may gain copiedNodesPerByte for each byte of its text, and a share of copiedNodesPerRequest.
	copiedNodesPerByte    = 4
	copiedNodesPerRequest = 50_000
)

// Size estimates the memory of the tree in nodes, counting one for each byte of its text.
func (t *Tree) Size() int { return len(t.parsed) + t.copied }

// RequestBytes is the length of the whole request, which may have several statements.
func (t *Tree) RequestBytes() int { return len(t.request) }

// copyLimit is the number of nodes that the statement may gain from its own text.
func (t *Tree) copyLimit() int {
	share := copiedNodesPerRequest * len(t.parsed) / max(len(t.request), len(t.parsed), 1)
	return min(copiedNodesPerByte*len(t.parsed)+share, copiedNodesMax)
}

// reserveCopies counts some copies of an expression, and reports whether the statement stays within limit.
func (t *Tree) reserveCopies(n *Node, copies, limit int) bool {
	if copies > 0 {
		Walk(n, func(proto.Message) bool {
			t.copied += copies
			return t.copied <= limit
		})
	}
	return t.copied <= limit
}

func (t *Tree) tooManyCopies(location int32) error {
	return t.ErrorAt(dberr.LimitExceeded, location, "the statement is too complex: it has too many nested or long comparisons of rows or with arrays")
}

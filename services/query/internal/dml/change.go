package dml

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/partition"
	"github.com/kalamdb/kalamdb-go/internal/rowwrite"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
)

// change executes an UPDATE or DELETE: at the leader if it is about one partition, and otherwise here.
func (r *running) change(ctx context.Context) (*Result, error) {
	scope, err := r.scope(ctx)
	if err != nil {
		return nil, err
	}
	if len(scope) == 1 && r.atLeader() {
		b := rowwrite.NewBatch(r.config)
		if result, err := r.askLeader(ctx, b, b.Partition(scope[0])); result != nil || err != nil {
			return result, err
		}
	}
	leave, err := r.writer.queue(ctx, r.env, r.contended(ctx))
	if err != nil {
		return nil, err
	}
	defer leave()
	b := rowwrite.NewBatch(r.config)
	if r.declined { // an earlier attempt may have written this partition
		addScope(b, scope)
	}
	if r.env.Transaction != nil && r.operation != storagev1.Operation_OPERATION_DELETE {
		if err := b.CheckRows(); err != nil {
			return nil, err
		}
	}
	if err := r.compute(ctx, b, r.byKey, func(s *rowwrite.Statement) error { return s.Change(b) }); err != nil {
		return nil, err
	}
	return r.send(ctx, b, scope)
}

var onlyPartition = []uint32{0}

// scope lists the partitions that an UPDATE or DELETE can write; nil for all of a partitioned table.
func (r *running) scope(ctx context.Context) ([]uint32, error) {
	if !r.table.Partitioned() {
		return onlyPartition, nil
	}
	chosen, all, err := partition.Matching(r.table, r.rows.Filter(ctx, r.rowsEnv, r.Target))
	if !all && chosen == nil {
		chosen = []uint32{}
	}
	return chosen, err
}

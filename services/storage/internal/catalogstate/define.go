package catalogstate

import (
	"context"
	"errors"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// The definitions of a client's transaction are one command, which makes all or none (ADR 0017). While the transaction is open, Preview tells its query
// node what the command would change.

// definitionsMax bounds the commands of a Define, which are executed again for each one that a transaction adds.
const definitionsMax = 1000

// undone says that a command has changed something before it was refused: all entries of the batch are applied again, and that command changes nothing.
type undone struct {
	index   uint64
	refusal *refused
}

func (u *undone) Error() string { return u.refusal.Error() }

// define makes the definitions of a transaction.
func (t *transaction) define(c *catalogv1.Define) (*catalogv1.ApplyResponse, error) {
	if r := t.refused[t.index]; r != nil {
		return nil, r
	}
	if first := c.GetFirstTableId(); first != 0 && first != t.nextTable() {
		return nil, refuse(dberr.Conflict, "another table was created meanwhile: nothing was done, begin the transaction again")
	}
	t.made = map[uint32]bool{}
	defer func() { t.made = nil }()
	all := &catalogv1.ApplyResponse{}
	for i, one := range c.GetCommands() {
		resp, err := t.definition(one)
		var r *refused
		if errors.As(err, &r) && i > 0 {
			return nil, &undone{t.index, r}
		}
		if err != nil {
			return nil, err
		}
		all.Changed, all.Table = all.GetChanged() || resp.GetChanged(), resp.GetTable()
	}
	return all, nil
}

// nextTable is the id of the next table that is made.
func (t *transaction) nextTable() uint32 {
	return uint32(number(t.bucket(bucketMeta), keyNextTable)) + 1
}

// definition applies one of several commands.
func (t *transaction) definition(c *catalogv1.Command) (*catalogv1.ApplyResponse, error) {
	switch c.GetCommand().(type) {
	case *catalogv1.Command_CreateNamespace, *catalogv1.Command_AlterNamespace, *catalogv1.Command_DropNamespace, *catalogv1.Command_DropTable, *catalogv1.Command_AlterTable,
		*catalogv1.Command_CreateTopic, *catalogv1.Command_AlterTopic, *catalogv1.Command_DropTopic,
		*catalogv1.Command_CreateView, *catalogv1.Command_AlterView, *catalogv1.Command_DropView,
		*catalogv1.Command_CreateType, *catalogv1.Command_AlterType, *catalogv1.Command_DropType:
		return t.command(c)
	case *catalogv1.Command_CreateTable:
		resp, err := t.command(c)
		if resp.GetChanged() {
			t.made[resp.GetTable().GetId()] = true
		}
		return resp, err
	}
	return nil, refuse(dberr.InvalidArgument, "a transaction supports DDL for namespaces, tables, views, types, indexes, policies and topics only")
}

// errPreviewed ends a transaction of the file that is not to be kept.
var errPreviewed = errors.New("previewed")

// preview executes a command and leaves everything as it was.
func (s *State) preview(c *catalogv1.Define, now int64) (*catalogv1.PreviewResponse, error) {
	s.committing.RLock()
	defer s.committing.RUnlock()
	out := &catalogv1.PreviewResponse{}
	err := s.file.Update(func(tx *bbolt.Tx) error {
		t := &transaction{tx: tx, model: s.model.Load(), now: now, index: s.applied.Load() + 1}
		out.FirstTableId = t.nextTable()
		var err error
		if out.Last, err = t.define(proto.CloneOf(c)); err != nil { // commands keep what they are given
			return err
		}
		out.Events = t.events
		return errPreviewed
	})
	var torn *undone
	var r *refused
	switch {
	case errors.Is(err, errPreviewed):
		return out, nil
	case errors.As(err, &torn):
		return nil, torn.refusal.err
	case errors.As(err, &r):
		return nil, r.err
	}
	return nil, err
}

// Preview says what the definitions of an open transaction would change.
func (s *Service) Preview(ctx context.Context, req *catalogv1.PreviewRequest) (*catalogv1.PreviewResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	if done, err := s.state.Answered(req.GetRequestId()); done || err != nil {
		return &catalogv1.PreviewResponse{Done: done}, err
	}
	if err := s.state.admit(&catalogv1.Command{Command: &catalogv1.Command_Define{Define: req.GetDefine()}}); err != nil {
		return nil, err
	}
	return s.state.preview(req.GetDefine(), s.now().UnixMicro())
}

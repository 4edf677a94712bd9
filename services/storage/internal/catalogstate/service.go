package catalogstate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

const (
	// usersPageMax and usersPageDefault bound ListUsers.
	usersPageMax     = 1000
	usersPageDefault = 100
	// jobsPageMax and jobsPageDefault bound ListJobs: a job may have nine texts of JobTextMax.
	jobsPageMax     = 200
	jobsPageDefault = 100
	// erasuresPageMax bounds ListErasures: a receipt has about 20 KB.
	erasuresPageMax = 50
)

// Group is what the service needs of the catalog's Raft group.
type Group interface {
	Term() uint64
	Propose(command []byte) raft.ApplyFuture
	ReadBarrier(ctx context.Context) error
	NotLeader() error
}

// Service serves catalog.v1.CatalogService. It implements the generated interface.
type Service struct {
	catalogv1.UnimplementedCatalogServiceServer
	state  *State
	group  Group
	now    func() time.Time
	failed <-chan struct{}
	// Storages prepares commands about storages on the leader; nil means that there are none. Set it before anything is served.
	Storages StorageAdmin
	// Audit bounds the audit logs. Set it before anything is served.
	Audit AuditLimits
}

// StorageAdmin knows the storages themselves.
type StorageAdmin interface {
	// Prepare returns a command as it is to be logged: what is about storages is tried, and its credentials are sealed.
	Prepare(ctx context.Context, cmd *catalogv1.Command) (*catalogv1.Command, error)
	Check(ctx context.Context, req *catalogv1.CheckStorageRequest) (*catalogv1.CheckStorageResponse, error)
}

// CheckStorage tries a storage.
func (s *Service) CheckStorage(ctx context.Context, req *catalogv1.CheckStorageRequest) (*catalogv1.CheckStorageResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	if s.Storages == nil {
		return nil, dberr.New(dberr.Unsupported, "this node has no storages")
	}
	return s.Storages.Check(ctx, req)
}

// NewService makes the service. failed is closed when this node must not go on.
func NewService(state *State, group Group, now func() time.Time, failed <-chan struct{}) *Service {
	return &Service{state: state, group: group, now: now, failed: failed}
}

// Apply commits one command.
func (s *Service) Apply(ctx context.Context, req *catalogv1.ApplyRequest) (*catalogv1.ApplyResponse, error) {
	if s.group.Term() == 0 {
		return nil, s.group.NotLeader()
	}
	cmd := req.GetCommand()
	if cmd.GetTimeUs() == 0 { // messages are shared with the caller: never change them
		cmd = proto.CloneOf(cmd)
		if cmd == nil {
			return nil, dberr.New(dberr.InvalidArgument, "a request without a command")
		}
		cmd.TimeUs = s.now().UnixMicro()
	}
	if cmd.GetCommand() == nil {
		return nil, dberr.New(dberr.InvalidArgument, "a command of no known kind")
	}
	if err := s.state.checkNameDetached(req); err != nil {
		return nil, err
	}
	if s.Storages != nil {
		var err error
		if cmd, err = s.Storages.Prepare(ctx, cmd); err != nil {
			return nil, err
		}
	}
	cmd, err := s.audited(cmd)
	if err != nil {
		return nil, err
	}
	r, _, err := s.propose(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return r.Response, r.Err
}

// Verify appends an entry at which every replica computes its Sum, and returns its index.
func (s *Service) Verify(ctx context.Context) (index uint64, err error) {
	if s.group.Term() == 0 {
		return 0, s.group.NotLeader()
	}
	r, index, err := s.propose(ctx, &catalogv1.Command{TimeUs: s.now().UnixMicro(),
		Command: &catalogv1.Command_Verify{Verify: &catalogv1.VerifyCatalog{}}})
	if err != nil {
		return 0, err
	}
	return index, r.Err
}

// propose appends a command and waits. A caller that leaves early does not know the outcome.
func (s *Service) propose(ctx context.Context, cmd *catalogv1.Command) (*Result, uint64, error) {
	cmd = s.state.sparing(cmd)
	if err := s.state.admit(cmd); err != nil {
		return nil, 0, err
	}
	raw, err := encode(cmd)
	if err != nil {
		return nil, 0, err
	}
	future := s.group.Propose(raw)
	done := make(chan error, 1)
	go func() { done <- future.Error() }() // ends with the entry; Raft bounds how many there are
	select {
	case err := <-done:
		if err != nil {
			return nil, 0, s.failure(err)
		}
	case <-ctx.Done():
		return nil, 0, dberr.New(dberr.CodeOf(dberr.FromStatus(ctx.Err())), "the command was sent, but whether it was applied is unknown: %w", ctx.Err())
	case <-s.failed:
		return nil, 0, dberr.New(dberr.Unavailable, "this node's disk failed; see its log")
	}
	r, ok := future.Response().(*Result)
	if !ok {
		return nil, 0, dberr.New(dberr.Internal, "the catalog answered a command with %T", future.Response())
	}
	return r, future.Index(), nil
}

func (s *Service) failure(err error) error {
	if errors.Is(err, raft.ErrNotLeader) {
		return s.group.NotLeader()
	}
	return dberr.New(dberr.Unavailable, "the catalog lost its leader: whether the command was done is unknown: %w", err)
}

// Watch streams the catalog as this replica knows it, leader or not: a watcher ignores what is older than
// what it has.
func (s *Service) Watch(req *catalogv1.WatchRequest, stream grpc.ServerStreamingServer[catalogv1.WatchResponse]) error {
	if id, _ := s.state.Cluster(); id == "" {
		return dberr.New(dberr.Unavailable, "this node has no catalog yet")
	}
	var ticks <-chan time.Time // of an older watcher: never
	if req.GetAlive() {
		t := time.NewTicker(aliveEvery)
		defer t.Stop()
		ticks = t.C
	}
	return s.state.Watch(stream.Context(), stream.Send, ticks)
}

// GetUser reads one user, as of now: a dropped or demoted account is seen as such at once.
func (s *Service) GetUser(ctx context.Context, req *catalogv1.GetUserRequest) (*catalogv1.GetUserResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	var u *catalogv1.User
	var err error
	if len(req.GetAuthData()) > 0 {
		u, err = s.state.UserByLogin(req.GetAuthData())
	} else {
		u, err = s.state.User(req.GetUserId())
	}
	if err != nil {
		return nil, err
	}
	resp := &catalogv1.GetUserResponse{User: u, Version: s.state.Version(), ByAuthData: len(req.GetAuthData()) > 0}
	if u == nil && req.GetUserId() != "" {
		resp.Erased, err = s.state.Erased(req.GetUserId())
	}
	return resp, err
}

// ListUsers pages through users by id.
func (s *Service) ListUsers(ctx context.Context, req *catalogv1.ListUsersRequest) (*catalogv1.ListUsersResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	limit := int(req.GetLimit())
	if limit == 0 {
		limit = usersPageDefault
	}
	users, more, err := s.state.Users(req.GetAfterUserId(), min(limit, usersPageMax))
	if err != nil {
		return nil, err
	}
	return &catalogv1.ListUsersResponse{Users: users, HasMore: more}, nil
}

// ListJobs pages through jobs by id, as of now: a job that was just made is in it.
func (s *Service) ListJobs(ctx context.Context, req *catalogv1.ListJobsRequest) (*catalogv1.ListJobsResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	limit := int(req.GetLimit())
	if limit == 0 {
		limit = jobsPageDefault
	}
	jobs, more, err := s.state.Jobs(req.GetAfterJobId(), min(limit, jobsPageMax))
	if err != nil {
		return nil, err
	}
	return &catalogv1.ListJobsResponse{Jobs: jobs, HasMore: more}, nil
}

// ListErasures pages through receipts by id, as of now.
func (s *Service) ListErasures(ctx context.Context, req *catalogv1.ListErasuresRequest) (*catalogv1.ListErasuresResponse, error) {
	if err := s.group.ReadBarrier(ctx); err != nil {
		return nil, err
	}
	if req.GetJobId() != "" {
		e, err := s.state.Erasure(req.GetJobId())
		if err != nil || e == nil {
			return &catalogv1.ListErasuresResponse{}, err
		}
		return &catalogv1.ListErasuresResponse{Erasures: []*catalogv1.Erasure{e}}, nil
	}
	limit := int(req.GetLimit())
	if limit == 0 {
		limit = erasuresPageMax
	}
	list, more, err := s.state.Erasures(req.GetAfterJobId(), min(limit, erasuresPageMax))
	if err != nil {
		return nil, err
	}
	return &catalogv1.ListErasuresResponse{Erasures: list, HasMore: more}, nil
}

// The leader looks at a command before it logs it. What is refused here is no rule of the catalog's: replicas of another version, which
// apply the same entry, have to decide as this one does.

const (
	// commandBytesMax bounds one command: the largest restores accounts or versions of a table.
	commandBytesMax = 1 << 20
	// tableBytesMax bounds the definition of a table as it is stored: columnsMax columns with the longest names fit, and short defaults.
	tableBytesMax = 256 << 10
	// definitionsBytesMax bounds those of all tables together: every node has them in memory, and gets them in one message, of which rpcnet
	// takes twice as much.
	definitionsBytesMax = 64 << 20
	// ownedBytesMax bounds those of the tables of one account of the role user, who must not use up what there is for all: some 10,000 tables.
	ownedBytesMax = 4 << 20
)

// admit refuses a command that some node could not follow.
func (s *State) admit(c *catalogv1.Command) error {
	m := s.model.Load()
	if err := catalog.CheckFormat(c, maps.Values(m.nodes)); err != nil {
		return err
	}
	if err := s.countsRefreshTokens(c); err != nil {
		return err
	}
	switch k := c.GetCommand().(type) {
	case *catalogv1.Command_CreateTopic, *catalogv1.Command_AlterTopic, *catalogv1.Command_RestoreTopic:
		return m.hasRoomForTopics(c)
	case *catalogv1.Command_CreateView:
		return m.hasRoomForViews(c)
	case *catalogv1.Command_CreateType, *catalogv1.Command_AlterType:
		return s.hasRoomForType(m, c)
	case *catalogv1.Command_Define:
		if n := len(k.Define.GetCommands()); n > definitionsMax {
			return dberr.New(dberr.LimitExceeded, "a transaction with %d DDL statements, the limit is %d (definitionsMax)", n, definitionsMax)
		}
		for _, one := range k.Define.GetCommands() {
			if err := s.admit(one); err != nil {
				return err
			}
		}
	case *catalogv1.Command_CreateTable:
		p := k.CreateTable.GetTable()
		if m.byName[catalog.FoldName(p.GetNamespace()+"."+p.GetName())] != nil {
			return nil // it makes none
		}
		return s.hasRoom(m, p.GetOwner(), 0, proto.Size(p))
	case *catalogv1.Command_AlterTable:
		e := m.byName[catalog.FoldName(k.AlterTable.GetNamespace()+"."+k.AlterTable.GetName())]
		if e == nil || !lengthens(k.AlterTable) && !slices.ContainsFunc(k.AlterTable.GetMore(), lengthens) {
			return nil // it makes none longer
		}
		return s.hasRoom(m, e.proto.GetOwner(), e.bytes, proto.Size(k.AlterTable))
	}
	return nil
}

// sparing leaves out of a command what it can do without, while no entry of the log has the format that this needs: the automatic index of a new table,
// and what SCRAM checks a password with. Former versions still read the catalog, and a plain CREATE TABLE or a login shall not end that.
func (s *State) sparing(c *catalogv1.Command) *catalogv1.Command {
	indexes := len(c.GetCreateTable().GetTable().GetIndexes()) > 0 && s.LogFormat() < catalog.FormatIndexes
	verifiers := catalog.HasVerifier(c) && s.LogFormat() < catalog.FormatVerifiers
	if !indexes && !verifiers {
		return c
	}
	c = proto.CloneOf(c) // the caller may send it again
	if indexes {
		catalog.WithoutOwnIndexes(c.GetCreateTable().GetTable())
	}
	if verifiers {
		catalog.WithoutVerifiers(c)
	}
	return c
}

// lengthens reports whether a change may make a definition longer.
func lengthens(c *catalogv1.AlterTable) bool {
	return c.GetAddColumn() != nil || c.GetSetDefault() != nil || c.GetCreateIndex() != nil || c.GetCreatePolicy() != nil || c.GetAlterPolicy() != nil
}

// hasRoom refuses a definition of an owner's that grows by too much.
func (s *State) hasRoom(m *model, owner string, has, grows int) error {
	if has+grows > tableBytesMax {
		return dberr.New(dberr.LimitExceeded, "the definition of the table would have %d bytes, the limit is %d (tableBytesMax): use shorter defaults",
			has+grows, tableBytesMax)
	}
	all, owned := grows, grows
	for _, e := range m.tables {
		all += e.bytes
		if e.proto.GetOwner() == owner {
			owned += e.bytes
		}
	}
	if all > definitionsBytesMax {
		return dberr.New(dberr.LimitExceeded, "the definitions of all tables would have %d bytes, the limit is %d (definitionsBytesMax): drop some", all, definitionsBytesMax)
	}
	if owned <= ownedBytesMax {
		return nil
	}
	u, err := s.User(owner)
	if err != nil || u.GetRole() != catalogv1.Role_ROLE_USER {
		return err
	}
	return dberr.New(dberr.LimitExceeded, "the definitions of the tables of '%s' would have %d bytes, the limit for a user is %d (ownedBytesMax): drop some",
		owner, owned, ownedBytesMax)
}

// encode returns a command as it is logged: as this node knows it. What a newer node has added to one, replicas of its version would obey and others
// would not, so it is refused; only what a node says of itself is logged without that.
func encode(c *catalogv1.Command) ([]byte, error) {
	raw, err := proto.Marshal(c)
	if err != nil {
		return nil, dberr.New(dberr.InvalidArgument, "encode the command: %w", err)
	}
	if len(raw) > commandBytesMax {
		return nil, dberr.New(dberr.LimitExceeded, "a catalog command of %d bytes, the limit is %d (commandBytesMax)", len(raw), commandBytesMax)
	}
	known := &catalogv1.Command{}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(raw, known); err != nil {
		return nil, dberr.New(dberr.InvalidArgument, "read the command: %w", err)
	}
	switch {
	case proto.Size(known) == len(raw):
		return raw, nil
	case c.GetRegisterNode() == nil:
		return nil, dberr.New(dberr.Unsupported, "the command uses a feature that this node's version does not support: upgrade all nodes first")
	}
	return proto.Marshal(known)
}

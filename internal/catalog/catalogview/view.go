// Package catalogview is a role's copy of the catalog. It follows CatalogService.Watch: tables and
// namespaces are held whole, users only while they are in use.
package catalogview

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/golang-lru/v2/expirable"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/audit"
	"github.com/kalamdb/kalamdb-go/internal/background"
	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/keepalive"
	"github.com/kalamdb/kalamdb-go/internal/pause"
	"github.com/kalamdb/kalamdb-go/internal/requestid"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

const (
	// usersMax bounds the users kept; an idle user costs nothing here after userTTL.
	usersMax = 10_000
	userTTL  = 5 * time.Minute
	// retryDelay is the pause before a broken watch is opened again.
	retryDelay = 100 * time.Millisecond
)

// Namespace is one namespace.
type Namespace struct {
	// Name is as it was written; the map of them has it folded.
	Name        string
	CreatedAtUS int64
	CreatedBy   string
	// Options is a JSON object, or empty.
	Options string
	// Database is set in a database of CREATE DATABASE and in its schemas. They have the PostgreSQL dialect.
	Database string
	// PublicDropped is set in a database between DROP SCHEMA public and CREATE SCHEMA public.
	PublicDropped bool
}

// AllowsUserDDL reports whether accounts of the role user may create and alter tables in the namespace.
func (n Namespace) AllowsUserDDL() bool {
	var options map[string]json.RawMessage
	_ = json.Unmarshal([]byte(n.Options), &options) // the catalog stores a JSON object or nothing
	return string(options[catalog.OptionUserDDL]) != "false"
}

// State is one version of the catalog. It is immutable.
type State struct {
	Version    uint64
	ClusterID  string
	Shards     shardmap.Map
	Namespaces map[string]Namespace
	Tables     map[uint32]*catalog.Table
	// Storages are all but local, without credentials.
	Storages map[string]*catalogv1.Storage
	Topics   map[uint32]*catalogv1.Topic
	Views    map[uint32]*catalogv1.View
	Types    map[uint32]Type
	Topology

	byName map[string]*catalog.Table // by namespace.name
	topics map[string]uint32         // the same of topics, to their ids
	views  map[string]*catalogv1.View
}

// Table finds a table by its names in any case.
func (s *State) Table(namespace, name string) (*catalog.Table, bool) {
	t, ok := s.byName[catalog.FoldName(namespace)+"."+catalog.FoldName(name)]
	return t, ok
}

// Topic finds a topic by its names in any case.
func (s *State) Topic(namespace, name string) (*catalogv1.Topic, bool) {
	t, ok := s.Topics[s.topics[catalog.FoldName(namespace)+"."+catalog.FoldName(name)]]
	return t, ok
}

// View finds a view by its names in any case.
func (s *State) View(namespace, name string) (*catalogv1.View, bool) {
	if len(s.views) == 0 {
		return nil, false
	}
	v, ok := s.views[catalog.FoldName(namespace)+"."+catalog.FoldName(name)]
	return v, ok
}

// Type is an enum type with its owner.
type Type struct {
	catalog.EnumType
	Owner string
}

// Type finds an enum type by its names in any case. Only binding and DDL ask for one, so there is no map of the names.
func (s *State) Type(namespace, name string) (Type, bool) {
	namespace, name = catalog.FoldName(namespace), catalog.FoldName(name)
	for _, t := range s.Types {
		if p := t.Proto(); p.GetName() == name && p.GetNamespace() == namespace {
			return t, true
		}
	}
	return Type{}, false
}

func (s *State) putType(p *catalogv1.EnumType) {
	s.Types[p.GetId()] = Type{EnumType: catalog.EnumFromProto(p), Owner: p.GetOwner()}
}

// NoTable is the error for a name that no table has.
func (s *State) NoTable(namespace, name string) *dberr.Error {
	if v, ok := s.View(namespace, name); ok {
		return dberr.New(dberr.InvalidOperation, "\"%s\" is not a table: it is a view", catalog.ViewName(v))
	}
	return dberr.New(dberr.TableNotFound, "relation \"%s.%s\" does not exist", namespace, name)
}

// Index finds an index by its names in any case, and its table. Only definitions ask for one, so there is no map of them.
func (s *State) Index(namespace, name string) (*catalog.Table, *catalog.Index, bool) {
	for _, t := range s.Tables {
		if t.Namespace != catalog.FoldName(namespace) {
			continue
		}
		if x, ok := t.IndexNamed(name); ok {
			return t, x, true
		}
	}
	return nil, nil, false
}

// SortedStorages are the storages by id.
func (s *State) SortedStorages() []*catalogv1.Storage {
	return slices.SortedFunc(maps.Values(s.Storages), func(a, b *catalogv1.Storage) int { return strings.Compare(a.GetStorageId(), b.GetStorageId()) })
}

// View is the copy. Make it with New, then Start.
type View struct {
	client catalogv1.CatalogServiceClient
	log    *slog.Logger
	state  atomic.Pointer[State]
	users  *expirable.LRU[string, *catalogv1.User]
	newest versions

	mu      sync.Mutex
	changed chan struct{} // closed and replaced at each change
	hooks   []func(Event)

	loop background.Loop

	// draft is set in the view of an open transaction.
	draft *draft

	// ticker is keepalive.Ticker, but in tests.
	ticker func() (ticks <-chan time.Time, stop func())
}

// Event tells a hook what changed; exactly one field is set.
type Event struct {
	UserChanged  string
	TableDropped uint32
	TableChanged *catalog.Table
	// Topology: nodes or placements changed.
	Topology bool
	// Reset: the catalog was read anew, so anything may have changed.
	Reset bool
}

// New makes a view over a connection to the storage role.
func New(conn grpc.ClientConnInterface, log *slog.Logger) *View {
	return &View{client: catalogv1.NewCatalogServiceClient(conn), log: log, changed: make(chan struct{}),
		users: expirable.NewLRU[string, *catalogv1.User](usersMax, nil, userTTL), newest: versions{now: time.Now, wait: catchUpWait},
		ticker: keepalive.Ticker}
}

// OnChange calls f for every later event, in order. Register before Start; f must not block.
func (v *View) OnChange(f func(Event)) { v.hooks = append(v.hooks, f) }

// Client is the catalog service itself, for commands.
func (v *View) Client() catalogv1.CatalogServiceClient { return v.client }

// Apply commits a command and returns when the view has what it changed. The request's id, from ctx, makes it happen once however often it is sent: a
// request applies at most one command of a kind. It is refused while some storage node does not read it. It takes along what the audit log is to say of it.
func (v *View) Apply(ctx context.Context, c *catalogv1.Command) (*catalogv1.ApplyResponse, error) {
	return v.send(ctx, &catalogv1.ApplyRequest{Command: c})
}

// Detach frees the name of an erased account from the rows and definitions that would give a new account privileges.
type Detach func(ctx context.Context, user string) error

// CreateUser is Apply for a CreateUser command. If the name belonged to an erased account, it calls detach first.
func (v *View) CreateUser(ctx context.Context, c *catalogv1.Command, detach Detach) (*catalogv1.ApplyResponse, error) {
	resp, err := v.Apply(ctx, c)
	if err == nil || dberr.FieldOf(err, catalog.FieldErasedName) == "" || detach == nil {
		return resp, err
	}
	if err := detach(ctx, c.GetCreateUser().GetUser().GetUserId()); err != nil {
		return nil, err
	}
	return v.send(ctx, &catalogv1.ApplyRequest{Command: proto.CloneOf(c), NameDetached: true})
}

func (v *View) send(ctx context.Context, req *catalogv1.ApplyRequest) (*catalogv1.ApplyResponse, error) {
	c := req.GetCommand()
	if err := catalog.CheckFormat(c, maps.Values(v.State().Topology.Nodes)); err != nil {
		return nil, err
	}
	if v.draft != nil {
		return v.applyDraft(ctx, c)
	}
	if len(c.GetRequestId()) == 0 {
		id := requestid.From(ctx).Derive(fmt.Appendf(nil, "%T", c.GetCommand()))
		c.RequestId = id[:]
	}
	records := audit.FromContext(ctx)
	if v.Reads(catalog.FormatAudit) {
		records.Attach(c)
	}
	resp, err := v.client.Apply(ctx, req)
	if err != nil {
		return nil, err
	}
	records.Sent(resp)
	return resp, v.WaitVersion(ctx, resp.GetVersion())
}

// Reads reports whether every storage node reads a format of commands.
func (v *View) Reads(format uint32) bool {
	return catalog.ReadByAll(catalog.Format, maps.Values(v.State().Nodes)) >= format
}

// Start follows the catalog until Stop; it returns when the first snapshot is there.
func (v *View) Start(ctx context.Context) error {
	v.loop.Start(ctx, v.follow)
	for v.state.Load() == nil {
		if err := v.wait(ctx, func() bool { return v.state.Load() != nil }); err != nil {
			v.loop.Stop()
			return dberr.New(dberr.Unavailable, "read the catalog: %w", err)
		}
	}
	return nil
}

// Stop ends following.
func (v *View) Stop() { v.loop.Stop() }

// State returns the newest version known.
func (v *View) State() *State { return v.state.Load() }

// WaitVersion returns once the view has reached a version: what was written is then seen.
func (v *View) WaitVersion(ctx context.Context, version uint64) error {
	return v.wait(ctx, func() bool { return v.State() != nil && v.State().Version >= version })
}

func (v *View) wait(ctx context.Context, reached func() bool) error {
	if v.draft != nil {
		defer v.Refresh()
		return v.draft.base.wait(ctx, reached)
	}
	for {
		v.mu.Lock()
		changed := v.changed
		v.mu.Unlock()
		if reached() {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// User returns a user, from memory when known; nil when there is none. Dropped users are returned.
func (v *View) User(ctx context.Context, id string) (*catalogv1.User, error) {
	u, _, err := v.UserOrErased(ctx, id)
	return u, err
}

// UserOrErased is User, and also reports whether a missing account was erased.
func (v *View) UserOrErased(ctx context.Context, id string) (u *catalogv1.User, erased bool, err error) {
	if v.draft != nil {
		return v.draft.base.UserOrErased(ctx, id)
	}
	if u, ok := v.users.Get(id); ok {
		return u, false, nil
	}
	before := v.State().Version
	resp, err := v.client.GetUser(ctx, &catalogv1.GetUserRequest{UserId: id})
	if err != nil {
		return nil, false, err
	}
	// Remember only what no change can have overtaken, and only users that exist: asking for
	// millions of invented names must not push real ones out.
	v.mu.Lock()
	defer v.mu.Unlock()
	if u := resp.GetUser(); u != nil && v.State().Version == before {
		v.users.Add(id, u)
	}
	return resp.GetUser(), resp.GetErased(), nil
}

func (v *View) follow(ctx context.Context) {
	for ctx.Err() == nil {
		err := v.watch(ctx)
		if ctx.Err() != nil {
			return
		}
		v.log.WarnContext(ctx, "catalog watch broke, opening it again", "error", err)
		_ = pause.For(ctx, retryDelay) // the loop looks at ctx
	}
}

// watch follows one storage node until it breaks the watch, or says nothing any more.
func (v *View) watch(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	stream, err := v.client.Watch(ctx, &catalogv1.WatchRequest{Alive: true})
	if err != nil {
		cancel(nil)
		return err
	}
	var heard keepalive.Monitor
	var listener sync.WaitGroup
	listener.Go(func() {
		ticks, stop := v.ticker()
		defer stop()
		if heard.TimedOut(ctx, ticks) {
			cancel(keepalive.ErrTimeout)
		}
	})
	err = v.receive(stream, &heard)
	if errors.Is(context.Cause(ctx), keepalive.ErrTimeout) {
		err = keepalive.ErrTimeout
	}
	cancel(nil)
	listener.Wait()
	return err
}

func (v *View) receive(stream grpc.ServerStreamingClient[catalogv1.WatchResponse], heard *keepalive.Monitor) error {
	for {
		m, err := stream.Recv()
		if err != nil {
			return err
		}
		heard.Received()
		if m.GetAlive() != nil {
			heard.Expect()
			continue
		}
		if err := v.check(m); err != nil {
			return err
		}
		v.apply(m)
	}
}

// check keeps the view from going back: after a failover the watch may be with a node that lags, and
// a caller that waited for a version has been told that it is here.
func (v *View) check(m *catalogv1.WatchResponse) error {
	now, snap := v.state.Load(), m.GetSnapshot()
	switch {
	case now == nil && snap == nil:
		return dberr.New(dberr.Internal, "the catalog's watch began with an event")
	case now == nil || snap == nil:
		return nil
	case snap.GetClusterId() != now.ClusterID:
		return dberr.New(dberr.InvalidOperation, "this is the catalog of cluster %s, not of %s", snap.GetClusterId(), now.ClusterID)
	case m.GetVersion() < now.Version:
		return dberr.New(dberr.Unavailable, "this node's catalog is at version %d, version %d was seen", m.GetVersion(), now.Version)
	}
	return nil
}

func (v *View) apply(m *catalogv1.WatchResponse) {
	var ev Event
	var next *State
	switch e := m.GetEvent().(type) {
	case *catalogv1.WatchResponse_Snapshot:
		next = fromSnapshot(e.Snapshot)
		ev.Reset = true
	case *catalogv1.WatchResponse_UserChanged:
		next = v.State().sameContent()
		ev.UserChanged = e.UserChanged
	case *catalogv1.WatchResponse_NamespaceCreated, *catalogv1.WatchResponse_NamespaceDropped, *catalogv1.WatchResponse_TableChanged, *catalogv1.WatchResponse_TableDropped,
		*catalogv1.WatchResponse_TopicChanged, *catalogv1.WatchResponse_TopicDropped, *catalogv1.WatchResponse_ViewChanged, *catalogv1.WatchResponse_ViewDropped,
		*catalogv1.WatchResponse_TypeChanged, *catalogv1.WatchResponse_TypeDropped:
		next = v.State().clone()
		ev.TableChanged, ev.TableDropped = next.change(m), m.GetTableDropped()
	case *catalogv1.WatchResponse_NodeChanged:
		next, ev.Topology = v.State().sameContent(), true
		next.Topology = next.Topology.withNode(e.NodeChanged)
	case *catalogv1.WatchResponse_NodeRemoved:
		next, ev.Topology = v.State().sameContent(), true
		next.Topology = next.Topology.withoutNode(e.NodeRemoved)
	case *catalogv1.WatchResponse_PlacementChanged:
		next, ev.Topology = v.State().sameContent(), true
		next.Topology = next.Topology.withPlacement(e.PlacementChanged)
	case *catalogv1.WatchResponse_StorageChanged:
		next = v.State().sameContent()
		next.Storages = maps.Clone(next.Storages)
		next.Storages[e.StorageChanged.GetStorageId()] = e.StorageChanged
	case *catalogv1.WatchResponse_StorageDropped:
		next = v.State().sameContent()
		next.Storages = maps.Clone(next.Storages)
		delete(next.Storages, e.StorageDropped)
	default: // an event of a newer version: only the version moves
		next = v.State().sameContent()
	}
	next.Version = m.GetVersion()
	v.replace(next, ev)
	for _, f := range v.hooks {
		f(ev)
	}
	v.mu.Lock()
	close(v.changed)
	v.changed = make(chan struct{})
	v.mu.Unlock()
}

// replace makes a state the current one and forgets the users that it may have changed, at once: between the two, User would remember an account as it
// was before, and a revoked token would be good for as long as it does.
func (v *View) replace(next *State, ev Event) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.state.Store(next)
	switch {
	case ev.Reset: // changes may have been missed
		v.users.Purge()
	case ev.UserChanged != "":
		v.users.Remove(ev.UserChanged)
	}
}

func fromSnapshot(p *catalogv1.Snapshot) *State {
	s := &State{ClusterID: p.GetClusterId(), Shards: shardmap.Even(p.GetShards()), Topology: topologyFrom(p),
		Namespaces: map[string]Namespace{}, Tables: map[uint32]*catalog.Table{}, byName: map[string]*catalog.Table{}, Storages: map[string]*catalogv1.Storage{},
		Topics: map[uint32]*catalogv1.Topic{}, topics: map[string]uint32{}, Views: map[uint32]*catalogv1.View{}, views: map[string]*catalogv1.View{},
		Types: map[uint32]Type{}}
	for _, t := range p.GetTypes() {
		s.putType(t)
	}
	for _, t := range p.GetTopics() {
		s.putTopic(t)
	}
	for _, v := range p.GetViews() {
		s.putView(v)
	}
	for _, st := range p.GetStorages() {
		s.Storages[st.GetStorageId()] = st
	}
	for _, n := range p.GetNamespaces() {
		s.Namespaces[n.GetName()] = namespaceFrom(n)
	}
	for _, t := range p.GetTables() {
		s.put(catalog.TableFromProto(t))
	}
	return s
}

func namespaceFrom(p *catalogv1.Namespace) Namespace {
	return Namespace{Name: cmp.Or(p.GetWrittenName(), p.GetName()), Options: p.GetOptions(), CreatedAtUS: p.GetCreatedAtUs(),
		CreatedBy: p.GetCreatedBy(), Database: p.GetDatabase(), PublicDropped: p.GetPublicDropped()}
}

// sameContent shares the maps: logins are frequent, and change no table.
func (s *State) sameContent() *State {
	c := *s
	return &c
}

// clone copies the maps; DDL is rare, reading is not, so writers pay.
func (s *State) clone() *State {
	c := *s
	c.Namespaces, c.Tables, c.byName = maps.Clone(s.Namespaces), maps.Clone(s.Tables), maps.Clone(s.byName)
	c.Topics, c.topics = maps.Clone(s.Topics), maps.Clone(s.topics)
	c.Views, c.views, c.Types = maps.Clone(s.Views), maps.Clone(s.views), maps.Clone(s.Types)
	return &c
}

// change follows an event about a namespace, a topic, a view, a type or a table, which it returns.
func (s *State) change(m *catalogv1.WatchResponse) *catalog.Table {
	switch e := m.GetEvent().(type) {
	case *catalogv1.WatchResponse_NamespaceCreated:
		s.Namespaces[e.NamespaceCreated.GetName()] = namespaceFrom(e.NamespaceCreated)
	case *catalogv1.WatchResponse_NamespaceDropped:
		delete(s.Namespaces, e.NamespaceDropped)
	case *catalogv1.WatchResponse_TableChanged:
		t := catalog.TableFromProto(e.TableChanged)
		s.put(t)
		return t
	case *catalogv1.WatchResponse_TableDropped:
		s.remove(e.TableDropped)
	case *catalogv1.WatchResponse_TopicChanged:
		s.putTopic(e.TopicChanged)
	case *catalogv1.WatchResponse_TopicDropped:
		t := s.Topics[e.TopicDropped]
		delete(s.topics, t.GetNamespace()+"."+t.GetName())
		delete(s.Topics, e.TopicDropped)
	case *catalogv1.WatchResponse_ViewChanged:
		s.dropView(e.ViewChanged.GetId()) // it may have had another name
		s.putView(e.ViewChanged)
	case *catalogv1.WatchResponse_ViewDropped:
		s.dropView(e.ViewDropped)
	case *catalogv1.WatchResponse_TypeChanged:
		s.putType(e.TypeChanged)
	case *catalogv1.WatchResponse_TypeDropped:
		delete(s.Types, e.TypeDropped)
	}
	return nil
}

func (s *State) putView(v *catalogv1.View) {
	s.Views[v.GetId()] = v
	s.views[v.GetNamespace()+"."+v.GetName()] = v
}

func (s *State) dropView(id uint32) {
	if v, ok := s.Views[id]; ok {
		delete(s.views, v.GetNamespace()+"."+v.GetName())
		delete(s.Views, id)
	}
}

func (s *State) putTopic(t *catalogv1.Topic) {
	s.Topics[t.GetId()] = t
	s.topics[t.GetNamespace()+"."+t.GetName()] = t.GetId()
}

func (s *State) put(t *catalog.Table) {
	if old, ok := s.Tables[t.ID]; ok {
		delete(s.byName, old.FoldedName())
	}
	s.Tables[t.ID] = t
	s.byName[t.FoldedName()] = t
}

func (s *State) remove(id uint32) {
	if t, ok := s.Tables[id]; ok {
		delete(s.byName, t.FoldedName())
		delete(s.Tables, id)
	}
}

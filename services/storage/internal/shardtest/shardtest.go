// Package shardtest runs shards for tests: one replica with all that is below it, and a catalog made by hand.
package shardtest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/rowcodec"
	"github.com/kalamdb/kalamdb-go/internal/rpcnet"
	"github.com/kalamdb/kalamdb-go/internal/shardmap"
	"github.com/kalamdb/kalamdb-go/internal/snowflake"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/entry"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/keycodec"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftgroup"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shard"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/transport"
)

// Patience is for what happens at once or never. On a busy machine any goroutine may stand still for many seconds, and a test that passes waits no longer
// than it must.
const Patience = 10 * time.Minute

// Steady is the heartbeat's timeout of nodes whose test wants no election: a leader that stands still for a while remains one. A group's first voter leads at
// once all the same.
const Steady = time.Minute

// Catalog is a catalog made by hand.
type Catalog map[uint32]*catalog.Table

func (t Catalog) Table(id uint32) (*catalog.Table, bool) {
	table, ok := t[id]
	return table, ok
}

// Erasing implements Catalog.
func (Catalog) Erasing(string) string { return "" }

// WaitBound implements Catalog.
func (Catalog) WaitBound(context.Context, uint64) error { return nil }

// LogFormat implements Catalog.
func (Catalog) LogFormat() uint32 { return entry.Newest }

// Topics implements Catalog.
func (Catalog) Topics(uint32) []*catalogv1.Topic { return nil }

func (t Catalog) Encode(id uint32, values ...datum.Datum) []byte {
	row := rowcodec.NewRow(t[id])
	for i, v := range values {
		row.Put(i, v)
	}
	return rowcodec.Append(nil, t[id], &row)
}

// Tables of most tests: messages belongs to users, settings is shared.
const (
	MessagesID = 1
	SettingsID = 2
)

func Tables() Catalog {
	messages := (&catalog.Table{ID: MessagesID, Namespace: "app", Name: "messages", Kind: catalog.UserTable, SchemaVersion: 1,
		Columns: []catalog.Column{
			{ID: 1, Name: "id", Type: catalog.Type{Kind: catalog.BigInt}, NotNull: true, PrimaryKey: true,
				Default: catalog.Default{Kind: catalog.DefaultSnowflakeID}},
			{ID: 2, Name: "body", Type: catalog.Type{Kind: catalog.Text}, NotNull: true},
			{ID: 3, Name: "tag", Type: catalog.Type{Kind: catalog.Text}, Unique: true},
			{ID: 4, Name: "n", Type: catalog.Type{Kind: catalog.SmallInt}},
		}}).Index()
	settings := (&catalog.Table{ID: SettingsID, Namespace: "app", Name: "settings", Kind: catalog.SharedTable, SchemaVersion: 1,
		Columns: []catalog.Column{
			{ID: 1, Name: "name", Type: catalog.Type{Kind: catalog.Text}, NotNull: true, PrimaryKey: true},
			{ID: 2, Name: "value", Type: catalog.Type{Kind: catalog.Text}},
		}}).Index()
	return Catalog{MessagesID: messages, SettingsID: settings}
}

type Quiet struct{}

func (Quiet) Infof(string, ...any)         {}
func (Quiet) Errorf(string, ...any)        {}
func (Quiet) Fatalf(f string, args ...any) { panic(fmt.Sprintf(f, args...)) }

// Node is one replica of shard 0 with everything below it.
type Node struct {
	T     testing.TB
	FS    vfs.FS
	Hot   *pebble.DB
	Log   *raftlog.DB
	Mux   *transport.Mux
	Group *raftgroup.Group
	Shard *shard.Shard
	// Leads has the terms in which this node has led.
	Leads  chan uint64
	Failed chan struct{}
	Cold   *cold.Readers

	mu  sync.Mutex
	Err error // the first that Fail was told of
}

// Options of a Node. Zero fields take what most tests want.
type Options struct {
	FS        vfs.FS
	Dir       string
	Net       rpcnet.Network
	ID        string
	Joining   bool // wait to be added instead of being the first voter
	Settings  raftgroup.Settings
	Tables    shard.Catalog
	Now       func() time.Time
	HotLogger pebble.Logger
	ReadIndex func(context.Context) (uint64, error)
	Number    uint16 // of the node in _seq; zero means 1
	// TuneHot may change the options of the hot store.
	TuneHot func(*pebble.Options)
	// Observe is told what the shard has applied.
	Observe func(*shard.Shard, *entry.Batch)
}

// Bare is a shard without a group, for feeding entries by hand.
func Bare(t testing.TB, fs vfs.FS) *Node {
	t.Helper()
	n := &Node{T: t, FS: fs, Failed: make(chan struct{})}
	var err error
	n.Hot, err = pebble.Open("hot", &pebble.Options{FS: fs, DisableWAL: true, Logger: Quiet{}, MemTableSize: 1 << 20,
		FormatMajorVersion: pebble.FormatValueSeparation})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Hot.Close() })
	n.Shard, err = shard.New(0, shardmap.Even(1), n.Common(Options{Tables: Tables()}))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Open starts a node. It leads when this returns, unless it joins others.
func Open(t testing.TB, opt Options) *Node {
	t.Helper()
	if opt.FS == nil {
		opt.FS = vfs.NewMem()
	}
	if opt.Net == nil {
		opt.Net = rpcnet.NewLocal()
	}
	if opt.ID == "" {
		opt.ID = "n1"
	}
	if opt.Tables == nil {
		opt.Tables = Tables()
	}
	if opt.Settings.HeartbeatTimeout == 0 {
		opt.Settings.HeartbeatTimeout = Steady
	}
	if opt.HotLogger == nil {
		opt.HotLogger = Quiet{}
	}
	n := &Node{T: t, FS: opt.FS, Leads: make(chan uint64, 16), Failed: make(chan struct{})}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var err error
	path := func(name string) string { return opt.FS.PathJoin(opt.Dir, name) }
	hot := &pebble.Options{FS: opt.FS, DisableWAL: true, Logger: opt.HotLogger,
		MemTableSize: 1 << 20, FormatMajorVersion: pebble.FormatValueSeparation}
	if opt.TuneHot != nil {
		opt.TuneHot(hot)
	}
	n.Hot, err = pebble.Open(path("hot"), hot)
	check(err)
	n.Log, err = raftlog.Open(path("raft"), raftlog.Options{FS: opt.FS, Logger: Quiet{}})
	check(err)
	n.Mux, err = transport.Listen(opt.Net, opt.ID+"/raft", opt.ID, book{}, slog.New(slog.DiscardHandler))
	check(err)
	n.Cold, err = cold.NewReaders(cold.NewFiles(opt.FS, path("cold")), 0, nil)
	check(err)
	n.Shard, err = shard.New(0, shardmap.Even(1), n.Common(opt))
	check(err)
	n.Group, err = raftgroup.Open(context.Background(), raftgroup.Config{Group: 1, State: n.Shard,
		Log: n.Log, Mux: n.Mux, FS: opt.FS, SpoolDir: path("spool"), Settings: opt.Settings, Bootstrap: !opt.Joining,
		OnLead:   func(term uint64) { n.Shard.Lead(term); n.Leads <- term },
		OnFollow: n.Shard.Follow, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))})
	check(err)
	n.Shard.Attach(n.Group)
	if !opt.Joining {
		<-n.Leads
	}
	return n
}

// Common is what the shards of a node have in common.
func (n *Node) Common(opt Options) shard.Node {
	n.T.Helper()
	if opt.Number == 0 {
		opt.Number = 1
	}
	if opt.Now == nil {
		opt.Now = time.Now
	}
	if opt.Observe == nil {
		opt.Observe = func(*shard.Shard, *entry.Batch) {}
	}
	ids, err := snowflake.New(snowflake.IDEpoch, opt.Number, opt.Now)
	seqs, err2 := snowflake.New(snowflake.SeqEpoch, opt.Number, opt.Now)
	if err := errors.Join(err, err2); err != nil {
		n.T.Fatal(err)
	}
	if opt.ReadIndex == nil { // only this node can be the leader
		opt.ReadIndex = func(ctx context.Context) (uint64, error) { return n.Shard.ReadIndex(ctx) }
	}
	return shard.Node{Catalog: opt.Tables, DB: n.Hot, Cold: n.Cold, IDs: ids, Seqs: seqs, Now: opt.Now, Steady: opt.Now, Rand: rand.Reader, Fail: n.Fail, Failed: n.Failed,
		ReadIndex: func(ctx context.Context, _ uint32) (uint64, error) { return opt.ReadIndex(ctx) },
		Observe:   opt.Observe, Replaced: func(uint32) {}, Logger: slog.New(slog.DiscardHandler)}
}

// book knows that a server listens for Raft at its name and "/raft".
type book struct{}

func (book) RaftAddr(server string) (string, bool) { return server + "/raft", true }

// AddVoter adds a replica that votes.
func (n *Node) AddVoter(ctx context.Context, id string) error {
	if err := n.Group.AddLearner(ctx, id); err != nil {
		return err
	}
	return n.Group.Promote(ctx, id)
}

// Admit adds a replica that votes: see tryAdmit.
func (n *Node) Admit(id string) {
	n.T.Helper()
	Until(n.T, id+" to vote", func() bool {
		done, err := n.TryAdmit(id)
		if err != nil {
			n.T.Fatal(err)
		}
		return done
	})
}

// TryAdmit adds a replica that votes. It is done when n leads: a busy machine may have another one elected meanwhile.
func (n *Node) TryAdmit(id string) (done bool, err error) {
	err = n.AddVoter(n.T.Context(), id)
	if err != nil && !dberr.Is(err, dberr.NotLeader) && !dberr.Is(err, dberr.Unavailable) {
		return false, err
	}
	if err != nil && n.Group.Term() == 0 && n.Group.Leader() != "" {
		_ = n.Group.Campaign(n.T.Context()) // it may be refused now
	}
	return err == nil && n.Group.Term() != 0, nil
}

// TakeOver makes a voter the leader. It may be refused, for an entry that it has not got yet, and then has to ask again when somebody leads.
func (n *Node) TakeOver() {
	n.T.Helper()
	Until(n.T, "the next leader", func() bool {
		if n.Group.Term() == 0 && n.Group.Leader() != "" {
			if err := n.Group.Campaign(n.T.Context()); err != nil {
				n.T.Fatal(err)
			}
		}
		return n.Shard.Leads()
	})
}

func (n *Node) Fail(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Err == nil {
		n.Err = err
		close(n.Failed)
	}
}

// Stop ends the node in good order.
func (n *Node) Stop() {
	n.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	for what, err := range map[string]error{"drain": n.Shard.Drain(ctx), "group": n.Group.Stop(ctx), "shard": n.Shard.Close(ctx)} {
		if err != nil {
			n.T.Errorf("stop %s: %v", what, err)
		}
	}
	n.Mux.Close()
	n.Cold.Close()
	if err := n.Log.Close(); err != nil {
		n.T.Error(err)
	}
	if err := n.Hot.Close(); err != nil {
		n.T.Error(err)
	}
}

// Message encodes a row of messages; a nil value leaves the column out.
func Message(id any, body, tag any) []byte {
	t := Tables()[MessagesID]
	row := rowcodec.NewRow(t)
	for i, v := range []any{id, body, tag} {
		switch v := v.(type) {
		case int:
			row.Put(i, datum.Int(int64(v)))
		case string:
			row.Put(i, datum.Text(v))
		case datum.Datum:
			row.Put(i, v)
		}
	}
	return rowcodec.Append(nil, t, &row)
}

func Request(user string, writes ...*storagev1.TableWrite) *storagev1.WriteRequest {
	return &storagev1.WriteRequest{Identity: &catalogv1.Identity{UserId: user, Role: catalogv1.Role_ROLE_USER},
		UserId: user, Writes: writes, ReturnRows: true}
}

func Insert(rows ...[]byte) *storagev1.TableWrite {
	return &storagev1.TableWrite{TableId: MessagesID, SchemaVersion: 1, Operation: storagev1.Operation_OPERATION_INSERT, Rows: rows}
}

func Update(seq uint64, row []byte) *storagev1.TableWrite {
	return &storagev1.TableWrite{TableId: MessagesID, SchemaVersion: 1, Operation: storagev1.Operation_OPERATION_UPDATE,
		Rows: [][]byte{row}, ExpectedSeqs: []uint64{seq}}
}

func Remove(seq uint64, row []byte) *storagev1.TableWrite {
	w := Update(seq, row)
	w.Operation = storagev1.Operation_OPERATION_DELETE
	return w
}

func (n *Node) Write(user string, writes ...*storagev1.TableWrite) (*storagev1.WriteResponse, error) {
	return n.Shard.Write(context.Background(), Request(user, writes...))
}

func (n *Node) MustWrite(user string, writes ...*storagev1.TableWrite) *storagev1.WriteResponse {
	n.T.Helper()
	resp, err := n.Write(user, writes...)
	if err != nil {
		n.T.Fatal(err)
	}
	return resp
}

// AllRows returns every row of messages by user and id, from the hot store and from segments, tombstones included.
func (n *Node) AllRows() map[string]keycodec.Version {
	n.T.Helper()
	out := n.Rows()
	entries, err := manifest.ReadTable(n.Hot, 0, MessagesID)
	if err != nil {
		n.T.Fatal(err)
	}
	byUser := map[string][]manifest.Entry{}
	for _, e := range entries {
		byUser[e.User] = append(byUser[e.User], e)
	}
	for user, list := range byUser {
		m := n.Cold.NewMerge(0, list, cold.Range{Table: Tables()[MessagesID]})
		defer m.Close()
		for {
			key, v, ok, err := m.Next(context.Background())
			if err != nil {
				n.T.Fatal(err)
			}
			if !ok {
				break
			}
			id, _, err := keycodec.DecodeDatum(key)
			if err != nil {
				n.T.Fatal(err)
			}
			name := fmt.Sprintf("%s/%d", user, id.AsInt())
			if hot, ok := out[name]; !ok || hot.Seq < v.Seq {
				out[name] = v
			}
		}
	}
	return out
}

// Rows returns every row that messages has in the hot store, by user and id, tombstones included.
func (n *Node) Rows() map[string]keycodec.Version {
	n.T.Helper()
	out := map[string]keycodec.Version{}
	span := keycodec.PrefixSpan(keycodec.TablePrefix(0, MessagesID))
	it, err := n.Hot.NewIter(&pebble.IterOptions{LowerBound: span.Start, UpperBound: span.End})
	if err != nil {
		n.T.Fatal(err)
	}
	defer func() { _ = it.Close() }()
	for ok := it.First(); ok; ok = it.Next() {
		_, _, user, key, err := keycodec.DecodeRowKey(it.Key())
		if err != nil {
			n.T.Fatal(err)
		}
		v, err := keycodec.DecodeVersion(append([]byte(nil), it.Value()...))
		if err != nil {
			n.T.Fatal(err)
		}
		out[fmt.Sprintf("%s/%d", user, key[0].AsInt())] = v
	}
	return out
}

func DecodeMessage(t testing.TB, src []byte) rowcodec.Row {
	t.Helper()
	table := Tables()[MessagesID]
	row := rowcodec.NewRow(table)
	if err := rowcodec.Decode(src, table, &row); err != nil {
		t.Fatal(err)
	}
	return row
}

func PartitionOf(user string) cold.Partition {
	return cold.Partition{Table: Tables()[MessagesID], Owner: user}
}

// AnyIndex is for tests that do not ask what a snapshot's index is.
func AnyIndex(uint64) error { return nil }

// Until polls: Raft has no event for what the tests wait for.
func Until(t testing.TB, what string, reached func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !reached() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%s: not reached in time", what)
		}
	}
}

// Segments are those of messages.
func (n *Node) Segments() []manifest.Entry {
	n.T.Helper()
	list, err := manifest.ReadTable(n.Hot, 0, MessagesID)
	if err != nil {
		n.T.Fatal(err)
	}
	return list
}

// HoldNothing is for segments that this node alone has.
func HoldNothing(context.Context, string, *storagev1.Segment) error { return nil }

// Closing is a catalog in which ann's account can be closed for good.
type Closing struct {
	Catalog
	job atomic.Pointer[string]
}

// OpenClosing opens a node with such a catalog.
func OpenClosing(t testing.TB) (*Node, *Closing) {
	t.Helper()
	c := &Closing{Catalog: Tables()}
	return Open(t, Options{Tables: c}), c
}

// Close begins to erase ann.
func (c *Closing) Close(job string) { c.job.Store(&job) }

// Erasing implements shard.Catalog.
func (c *Closing) Erasing(user string) string {
	if job := c.job.Load(); job != nil && user == "ann" {
		return *job
	}
	return ""
}

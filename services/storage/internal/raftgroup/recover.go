package raftgroup

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/raftlog"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/transport"
)

// keyCurrentTerm is where Raft's library keeps the term a server is in.
var keyCurrentTerm = []byte("CurrentTerm")

// Copy is what a group's replica has on the disk of a node that does not run.
type Copy struct {
	// Members are those of the newest configuration in the log, whether it was committed or not, as Raft goes by it.
	Members
	// Index is the entry of that configuration.
	Index uint64
	// Term and Last are those of the newest entry.
	Term, Last uint64
	// Written is when a leader appended that entry, by its clock; zero when that is not known, as behind a snapshot.
	Written time.Time
}

// Inspect reads a replica that is not open; found is false when the node has none.
func Inspect(log *raftlog.DB, group uint32) (c Copy, found bool, err error) {
	store, err := log.Group(group)
	if err != nil {
		return c, false, err
	}
	return inspect(store, group)
}

func inspect(store *raftlog.Store, group uint32) (c Copy, found bool, err error) {
	raw, err := store.Snapshot()
	if err != nil {
		return c, false, err
	}
	var meta snapshotMeta
	if raw != nil {
		if err := json.Unmarshal(raw, &meta); err != nil || meta.Format != metaFormat {
			return c, false, dberr.New(dberr.Corrupt, "snapshot metadata of group %d: format %d, this version reads %d", group, meta.Format, metaFormat)
		}
		c.Term, c.Last = meta.Term, meta.Index
		c.Members, c.Index = membersOf(raft.DecodeConfiguration(meta.Configuration)), meta.ConfigurationIndex
	}
	last, err := store.LastIndex()
	if err != nil {
		return c, false, err
	}
	if last < meta.Index {
		return c, c.Last > 0, nil
	}
	next, configured := last, false
	err = store.Descend(func(entry *raft.Log) (more bool, err error) {
		if entry.Index != next {
			return false, nil
		}
		if next == last {
			c.Term, c.Last, c.Written = entry.Term, last, entry.AppendedAt
		}
		if next == meta.Index { // up to there the snapshot has the members
			return false, nil
		}
		next--
		if configured = entry.Type == raft.LogConfiguration; configured {
			c.Members, c.Index = membersOf(raft.DecodeConfiguration(entry.Data)), entry.Index
		}
		return !configured, nil
	})
	// The entry at the snapshot's index may be missing: the snapshot came from the leader, or the log was cut behind it.
	if err == nil && !configured && next > meta.Index {
		err = dberr.New(dberr.Corrupt, "entry %d of group %d is missing", next, group)
	}
	if err != nil {
		return c, false, err
	}
	return c, c.Last > 0, nil
}

// Commands calls visit for the commands in a replica's log behind an entry. The replica must not be open. Whether they were committed is not known.
func Commands(log *raftlog.DB, group uint32, after uint64, visit func(data []byte) error) error {
	store, err := log.Group(group)
	if err != nil {
		return err
	}
	first, err := store.FirstIndex()
	if err != nil {
		return err
	}
	last, err := store.LastIndex()
	if err != nil {
		return err
	}
	for i := max(first, after+1); i <= last; i++ {
		var entry raft.Log
		if err := store.GetLog(i, &entry); err != nil {
			return dberr.New(dberr.CodeOf(err), "read entry %d of group %d: %w", i, group, err)
		}
		if entry.Type != raft.LogCommand {
			continue
		}
		if err := visit(entry.Data); err != nil {
			return err
		}
	}
	return nil
}

func membersOf(conf raft.Configuration) Members {
	var m Members
	for _, s := range conf.Servers {
		if s.Suffrage == raft.Voter {
			m.Voters = append(m.Voters, string(s.ID))
		} else {
			m.Learners = append(m.Learners, string(s.ID))
		}
	}
	return m
}

// Recover makes a server the only member of a group whose other voters are gone for good. The replica must not be open. All it has counts as
// committed from then on; what it lacks is lost.
//
// It appends the configuration that Raft goes by, in a term of a new era: no server that knows the members before can take part any more (see transport.EraOf).
// Behind it come empty entries, for groups whose indexes others remember: the lost voters may have been ahead by as many.
// The term is durable first, which alone means nothing: a recovery that was cut off in between is repeated.
func Recover(log *raftlog.DB, group uint32, server string, empty int) error {
	store, err := log.Group(group)
	if err != nil {
		return err
	}
	c, found, err := inspect(store, group)
	if err != nil {
		return err
	}
	if !found {
		return dberr.New(dberr.NotFound, "this node has no replica of group %d", group)
	}
	term, err := store.GetUint64(keyCurrentTerm)
	if err != nil {
		return err
	}
	term = transport.NextEra(max(term, c.Term))
	now := time.Now()
	entries := []*raft.Log{{Index: c.Last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone(server)), AppendedAt: now}}
	for i := range uint64(empty) {
		entries = append(entries, &raft.Log{Index: c.Last + 2 + i, Term: term, Type: raft.LogNoop, AppendedAt: now})
	}
	if err := store.SetUint64(keyCurrentTerm, term); err != nil {
		return err
	}
	return store.StoreLogs(entries)
}

// passState moves the log behind what the state has applied, before the group starts, if this server is its only voter.
//
// A replica may have a newer state than log: former versions of this program sent a state under the index of an older snapshot, and the entries in
// between come later. Raft makes no such replica a leader, but Recover does. What it then appended would be taken for applied, and never be.
func passState(store *raftlog.Store, snaps *snapshots, server string, logger *slog.Logger) error {
	applied := snaps.state.Applied()
	last, err := store.LastIndex()
	if err != nil || applied <= last { // nearly always: spare reading the log
		return err
	}
	c, found, err := inspect(store, snaps.group)
	if err != nil || !found || applied <= c.Last || !slices.Equal(c.Voters, []string{server}) {
		return err
	}
	if err := snaps.state.MakeDurable(applied); err != nil {
		return err
	}
	entries, err := eraOfLog(store, c)
	if err != nil {
		return err
	}
	meta := snapshotMeta{Format: metaFormat, Index: applied, Term: c.Term, Configuration: raft.EncodeConfiguration(alone(server)), ConfigurationIndex: c.Index}
	if len(entries) > 0 {
		meta.Term = entries[0].Term - 1 // below theirs
	}
	meta.ID = fmt.Sprintf("%d-%d", meta.Term, meta.Index)
	for i, l := range entries {
		l.Index = applied + 1 + uint64(i)
	}
	raw, err := json.Marshal(&meta)
	if err != nil {
		return dberr.New(dberr.Internal, "encode snapshot metadata: %w", err)
	}
	logger.Warn("the log ended before what the state has applied: it goes on behind that", "group", snaps.group, "log", c.Last, "applied", applied, "moved", len(entries))
	if err := store.Rebase(raw, entries); err != nil {
		return err
	}
	snaps.meta = &meta
	return nil
}

// eraOfLog reads the entries since the group was recovered. If the state has applied more than the log has, none of them is in it: it
// would have their indexes.
func eraOfLog(store *raftlog.Store, c Copy) (entries []*raft.Log, err error) {
	first, err := store.FirstIndex()
	if err != nil || first == 0 || transport.EraOf(c.Term) == 0 {
		return nil, err
	}
	for i := c.Last; i >= first; i-- {
		entry := &raft.Log{}
		err := store.GetLog(i, entry)
		if errors.Is(err, raft.ErrLogNotFound) || err == nil && transport.EraOf(entry.Term) != transport.EraOf(c.Term) {
			break
		}
		if err != nil {
			return nil, dberr.New(dberr.CodeOf(err), "read entry %d of the log: %w", i, err)
		}
		entries = append(entries, entry)
	}
	slices.Reverse(entries)
	return entries, nil
}

// alone is the configuration of a group with one member.
func alone(server string) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(server), Address: raft.ServerAddress(server)}}}
}

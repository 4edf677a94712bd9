package raftgroup

import (
	"errors"
	"io"
	"slices"

	"github.com/hashicorp/raft"
)

// State is the replicated state of a group. Raft calls it from one goroutine, except WriteSnapshot and
// MakeDurable, which run beside Apply.
type State interface {
	// Apply applies committed commands in order and returns one result each. Entries up to Applied are
	// repetitions after a restart: it skips them.
	Apply(logs []*raft.Log) []any
	// Applied is the index of the last command applied.
	Applied() uint64
	// MakeDurable returns once everything up to index survives a crash.
	MakeDurable(index uint64) error
	// WriteSnapshot writes the state as of one moment. It first tells at what Applied was then, and ends with its error.
	WriteSnapshot(w io.Writer, at func(applied uint64) error) error
	// Restore replaces the state by what WriteSnapshot wrote, durably.
	Restore(r io.Reader) error
	// Torn reports that a crash interrupted Restore.
	Torn() (bool, error)
}

// EagerState is a State that works on commands while the log is still syncing them.
type EagerState interface {
	// ApplyEagerly is Apply for commands that are durable only once settle has returned. Nothing of them may be stored,
	// shown or answered before that.
	ApplyEagerly(logs []*raft.Log, settle func()) []any
}

// fsm adapts State to Raft.
type fsm struct {
	state     State
	snapshots *snapshots
	// settle returns when the log is durable up to an index.
	settle func(index uint64)
}

var _ raft.BatchingFSM = (*fsm)(nil)

func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	settle := func() { f.settle(logs[len(logs)-1].Index) } // of a leader, what is committed may be durable on other nodes only
	isCommand := func(l *raft.Log) bool { return l.Type == raft.LogCommand }
	if eager, ok := f.state.(EagerState); ok && !slices.ContainsFunc(logs, func(l *raft.Log) bool { return !isCommand(l) }) {
		defer settle() // also if it has refused all of them
		return eager.ApplyEagerly(logs, settle)
	}
	settle()
	results := make([]any, len(logs))
	commands, places := make([]*raft.Log, 0, len(logs)), make([]int, 0, len(logs))
	for i, l := range logs {
		if isCommand(l) {
			commands, places = append(commands, l), append(places, i)
		}
	}
	if len(commands) == 0 {
		return results
	}
	for i, r := range f.state.Apply(commands) {
		results[places[i]] = r
	}
	return results
}

// Snapshot copies nothing: the state is on disk, or will be once Persist has flushed it.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	return &durablePoint{state: f.state, index: f.state.Applied()}, nil
}

// Restore replaces the state by a snapshot received from the leader. Raft closes r.
func (f *fsm) Restore(r io.ReadCloser) error {
	if err := f.state.Restore(newChunkReader(r)); err != nil {
		return err
	}
	return f.snapshots.restored()
}

// durablePoint is a local snapshot. Raft truncates its log only after Persist, so the log never ends
// behind what the state on disk holds.
type durablePoint struct {
	state State
	index uint64
}

// Persist makes the state durable and writes nothing into the sink.
func (p *durablePoint) Persist(sink raft.SnapshotSink) error {
	if err := p.state.MakeDurable(p.index); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return nil // takeSnapshot closes the sink, which stores the metadata
}

// Release has nothing to give back.
func (*durablePoint) Release() {}

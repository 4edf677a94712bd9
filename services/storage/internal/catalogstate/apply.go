package catalogstate

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/catalogfile"
)

// Result is what applying a command returns through Raft.
type Result struct {
	Response *catalogv1.ApplyResponse
	// Err is a refusal by the catalog's rules: the same on every replica.
	Err error
}

// transaction applies a batch of entries.
type transaction struct {
	tx     *bbolt.Tx
	model  *model
	owned  bool // model is a copy that no reader has
	events []*catalogv1.WatchResponse
	wake   bool // a table waits to be purged
	// wakeJobs: a job was made or moved
	wakeJobs bool
	// erases: the job being made is part of the command that erases
	erases bool
	// wakeLeft: a user was dropped
	wakeLeft bool
	users    []*catalogv1.User // that were stored
	// refused are the commands that are refused in any case, by their index; see undone
	refused map[uint64]*refused
	// made are the tables that the definitions being made have made: they have no rows
	made map[uint32]bool
	// of the entry being applied
	index uint64
	now   int64
}

// Apply applies committed commands: one bbolt transaction for all, then memory, then the watchers. A
// verify command ends a transaction, as its sum is over the state that it leaves.
func (s *State) Apply(logs []*raft.Log) []any {
	results := make([]any, len(logs))
	for from := 0; from < len(logs); {
		if s.broken.Load() {
			return refuseAll(results[:from], results[from:])
		}
		cmds, err := decode(logs[from:])
		if err == nil {
			err = s.applyTogether(logs[from:from+len(cmds)], cmds, results[from:])
		}
		if err != nil {
			s.broken.Store(true)
			s.cfg.Fail(dberr.New(dberr.Corrupt, "apply to the catalog after entry %d: %w", s.applied.Load(), err))
			continue
		}
		from += len(cmds)
	}
	return results
}

// decode decodes entries up to and including the first verify command.
func decode(logs []*raft.Log) (cmds []*catalogv1.Command, err error) {
	for _, l := range logs {
		cmd := &catalogv1.Command{}
		if err := proto.Unmarshal(l.Data, cmd); err != nil {
			return nil, dberr.New(dberr.Corrupt, "entry %d is not a catalog command: %w", l.Index, err)
		}
		cmds = append(cmds, cmd)
		if cmd.GetVerify() != nil {
			break
		}
	}
	return cmds, nil
}

// applyTogether applies commands in one transaction, and once more for each one that is refused when it has changed something already.
func (s *State) applyTogether(logs []*raft.Log, cmds []*catalogv1.Command, results []any) error {
	s.committing.Lock()
	defer s.committing.Unlock()
	for no := map[uint64]*refused{}; ; {
		err := s.applyUnless(no, logs, cmds, results)
		var u *undone
		if !errors.As(err, &u) {
			return err
		}
		no[u.index] = u.refusal
		if cmds, err = decode(logs); err != nil { // what was applied has changed them
			return err
		}
	}
}

func (s *State) applyUnless(no map[uint64]*refused, logs []*raft.Log, cmds []*catalogv1.Command, results []any) error {
	t := &transaction{model: s.model.Load(), refused: no}
	last := s.applied.Load()
	before := last
	err := s.file.Update(func(tx *bbolt.Tx) error {
		t.tx = tx
		for i, l := range logs {
			if l.Index <= last {
				continue // replayed after a restart
			}
			r, err := t.entry(l.Index, cmds[i])
			if err != nil {
				return err
			}
			results[i] = r
			last = l.Index
		}
		if err := putNumber(tx.Bucket(bucketMeta), keyVersion, t.model.version); err != nil {
			return err
		}
		return putNumber(tx.Bucket(bucketMeta), keyApplied, last)
	})
	if err != nil {
		return err
	}
	if n := len(cmds) - 1; cmds[n].GetVerify() != nil && logs[n].Index > before {
		s.file.Sum(logs[n].Index) // before anybody can see the index as applied and ask for it
	}
	s.publish(t, last)
	return nil
}

var errFailed = dberr.New(dberr.Unavailable, "this node's catalog failed; see its log")

// refuseAll answers what could not be applied after what could.
func refuseAll(done, rest []any) []any {
	for i := range rest {
		rest[i] = &Result{Err: errFailed}
	}
	return append(done, rest...)
}

// publish makes what was committed visible and tells the watchers, as one step for them.
func (s *State) publish(t *transaction, applied uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.Store(t.model)
	s.applied.Store(applied)
	s.wakeLocked()
	for w := range s.watchers {
		if !w.offer(t.events) {
			delete(s.watchers, w)
		}
	}
	s.logins.mu.Lock()
	for _, u := range t.users {
		s.logins.put(u)
	}
	s.logins.mu.Unlock()
	if t.wake {
		signal(s.dropped)
	}
	if t.wakeJobs {
		signal(s.jobs)
	}
	if t.wakeLeft {
		signal(s.left)
	}
}

// signal leaves a token unless there is one already.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// entry applies one command, or answers it as it was answered before. Only faults below the catalog's rules are
// returned as errors.
func (t *transaction) entry(index uint64, cmd *catalogv1.Command) (*Result, error) {
	t.index, t.now = index, cmd.GetTimeUs()
	if err := t.noteFormat(cmd); err != nil { // also of a command that is refused: it is in the log, which later nodes read
		return nil, err
	}
	id := cmd.GetRequestId()
	if len(id) == 0 {
		return t.execute(cmd)
	}
	if len(id) != requestIDBytes {
		return &Result{Err: dberr.New(dberr.InvalidArgument, "a request id of %d bytes, it has %d", len(id), requestIDBytes)}, nil
	}
	if r, err := t.recall(id); r != nil || err != nil {
		return r, err
	}
	r, err := t.execute(cmd)
	if err != nil {
		return nil, err
	}
	return r, t.remember(id, r)
}

func (t *transaction) execute(cmd *catalogv1.Command) (*Result, error) {
	before := len(t.events)
	resp, err := t.command(cmd)
	if refusal, ok := err.(*refused); ok {
		return &Result{Err: refusal.err}, nil
	}
	if err != nil {
		return nil, err
	}
	t.seal(before)
	if resp.GetChanged() && len(t.events) > before {
		t.model.version = t.index
	}
	resp.Version = t.model.version
	if cmd.GetAudit() != nil && (resp.GetChanged() || cmd.GetWriteAudit() != nil) { // CREATE … IF NOT EXISTS may come with every request of a program
		resp.Audited = true
		err = t.writeAudit(cmd.GetAudit())
	}
	return &Result{Response: resp}, err
}

// seal gives a command's events their versions: only the last one completes the command, so a watcher
// that has the command's version has seen all of it.
func (t *transaction) seal(from int) {
	for i := from; i < len(t.events); i++ {
		t.events[i].Version = t.model.version
		if i == len(t.events)-1 {
			t.events[i].Version = t.index
		}
	}
}

// refused marks an error as the answer to the command: nothing was changed.
type refused struct{ err error }

func (r *refused) Error() string { return r.err.Error() }

func refuse(code dberr.Code, text string, args ...any) error {
	return &refused{dberr.New(code, text, args...)}
}

// refusal makes an error of a rule the answer to the command.
func refusal(err error) error { return &refused{err} }

func (t *transaction) command(c *catalogv1.Command) (*catalogv1.ApplyResponse, error) {
	switch k := c.GetCommand().(type) {
	case *catalogv1.Command_InitCluster:
		return t.initCluster(k.InitCluster)
	case *catalogv1.Command_CreateNamespace:
		return t.createNamespace(k.CreateNamespace)
	case *catalogv1.Command_AlterNamespace:
		return t.alterNamespace(k.AlterNamespace)
	case *catalogv1.Command_DropNamespace:
		return t.dropNamespace(k.DropNamespace)
	case *catalogv1.Command_CreateTable:
		return t.createTable(k.CreateTable)
	case *catalogv1.Command_DropTable:
		return t.dropTable(k.DropTable)
	case *catalogv1.Command_AlterTable:
		return t.alterTable(k.AlterTable)
	case *catalogv1.Command_CreateStorage:
		return t.createStorage(k.CreateStorage)
	case *catalogv1.Command_AlterStorage:
		return t.alterStorage(k.AlterStorage)
	case *catalogv1.Command_DropStorage:
		return t.dropStorage(k.DropStorage)
	case *catalogv1.Command_SetClusterKey:
		return t.setClusterKey(k.SetClusterKey)
	case *catalogv1.Command_TablePurged:
		return t.tablePurged(k.TablePurged)
	case *catalogv1.Command_CreateUser:
		return t.createUser(k.CreateUser)
	case *catalogv1.Command_AlterUser:
		return t.alterUser(k.AlterUser)
	case *catalogv1.Command_DropUser:
		return t.dropUser(k.DropUser)
	case *catalogv1.Command_RestoreUser:
		return t.restoreUser(k.RestoreUser)
	case *catalogv1.Command_RecordLogin:
		return t.recordLogin(k.RecordLogin)
	case *catalogv1.Command_RevokeTokens:
		return t.revokeTokens(k.RevokeTokens)
	case *catalogv1.Command_SetApiKey, *catalogv1.Command_UseRefreshToken, *catalogv1.Command_SetGatewaySecret, *catalogv1.Command_BindLogin:
		return t.credential(c)
	case *catalogv1.Command_RegisterNode:
		return t.registerNode(k.RegisterNode.GetNode())
	case *catalogv1.Command_SetNodeStatus:
		return t.setNodeStatus(k.SetNodeStatus)
	case *catalogv1.Command_RemoveNode:
		return t.removeNode(k.RemoveNode)
	case *catalogv1.Command_SetReplica:
		return t.setReplica(k.SetReplica)
	case *catalogv1.Command_RemoveReplica:
		return t.removeReplica(k.RemoveReplica)
	case *catalogv1.Command_CreateJob:
		return t.createJob(k.CreateJob)
	case *catalogv1.Command_UpdateJob:
		return t.updateJob(k.UpdateJob)
	case *catalogv1.Command_BeginErase:
		return t.beginErase(k.BeginErase)
	case *catalogv1.Command_UpdateErasure:
		return t.updateErasure(k.UpdateErasure)
	case *catalogv1.Command_FinishErase:
		return t.finishErase(k.FinishErase)
	case *catalogv1.Command_Define:
		return t.define(k.Define)
	case *catalogv1.Command_UseFormat, *catalogv1.Command_WriteAudit:
		return unchanged() // noteFormat has noted the one, execute writes what comes with the other
	case *catalogv1.Command_Verify:
		return unchanged() // what it is for happens after its transaction
	}
	return t.topicCommand(c)
}

// topicCommand applies what is about topics, views, types and the owners of definitions.
func (t *transaction) topicCommand(c *catalogv1.Command) (*catalogv1.ApplyResponse, error) {
	switch k := c.GetCommand().(type) {
	case *catalogv1.Command_CreateTopic:
		return t.createTopic(k.CreateTopic)
	case *catalogv1.Command_AlterTopic:
		return t.alterTopic(k.AlterTopic)
	case *catalogv1.Command_DropTopic:
		return t.dropTopic(k.DropTopic)
	case *catalogv1.Command_DisownUser:
		return t.disownUser(k.DisownUser)
	case *catalogv1.Command_CreateView:
		return t.createView(k.CreateView)
	case *catalogv1.Command_AlterView:
		return t.alterView(k.AlterView)
	case *catalogv1.Command_DropView:
		return t.dropView(k.DropView)
	case *catalogv1.Command_CreateType:
		return t.createType(k.CreateType)
	case *catalogv1.Command_AlterType:
		return t.alterType(k.AlterType)
	case *catalogv1.Command_DropType:
		return t.dropType(k.DropType)
	}
	return t.backupCommand(c)
}

// backupCommand applies what backups and restores tell.
func (t *transaction) backupCommand(c *catalogv1.Command) (*catalogv1.ApplyResponse, error) {
	switch k := c.GetCommand().(type) {
	case *catalogv1.Command_RecordBackup:
		return t.recordBackup(k.RecordBackup)
	case *catalogv1.Command_RestoreTable:
		return t.restoreTable(k.RestoreTable)
	case *catalogv1.Command_RestoreTopic:
		return t.restoreTopic(k.RestoreTopic)
	case *catalogv1.Command_RestoreVersions:
		return t.restoreVersions(k.RestoreVersions)
	case *catalogv1.Command_FinishRestore:
		return t.finishRestore(k.FinishRestore)
	case *catalogv1.Command_AbandonRestore:
		return t.abandonRestore(k.AbandonRestore.GetRestoreId())
	case *catalogv1.Command_RestoreAccounts:
		return t.restoreAccounts(k.RestoreAccounts)
	case *catalogv1.Command_DestroyUserKey:
		return t.destroyUserKey(k.DestroyUserKey)
	case *catalogv1.Command_CreateUserKeys:
		return t.createUserKeys(k.CreateUserKeys)
	}
	// An entry of a newer version: this replica cannot know what it leaves out.
	return nil, dberr.New(dberr.Corrupt, "a catalog command this version does not know")
}

// edit returns the model to change, a copy the first time.
func (t *transaction) edit() *model {
	if !t.owned {
		t.model = t.model.clone()
		t.owned = true
	}
	return t.model
}

func (t *transaction) emit(e *catalogv1.WatchResponse) {
	t.edit() // the version moves
	t.events = append(t.events, e)
}

func (t *transaction) bucket(name []byte) *bbolt.Bucket { return t.tx.Bucket(name) }

func unchanged() (*catalogv1.ApplyResponse, error) { return &catalogv1.ApplyResponse{}, nil }

func changed() *catalogv1.ApplyResponse { return &catalogv1.ApplyResponse{Changed: true} }

// Applied is the index of the last command applied.
func (s *State) Applied() uint64 { return s.applied.Load() }

// MakeDurable has nothing to do: every transaction is synced before it is visible. Raft counts an entry as applied
// that was refused; a snapshot behind it would make the next start skip it.
func (s *State) MakeDurable(uint64) error {
	if s.broken.Load() {
		return errFailed
	}
	return nil
}

// WriteSnapshot writes the bbolt file as of now, and tells at what the applied index in it is.
func (s *State) WriteSnapshot(w io.Writer, at func(applied uint64) error) error {
	return s.file.View(func(tx *bbolt.Tx) error {
		if err := at(number(tx.Bucket(bucketMeta), keyApplied)); err != nil {
			return err
		}
		_, err := tx.WriteTo(w)
		return err
	})
}

// Torn is never true: a restore takes effect by one rename.
func (s *State) Torn() (bool, error) { return false, nil }

// Restore replaces the file by what WriteSnapshot wrote elsewhere. r must fail where the stream is incomplete, as the group's does.
func (s *State) Restore(r io.Reader) error {
	if s.broken.Load() {
		return errFailed
	}
	return s.file.Replace(r)
}

// Compact leaves nothing in the file of what was removed from it.
func (s *State) Compact() error {
	if s.broken.Load() {
		return errFailed
	}
	return s.file.Compact()
}

// Checksum returns the sum at the entry at index, which Service.Verify appended, waiting for it.
func (s *State) Checksum(ctx context.Context, index uint64) (catalogfile.Sum, error) {
	if err := s.WaitVersion(ctx, index); err != nil {
		return catalogfile.Sum{}, err
	}
	return s.file.Checksum(ctx, index)
}

const (
	// requestIDBytes is the length of a command's request id.
	requestIDBytes = 16
	// requestsMax is how many answers are kept. A caller tries a command again for seconds; with a hundred
	// commands a second this is most of a minute.
	requestsMax = 4096
)

// What an outcome begins with.
const (
	outcomeResponse = 1 // an ApplyResponse follows
	outcomeRefusal  = 2 // the length of the code, the code and the text follow
)

// recall is the answer the request got, nil if it is not known.
func (t *transaction) recall(id []byte) (*Result, error) {
	raw := t.bucket(bucketRequests).Get(id)
	if raw == nil {
		return nil, nil
	}
	if len(raw) < 8 {
		return nil, dberr.New(dberr.Corrupt, "the answer of a request has %d bytes", len(raw))
	}
	return decodeOutcome(raw[8:])
}

// Answered reports whether a request of that id has its answer, which a repetition gets.
func (s *State) Answered(id []byte) (known bool, err error) {
	if len(id) == 0 {
		return false, nil
	}
	err = s.file.View(func(tx *bbolt.Tx) error {
		known = tx.Bucket(bucketRequests).Get(id) != nil
		return nil
	})
	return known, err
}

// remember keeps an answer and forgets the oldest one above requestsMax.
func (t *transaction) remember(id []byte, r *Result) error {
	raw, err := appendOutcome(binary.BigEndian.AppendUint64(nil, t.index), r)
	if err != nil {
		return err
	}
	requests, order, meta := t.bucket(bucketRequests), t.bucket(bucketRequestLog), t.bucket(bucketMeta)
	if err := requests.Put(id, raw); err != nil {
		return err
	}
	if err := order.Put(raw[:8], id); err != nil {
		return err
	}
	n := number(meta, keyRequests) + 1
	for ; n > requestsMax; n-- {
		index, oldest := order.Cursor().First()
		if index == nil {
			return dberr.New(dberr.Corrupt, "the catalog counts %d requests and lists none", n)
		}
		if err := requests.Delete(oldest); err != nil {
			return err
		}
		if err := order.Delete(index); err != nil {
			return err
		}
	}
	return putNumber(meta, keyRequests, n)
}

func appendOutcome(dst []byte, r *Result) ([]byte, error) {
	if r.Err == nil {
		return stored.MarshalAppend(append(dst, outcomeResponse), r.Response)
	}
	code := dberr.CodeOf(r.Err)
	dst = append(dst, outcomeRefusal, byte(len(code)))
	return append(append(dst, code...), r.Err.Error()...), nil
}

func decodeOutcome(src []byte) (*Result, error) {
	switch {
	case len(src) > 0 && src[0] == outcomeResponse:
		resp := &catalogv1.ApplyResponse{}
		if err := proto.Unmarshal(src[1:], resp); err != nil {
			return nil, dberr.New(dberr.Corrupt, "the answer of a request: %w", err)
		}
		return &Result{Response: resp}, nil
	case len(src) > 1 && src[0] == outcomeRefusal && len(src) >= 2+int(src[1]):
		code, text := src[2:2+int(src[1])], src[2+int(src[1]):]
		return &Result{Err: dberr.New(dberr.Code(code), "%s", text)}, nil
	}
	return nil, dberr.New(dberr.Corrupt, "the answer of a request is of no known kind")
}

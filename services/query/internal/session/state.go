package session

// The value of a setting is the first of these that exists: its newest change in the open transaction, its value in the
// session, the value that the client connected with, and its default. A transaction only appends changes, so ROLLBACK
// TO truncates that list, ROLLBACK drops it, and COMMIT applies the changes that are not local.

import (
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// edit returns the state for changing it. The request's state is shared with the gateway, so it is copied first.
func (s *step) edit() *queryv1.SessionState {
	if !s.edited {
		s.state, s.edited = proto.CloneOf(s.state), true
	}
	return s.state
}

// lookup returns the value of a setting, whose name is in lower case. It returns false for an unknown name.
func (s *step) lookup(name string) (string, bool) {
	value, ok := s.state.GetValues()[name]
	for _, c := range slices.Backward(s.state.GetTransaction().GetChanges()) {
		if c.GetName() == name {
			value, ok = c.GetValue(), c.Value != nil
			break
		}
	}
	if !ok {
		value, ok = s.state.GetInitial()[name]
	}
	if ok {
		return value, true
	}
	known, ok := settings[name]
	switch {
	case known.ofTransaction:
		return s.lookup(defaultPrefix + name)
	case known.derive != nil:
		return known.derive(s), true
	}
	return known.initial, ok
}

func (s *step) show(name string) string {
	value, _ := s.lookup(name)
	return value
}

// record changes a setting. A nil value resets it.
func (s *step) record(name string, value *string, local bool) {
	change := &queryv1.SettingChange{Name: name, Value: value, Local: local}
	t := s.edit().GetTransaction()
	if t == nil {
		apply(s.state, change)
		return
	}
	// Changes that nothing can return to are dropped, so that a loop of SETs does not grow the state.
	t.Changes = append(dropChanges(t.GetChanges(), undoable(t), func(c *queryv1.SettingChange) bool {
		return c.GetName() == name && (c.GetLocal() || !local)
	}), change)
}

// undoable is the number of changes that ROLLBACK TO can return to.
func undoable(t *queryv1.SessionTransaction) int {
	if n := len(t.GetSavepoints()); n > 0 {
		return int(t.GetSavepoints()[n-1].GetChanges())
	}
	return 0
}

// dropChanges removes the changes that match, except among the first kept.
func dropChanges(changes []*queryv1.SettingChange, kept int, match func(*queryv1.SettingChange) bool) []*queryv1.SettingChange {
	return changes[:kept+len(slices.DeleteFunc(changes[kept:], match))]
}

func apply(state *queryv1.SessionState, c *queryv1.SettingChange) {
	if c.Value == nil {
		delete(state.Values, c.GetName())
		return
	}
	if state.Values == nil {
		state.Values = map[string]string{}
	}
	state.Values[c.GetName()] = c.GetValue()
}

// committed is the state after COMMIT.
func committed(state *queryv1.SessionState) *queryv1.SessionState {
	out := proto.CloneOf(state)
	out.Transaction = nil
	for _, c := range state.GetTransaction().GetChanges() {
		if !c.GetLocal() {
			apply(out, c)
		}
	}
	return out
}

// changedNames lists the settings that the session or its transaction has changed.
func (s *step) changedNames() []string {
	names := slices.Collect(maps.Keys(s.state.GetValues()))
	for _, c := range s.state.GetTransaction().GetChanges() {
		names = append(names, c.GetName())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// allSettings are those that current_setting and pg_backend_pid read.
func (s *step) allSettings() map[string]string {
	out := map[string]string{"pg_backend_pid": strconv.FormatUint(uint64(s.state.GetProcessId()), 10)}
	for name, known := range settings {
		out[name] = known.initial
		if known.derive != nil {
			out[name] = known.derive(s)
		}
	}
	state := s.state
	maps.Copy(out, state.GetInitial())
	original := maps.Clone(out)
	maps.Copy(out, state.GetValues())
	for _, c := range state.GetTransaction().GetChanges() {
		if value, ok := original[c.GetName()]; c.Value == nil && ok {
			out[c.GetName()] = value
		} else if c.Value == nil {
			delete(out, c.GetName())
		} else {
			out[c.GetName()] = c.GetValue()
		}
	}
	for _, name := range transactionSettings {
		out[name] = s.show(name)
	}
	return out
}

// Clients are told of these settings when they connect, and of the first list again when they change.
var (
	reportedVariable = []string{"application_name", "datestyle", "default_transaction_read_only"}
	reportedAtStart  = append([]string{"server_version", "server_encoding", "client_encoding", "is_superuser", "session_authorization",
		"intervalstyle", "timezone", "integer_datetimes", "standard_conforming_strings", "in_hot_standby"}, reportedVariable...)
)

// session derives what the gateway needs from the state.
func (s *step) session() *queryv1.Session {
	out := &queryv1.Session{State: s.state, Namespace: s.requestNamespace(), ReadOnly: s.show(readOnly) == on,
		StatementTimeoutMs: s.milliseconds("statement_timeout"), Implicit: s.state.GetTransaction().GetImplicit()}
	t, level := s.state.GetTransaction(), s.show(isolation)
	if out.GetReadOnly() || t != nil && (level == serializable || level == repeatableRead) {
		out.Settings = map[string]string{readOnly: s.show(readOnly), isolation: level}
	}
	reported := reportedVariable
	if s.req.GetStart() != nil {
		reported = reportedAtStart
	}
	for _, name := range reported {
		out.Reported = append(out.Reported, &queryv1.Setting{Name: shownName(name), Value: s.show(name)})
	}
	if slices.ContainsFunc(t.GetChanges(), func(c *queryv1.SettingChange) bool { return !c.GetLocal() }) {
		after := *s
		after.state = committed(s.state)
		out.Committed = after.session()
	}
	return out
}

// milliseconds is the value of a setting that holds a duration.
func (s *step) milliseconds(name string) uint64 {
	d, _ := parseDuration(s.show(name)) // readDuration has accepted it
	return uint64(d.Milliseconds())
}

package session

// The functions that read or change the session: set_config, current_setting and the advisory locks. select.go finds
// their calls.

import (
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	queryv1 "github.com/kalamdb/kalamdb-go/proto/query/v1"
)

// function declares one session function.
type function struct {
	// signatures are the types of its arguments. They differ in length.
	signatures [][]uint32
	// boolean: it returns BOOLEAN. The others return TEXT, which is empty where PostgreSQL returns void.
	boolean bool
	// readsOnly: ordinary statements can call it too.
	readsOnly bool
	// transactionScoped: its effect may end with the transaction.
	transactionScoped bool
	// call gets nil for NULL. It returns nil after it has asked the gateway a question.
	call func(s *step, args []*string) (*queryv1.Param, error)
}

var functions = withAdvisoryLocks(map[string]*function{
	// PostgreSQL's is_local is BOOLEAN. Released versions describe it as TEXT, and drivers encode by that type.
	"set_config":      {signatures: [][]uint32{{catalog.OIDText, catalog.OIDText, catalog.OIDText}}, transactionScoped: true, call: setConfig},
	"current_setting": {signatures: [][]uint32{{catalog.OIDText}, {catalog.OIDText, catalog.OIDBool}}, readsOnly: true, call: currentSetting},
})

func changesSession(name string) bool { return functions[name] != nil && !functions[name].readsOnly }

// readsSettings reports whether a function needs all settings when an ordinary statement calls it.
func readsSettings(name string) bool { return name == "current_setting" || name == "pg_backend_pid" }

func setConfig(s *step, args []*string) (*queryv1.Param, error) {
	if args[0] == nil {
		return nil, dberr.New(dberr.InvalidArgument, "SET requires parameter name").With(dberr.FieldState, "22004")
	}
	name := strings.ToLower(*args[0])
	local, err := isTrue(args[2])
	switch {
	case err != nil:
	case args[1] == nil:
		if err = s.reset(name, local); err == nil {
			if _, ok := s.lookup(name); !ok { // As in PostgreSQL, the client's own setting becomes empty.
				err = s.set(name, "", local)
			}
		}
	default:
		err = s.set(name, *args[1], local)
	}
	return text(s.show(name)), err
}

func currentSetting(s *step, args []*string) (*queryv1.Param, error) {
	if args[0] == nil || args[len(args)-1] == nil {
		return null, nil
	}
	if value, ok := s.lookup(strings.ToLower(*args[0])); ok {
		return text(value), nil
	}
	if len(args) == 2 {
		if missingOK, err := isTrue(args[1]); missingOK || err != nil {
			return null, err
		}
	}
	return nil, unknownSetting(*args[0])
}

func isTrue(arg *string) (bool, error) {
	if arg == nil {
		return false, nil
	}
	value, err := readSwitch(strings.TrimSpace(*arg))
	if err != nil {
		return false, dberr.New(dberr.InvalidArgument, "invalid input syntax for type boolean: \"%s\"", *arg)
	}
	return value == on, nil
}

// withAdvisoryLocks adds PostgreSQL's eleven advisory lock functions.
func withAdvisoryLocks(all map[string]*function) map[string]*function {
	const wait, try = queryv1.LockOperation_LOCK_OPERATION_WAIT, queryv1.LockOperation_LOCK_OPERATION_TRY
	for suffix, shared := range map[string]bool{"": false, "_shared": true} {
		all["pg_advisory_lock"+suffix] = lockFunction(wait, shared, false)
		all["pg_advisory_xact_lock"+suffix] = lockFunction(wait, shared, true)
		all["pg_try_advisory_lock"+suffix] = lockFunction(try, shared, false)
		all["pg_try_advisory_xact_lock"+suffix] = lockFunction(try, shared, true)
		all["pg_advisory_unlock"+suffix] = lockFunction(queryv1.LockOperation_LOCK_OPERATION_RELEASE, shared, false)
	}
	unlockAll := lockFunction(queryv1.LockOperation_LOCK_OPERATION_RELEASE_ALL, false, false)
	unlockAll.signatures = [][]uint32{{}}
	all["pg_advisory_unlock_all"] = unlockAll
	return all
}

func lockFunction(operation queryv1.LockOperation, shared, ofTransaction bool) *function {
	releases := operation == queryv1.LockOperation_LOCK_OPERATION_RELEASE
	f := &function{signatures: [][]uint32{{catalog.OIDInt8}, {catalog.OIDInt8, catalog.OIDInt8}}, transactionScoped: ofTransaction,
		boolean: releases || operation == queryv1.LockOperation_LOCK_OPERATION_TRY}
	f.call = func(s *step, args []*string) (*queryv1.Param, error) {
		key, err := lockKey(s.state.GetDatabase(), args)
		if key == "" {
			return null, err
		}
		done := s.answer()
		switch {
		case done == nil:
			lock := &queryv1.AdvisoryLock{Operation: operation, Key: key, Shared: shared, TimeoutMs: s.milliseconds("lock_timeout")}
			if ofTransaction {
				lock.Scope = s.state.GetTransaction().GetScope()
			}
			s.resp.Question = &queryv1.StepResponse_Lock{Lock: lock}
		case !f.boolean:
			return text(""), nil
		case releases && !done.GetBoolean() && shared:
			s.warn("01000", "you don't own a lock of type ShareLock")
		case releases && !done.GetBoolean():
			s.warn("01000", "you don't own a lock of type ExclusiveLock")
		}
		return done, nil
	}
	return f
}

// lockKey names a lock by its database and its numbers. It is empty if a number is NULL.
func lockKey(database string, args []*string) (string, error) {
	key := database
	for _, arg := range args {
		if arg == nil {
			return "", nil
		}
		n, err := strconv.ParseInt(strings.TrimSpace(*arg), 10, 64)
		if err != nil {
			return "", dberr.New(dberr.InvalidArgument, "invalid input syntax for type bigint: \"%s\"", *arg)
		}
		key += "," + strconv.FormatInt(n, 10)
	}
	return key, nil
}

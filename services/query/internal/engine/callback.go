package engine

import (
	"log/slog"
	"runtime"
	"runtime/debug"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// broken has a panic of ours end the statement whose rows it met, and no other: a callback runs below DuckDB's frames, often on a thread of its own, where
// the panic would end the program. Defer it; tell gives the error to DuckDB.
func broken(log *slog.Logger, tell func(error)) {
	if p := recover(); p != nil {
		log.Error("a callback of the SQL engine panicked", "panic", p, "stack", string(debug.Stack()))
		tell(dberr.New(dberr.Internal, "internal fault while the statement was computed; see the server's log"))
	}
}

// guest keeps Go's scheduler from starting threads from the one that DuckDB calls on: they would inherit its low priority, and serve requests with it from
// then on. Call the result at the callback's end.
func guest() (leave func()) {
	runtime.LockOSThread() // a locked thread has another one start what is needed
	return runtime.UnlockOSThread
}

// Package longwork lets short requests go before those that compute for long. Long ones compute piece by piece, a bounded number at a time, on threads that the
// system serves after others; when several users have long ones, the users take turns.
package longwork

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kalamdb/kalamdb-go/internal/machine"
)

const (
	// soon is how long work may compute before it counts as long.
	soon = 2 * time.Millisecond
	// waitMax is how long a piece waits for its turn at most, in case the work that has one waits for this.
	waitMax = time.Second
	// pieceRows are the rows of a piece: some milliseconds of work. Work about more rows is long.
	pieceRows = 1024
)

// Queue has the turns of one kind of work. Work of one queue may wait for that of another, but for no other of its own.
type Queue struct {
	waited atomic.Int64 // nanoseconds, of all pieces

	mu    sync.Mutex // guards what follows
	free  int
	users map[string][]chan struct{} // the pieces that wait, by user
	next  []string                   // these users, in the order of their turns
}

// New makes a queue that lets as many pieces compute at a time as there are processors, and one more, as some wait for memory or the disk.
func New() *Queue { return Of(machine.Processors() + 1) }

// Of makes a queue with so many turns.
func Of(turns int) *Queue { return &Queue{free: turns, users: map[string][]chan struct{}{}} }

// Metrics are those of a role's queue.
func (q *Queue) Metrics(role string) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "kalamdb_" + role + "_long_waiting",
			Help: "Long-running statements that are waiting for a CPU because short statements have priority."}, func() float64 { return float64(q.waiting()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "kalamdb_" + role + "_long_wait_seconds_total",
			Help: "Total time that long-running statements have waited for a CPU."}, func() float64 { return time.Duration(q.waited.Load()).Seconds() }),
	}
}

func (q *Queue) waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := 0
	for _, line := range q.users {
		n += len(line)
	}
	return n
}

// Work is what one statement computes, in one goroutine. Without a queue, as the zero value and nil have none, it is done at once.
type Work struct {
	queue *Queue
	user  string
	turn  bool
	// long is set once the work has computed for long.
	long atomic.Bool
}

// Begin notes work for a user.
func (q *Queue) Begin(user string) *Work { return &Work{queue: q, user: user} }

// BeginRows is Begin for work about n rows. It is nil, which is done at once, when they are few.
func (q *Queue) BeginRows(user string, n int) *Work {
	if n <= pieceRows {
		return nil
	}
	return q.Begin(user)
}

// Do computes a piece of work that is known to be long.
func (w *Work) Do(piece func()) { w.on(machine.Behind, piece) }

// Steadily is Do for a piece that can take any time, and calls Pause now and then. It always gets some of a processor.
func (w *Work) Steadily(piece func()) { w.on(machine.BehindSteadily, piece) }

func (w *Work) on(thread func(work func()), piece func()) {
	if w == nil || w.queue == nil {
		piece()
		return
	}
	w.take()
	defer w.leave()
	thread(piece)
}

// Hold has a turn while piece waits for something else than a processor, such as a disk.
func (w *Work) Hold(piece func()) {
	if w != nil && w.queue != nil {
		w.take()
		defer w.leave()
	}
	piece()
}

// Try computes a piece of work that may be short. It waits for no turn, and goes behind others once it is long.
func (w *Work) Try(piece func()) {
	switch {
	case w == nil || w.queue == nil:
		piece()
	case w.long.Load():
		w.Do(piece)
	default:
		defer w.leave() // there may be a turn since a pause
		machine.BehindLater(soon, &w.long, piece)
	}
}

// Rows computes a piece of a write, with which n rows are done. The first rows are computed at once, as most statements have no others. Keys of rows may be
// reserved meanwhile, and others wait for them.
func (w *Work) Rows(n int, piece func()) {
	if n <= pieceRows {
		piece()
		return
	}
	w.on(machine.BehindSteadily, piece)
}

// Pieces computes n rows, piece by piece, until one fails.
func (w *Work) Pieces(n int, piece func(from, to int) error) (err error) {
	for from := 0; from < n && err == nil; from += pieceRows {
		to := min(from+pieceRows, n)
		w.Rows(to, func() { err = piece(from, to) })
	}
	return err
}

// Long reports whether the work has computed for long.
func (w *Work) Long() bool { return w.long.Load() }

// Pause lets others compute while a piece waits, as for rows. Call the result when it goes on.
func (w *Work) Pause() (resume func()) {
	if w == nil || w.queue == nil {
		return func() {}
	}
	had := w.turn
	w.leave()
	return func() {
		if had || w.long.Load() {
			w.take()
		}
	}
}

func (w *Work) take() { w.turn = w.queue.take(w.user) }

func (w *Work) leave() {
	if w.turn {
		w.turn = false
		w.queue.leave()
	}
}

// take waits for a turn. When that takes too long, there is none, and the piece computes all the same.
func (q *Queue) take(user string) bool {
	turn := q.line(user)
	if turn == nil {
		return true
	}
	began := time.Now()
	defer func() { q.waited.Add(int64(time.Since(began))) }()
	late := time.NewTimer(waitMax)
	defer late.Stop()
	select {
	case <-turn:
		return true
	case <-late.C:
	}
	return !q.giveUp(user, turn)
}

// line takes a free turn, or has the user wait for one.
func (q *Queue) line(user string) (turn chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.free > 0 {
		q.free--
		return nil
	}
	turn = make(chan struct{})
	if len(q.users[user]) == 0 {
		q.next = append(q.next, user)
	}
	q.users[user] = append(q.users[user], turn)
	return turn
}

// giveUp leaves the line; false when the turn has just come.
func (q *Queue) giveUp(user string, turn chan struct{}) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	line := q.users[user]
	i := slices.Index(line, turn)
	if i < 0 {
		return false
	}
	if q.users[user] = slices.Delete(line, i, i+1); len(line) == 1 {
		delete(q.users, user)
		q.next = slices.DeleteFunc(q.next, func(u string) bool { return u == user })
	}
	return true
}

// leave gives the turn to the next user with a waiting piece.
func (q *Queue) leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.next) == 0 {
		q.free++
		return
	}
	user := q.next[0]
	q.next = q.next[1:]
	line := q.users[user]
	close(line[0])
	if len(line) == 1 {
		delete(q.users, user)
		return
	}
	q.users[user] = line[1:]
	q.next = append(q.next, user)
}

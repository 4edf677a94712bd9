package engine

import (
	"context"
	"io"
	"runtime"
	"syscall"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
)

// threads is a table whose reader looks at the threads that Go starts while DuckDB calls.
type threads struct {
	t       *testing.T
	want    int
	callers map[int]bool
	release chan struct{}
}

// Next goes on until two of DuckDB's threads have called.
func (r *threads) Next(context.Context) (arrow.RecordBatch, error) {
	r.callers[syscall.Gettid()] = true
	for range 32 { // more than are idle
		got := make(chan int)
		go func() {
			runtime.LockOSThread() // never unlocked: the next goroutine needs another thread
			p, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
			if err != nil {
				p = -1
			}
			got <- p
			<-r.release
		}()
		if p := <-got; p != r.want {
			r.t.Errorf("a thread of Go has priority %d, want %d", p, r.want)
		}
	}
	if len(r.callers) > 1 {
		return nil, io.EOF
	}
	b := array.NewInt64Builder(memory.DefaultAllocator)
	defer b.Release()
	b.AppendValues(make([]int64, vectorRows), nil)
	column := b.NewArray()
	defer column.Release()
	return array.NewRecordBatch(arrow.NewSchema([]arrow.Field{{Name: "a", Type: arrow.PrimitiveTypes.Int64}}, nil), []arrow.Array{column}, vectorRows), nil
}

func (r *threads) Release() {}

// TestGoStartsNoThreadsWithDuckDBsPriority: requests would run on them, behind everything else.
func TestGoStartsNoThreadsWithDuckDBsPriority(t *testing.T) {
	e := newEngine(t, Config{Threads: 4})
	want, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if err != nil {
		t.Fatal(err)
	}
	r := &threads{t: t, want: want, callers: map[int]bool{}, release: make(chan struct{})}
	defer close(r.release)
	table := Table{Columns: []Column{{Name: "a", Type: catalog.Type{Kind: catalog.BigInt}}},
		Open: func(context.Context, []int) (Reader, error) { return r, nil }}
	if _, err := collect(t, e, Statement{SQL: "SELECT sum(a)::BIGINT FROM kalam_scan(0)", Tables: []Table{table}}); err != nil {
		t.Fatal(err)
	}
}

package storageclient

import (
	"context"
	"sync"
	"time"
)

// Scan is what one scan of a measured statement has read so far.
type Scan struct {
	Table, Shard uint32
	Rows         int64
	// Took is the time in which the statement waited for rows.
	Took time.Duration
}

// Measures are the scans of a statement, in the order they were opened.
type Measures struct {
	mu    sync.Mutex
	scans []*Scan
}

type measuresKey struct{}

// Measure returns a context whose scans are noted.
func Measure(ctx context.Context) (context.Context, *Measures) {
	m := &Measures{}
	return context.WithValue(ctx, measuresKey{}, m), m
}

// Measuring returns the measures of a context; nil if it has none.
func Measuring(ctx context.Context) *Measures {
	m, _ := ctx.Value(measuresKey{}).(*Measures)
	return m
}

// Add notes a scan that was a part of a plan on a storage node. It has no time of its own.
func (m *Measures) Add(s Scan) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.scans = append(m.scans, &s)
}

// Scans copies what was noted.
func (m *Measures) Scans() []Scan {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]Scan, len(m.scans))
	for i, s := range m.scans {
		out[i] = *s
	}
	return out
}

// measured is one scan being noted; the zero value notes nothing.
type measured struct {
	in   *Measures
	scan *Scan
}

// tableRequest is a request that reads one table in one shard.
type tableRequest interface {
	GetTableId() uint32
	GetShard() uint32
}

func measure(ctx context.Context, req tableRequest, began time.Time) measured {
	in := Measuring(ctx)
	if in == nil {
		return measured{}
	}
	m := measured{in, &Scan{Table: req.GetTableId(), Shard: req.GetShard()}}
	in.mu.Lock()
	in.scans = append(in.scans, m.scan)
	in.mu.Unlock()
	m.add(0, began)
	return m
}

func (m measured) add(rows int64, began time.Time) {
	if m.in == nil {
		return
	}
	m.in.mu.Lock()
	defer m.in.mu.Unlock()
	m.scan.Rows, m.scan.Took = m.scan.Rows+rows, m.scan.Took+time.Since(began)
}

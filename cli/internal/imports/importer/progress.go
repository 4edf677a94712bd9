package importer

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// progress shows how far an import is, on one line.
type progress struct {
	w io.Writer
	// share is how much is read, from 0 to 1; nil for a pipe.
	share func() float64
	began time.Time
	last  time.Time
	first uint64 // rows of earlier attempts
	rows  uint64
}

const (
	// showEvery is how often the line changes.
	showEvery = 100 * time.Millisecond
	barWidth  = 30
)

func newProgress(w io.Writer, f *file, source table.Source) *progress {
	p := &progress{w: w, began: time.Now()}
	if s, ok := source.(table.Progressing); ok {
		p.share = s.Progress
	} else if f.size > 0 {
		p.share = func() float64 { return float64(f.read.Load()) / float64(f.size) }
	}
	return p
}

func (p *progress) show(rows uint64) {
	p.rows = rows
	if p.w == nil || time.Since(p.last) < showEvery {
		return
	}
	p.last = time.Now()
	rate := float64(rows-p.first) / time.Since(p.began).Seconds()
	line := fmt.Sprintf("%s rows, %s a second", thousands(rows), thousands(uint64(rate)))
	if p.share != nil {
		part := min(p.share(), 1)
		done := int(part * barWidth)
		line = fmt.Sprintf("%s%s %3.0f %%  %s", strings.Repeat("█", done), strings.Repeat("░", barWidth-done), part*100, line)
	}
	_, _ = fmt.Fprintf(p.w, "\r%s\x1b[K", line) // the import goes on without it
}

func (p *progress) end() {
	if p.w != nil && !p.last.IsZero() {
		_, _ = fmt.Fprint(p.w, "\r\x1b[K")
	}
}

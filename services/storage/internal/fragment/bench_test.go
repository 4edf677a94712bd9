//go:build unix

package fragment_test

import (
	"flag"
	"syscall"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/rowform"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/fragment"
)

var conversationCount = flag.Int("conversations", 200, "conversations of 100 messages in the benchmarks")

// BenchmarkEveryday runs short plans on rows in the memtable, in the files of the hot store, and in segments.
func BenchmarkEveryday(b *testing.B) {
	for _, order := range []string{"adjacent", "mixed"} {
		b.Run(order, func(b *testing.B) {
			c := newChat(b, *conversationCount, order == "mixed")
			c.Model = nil // it would slow the garbage collector
			b.Run("memtable", c.benchmark)
			check(b, c.Hot.Flush())
			b.Run("files", c.benchmark)
			for _, table := range c.tables {
				c.FlushTable(table)
			}
			b.Run("cold", c.benchmark)
		})
	}
}

// processorTime is that of the process. Unlike the clock, it depends little on other programs.
func processorTime(b *testing.B) int64 {
	var usage syscall.Rusage
	check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

func (c *chat) benchmark(b *testing.B) {
	server := c.server(b, fragment.Config{})
	for _, s := range []struct {
		name  string
		build shape
	}{{"byKey", byKey}, {"newest", newest}, {"byAuthor", byAuthor}, {"withAuthors", withAuthors}, {"list", conversationList}, {"lateral", lateralList}} {
		b.Run(s.name, func(b *testing.B) {
			req := c.request(b, s.build, 0)
			req.Form = &storagev1.RowForm{Format: storagev1.RowFormat_ROW_FORMAT_POSTGRES}
			b.ReportAllocs()
			began := processorTime(b)
			defer func() { b.ReportMetric(float64(processorTime(b)-began)/float64(b.N), "cpu-ns/op") }()
			for i := 0; b.Loop(); i++ {
				req.Params = datum.Append(req.Params[:0], datum.Int(int64(i*7919%c.conversations)))
				resp, err := server.RunPlan(b.Context(), req)
				if err != nil || resp.GetRowCount() == 0 {
					b.Fatal(resp, err)
				}
				rowform.Leave(resp.GetRows())
			}
		})
	}
}

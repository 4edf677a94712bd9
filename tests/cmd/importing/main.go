// Command importing measures kalam import beside psql's \copy into PostgreSQL, with real chat messages and with a multiple of them. The runs are
// interleaved, each has a new server, and each checks that all rows arrived.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	data := flag.String("data", "", "folder with messages.ndjson.gz")
	bins := flag.String("bin", "bin", "folder with kalamdb and kalam; several, with commas between them, are compared")
	sizes := flag.String("times", "1,10", "how often the files repeat the messages")
	reps := flag.Int("reps", 7, "runs of each import")
	flag.Parse()
	if err := run(ctx, filepath.Join(*data, "messages.ndjson.gz"), strings.Split(*bins, ","), strings.Split(*sizes, ","), max(*reps, 1)); err != nil {
		fmt.Fprintln(os.Stderr, "importing:", err)
		os.Exit(1)
	}
}

// series is one way to import one file, and its runs.
type series struct {
	name    string
	rows    int
	run     func(dir string) (sample, error)
	samples []sample
	// postgres has the same rows. smallest is the same way with the first size.
	postgres, smallest *series
}

func run(ctx context.Context, source string, bins, sizes []string, reps int) (err error) {
	dir, err := os.MkdirTemp("", "kalamdb-import-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := os.Chmod(dir, 0o711); err != nil { // PostgreSQL runs under an account of its own
		return err
	}
	var all []*series
	for _, size := range sizes {
		times, err := strconv.Atoi(size)
		if err != nil || times < 1 {
			return fmt.Errorf("-times has %q, which is no positive number", size)
		}
		f, err := writeFiles(source, dir, times)
		if err != nil {
			return err
		}
		ways := waysFor(ctx, f, bins)
		all = append(all, ways...)
		for i, s := range ways {
			s.postgres, s.smallest = ways[0], all[i]
		}
	}
	for range reps {
		for _, s := range all {
			one, err := inNewFolder(dir, s.run)
			if err != nil {
				return fmt.Errorf("%s, %d rows: %w", s.name, s.rows, err)
			}
			s.samples = append(s.samples, one)
		}
	}
	return report(all)
}

// waysFor lists the ways to import the files, PostgreSQL's first.
func waysFor(ctx context.Context, f files, bins []string) []*series {
	ways := []*series{{name: `psql \copy, CSV`, rows: f.rows, run: func(dir string) (sample, error) { return intoPostgres(ctx, dir, f.csv, f.rows) }}}
	for _, bin := range bins {
		for _, in := range []struct{ format, file string }{{"CSV", f.csv}, {"JSON Lines by gzip", f.json}} {
			ways = append(ways, &series{name: filepath.Join(bin, "kalam") + " import, " + in.format, rows: f.rows,
				run: func(dir string) (sample, error) { return intoKalam(ctx, bin, dir, in.file, f.rows) }})
		}
	}
	return ways
}

// sorted is one figure of all runs, ascending.
func (s *series) sorted(figure func(sample) float64) []float64 {
	values := make([]float64, len(s.samples))
	for i, one := range s.samples {
		values[i] = figure(one)
	}
	slices.Sort(values)
	return values
}

func (s *series) median(figure func(sample) float64) float64 {
	return s.sorted(figure)[len(s.samples)/2]
}

func report(all []*series) error {
	wall := func(s sample) float64 { return s.wall.Seconds() }
	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(out, "medians\trows\tseconds\tleast to most\t× PostgreSQL\t× first size\tclient's CPU\tserver's CPU\tclient's MB") // Flush reports errors
	for _, s := range all {
		server := "-"
		if s != s.postgres {
			server = fmt.Sprintf("%.2f", s.median(func(s sample) float64 { return s.server.Seconds() }))
		}
		walls, seconds := s.sorted(wall), s.median(wall)
		_, _ = fmt.Fprintf(out, "%s\t%d\t%.3f\t%.2f to %.2f\t%.2f\t%.1f\t%.2f\t%s\t%.0f\n", s.name, s.rows, seconds, walls[0], walls[len(walls)-1],
			seconds/s.postgres.median(wall), seconds/s.smallest.median(wall), s.median(func(s sample) float64 { return s.client.Seconds() }), server,
			s.median(func(s sample) float64 { return float64(s.clientBytes) / (1 << 20) }))
	}
	return out.Flush()
}

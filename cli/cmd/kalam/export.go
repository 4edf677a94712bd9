package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/exporter"
)

const exportUsage = `kalam export TABLE [FILE]       writes all rows of a table to a file, or to the output
kalam export 'SELECT …' [FILE]  writes those of a query

The file's name tells the format: .csv, .tsv, .json, .jsonl, .parquet or .xlsx. kalam import reads each of them.`

// exporting runs "kalam export".
func exporting(ctx context.Context, args []string) int {
	var user, path string
	var options exporter.Options
	o, f := subcommand("export", exportUsage, func(f *pflag.FlagSet) {
		f.StringVarP(&path, "output", "o", "", "the file; - is the output")
		f.StringVar(&options.Format, "format", "", strings.Join(exporter.Formats, ", "))
		f.StringVar(&user, "user", "", "whose rows; for the roles service, dba and system")
		f.BoolVar(&options.Spreadsheet, "spreadsheet", false, "CSV and TSV for a spreadsheet: an apostrophe keeps texts such as =1+1 from being calculated. .xlsx needs none")
	})
	f.StringVarP(&o.user, "account", "U", "", "who logs in")
	err := f.Parse(withValue(args, "--password"))
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return exitOK
	case err == nil && f.NArg() == 0:
		f.Usage()
		return exitUsage
	case err == nil && (f.NArg() > 2 || f.NArg() == 2 && path != ""):
		err = fmt.Errorf("%q is too much: a SELECT stands in quotes", f.Arg(f.NArg()-1))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "kalam export: %v\nkalam export --help lists the options\n", err)
		return exitUsage
	}
	if f.NArg() == 2 {
		path = f.Arg(1)
	}
	if options.Format == "" {
		options.Format = exporter.FormatOf(path)
	}
	s, err := o.shell(o.flags)
	if err != nil {
		return failed(err)
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	if err := s.Client.Login(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "kalam:", err)
		return exitUnreachable
	}
	sql, err := exporter.Statement(ctx, s.Client, s.Namespace, f.Arg(0))
	if err != nil {
		return failed(err)
	}
	if user != "" {
		sql = "EXECUTE AS USER '" + strings.ReplaceAll(user, "'", "''") + "' (" + sql + ")"
	}
	if path == "" || path == "-" {
		_, err = exporter.Run(ctx, s.Client, sql, s.Namespace, os.Stdout, options)
	} else {
		err = toFile(ctx, s.Client, sql, s.Namespace, path, options)
	}
	if err != nil {
		return failed(err)
	}
	return exitOK
}

// toFile shows a person how far the export is.
func toFile(ctx context.Context, c *api.Client, sql, namespace, path string, o exporter.Options) error {
	person := term.IsTerminal(int(os.Stderr.Fd()))
	shown := time.Now()
	const every = 200 * time.Millisecond
	o.Progress = func(rows int64) {
		if now := time.Now(); person && now.Sub(shown) >= every {
			shown = now
			fmt.Fprintf(os.Stderr, "\r%d rows", rows)
		}
	}
	o.Formulas = func(texts int) {
		fmt.Fprintf(os.Stderr, "Texts that begin with =, +, - or @: %d. A spreadsheet would calculate them. For one, export to .xlsx, or use --spreadsheet.\n", texts)
	}
	rows, err := exporter.ToFile(ctx, c, sql, namespace, path, o)
	if person {
		fmt.Fprint(os.Stderr, "\r\x1b[K")
	}
	if err == nil {
		fmt.Fprintf(os.Stderr, "%d rows exported to %s.\n", rows, path)
	}
	return err
}

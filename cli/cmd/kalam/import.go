package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/importer"
)

const importUsage = `kalam import FILE… brings files into a table: CSV, TSV, JSON, JSON Lines, Parquet, xlsx, and the exports of ChatGPT, Slack, WhatsApp, Telegram and Discord.
It shows what it has found and asks before anything is written. An import that was interrupted goes on when it is run again.

`

// importing runs "kalam import".
func importing(ctx context.Context, args []string) int {
	o, flags := parse()
	var i importer.Options
	f := pflag.NewFlagSet("kalam import", pflag.ContinueOnError)
	f.SortFlags = false
	f.Usage = func() { fmt.Fprint(os.Stderr, importUsage, usages(f)) }
	importFlags(f, &i)
	f.StringVarP(&o.user, "account", "U", "", "who logs in; on the server's machine root, whose password is found by itself")
	for _, name := range []string{"instance", "url", "host", "port", "grpc", "password", "token", "namespace", "config"} {
		f.AddFlag(flags.Lookup(name))
	}
	switch err := f.Parse(withValue(args, "--password")); {
	case errors.Is(err, pflag.ErrHelp):
		return exitOK
	case err != nil:
		fmt.Fprintf(os.Stderr, "kalam import: %v\nkalam import --help lists the options\n", err)
		return exitUsage
	case f.NArg() == 0:
		f.Usage()
		return exitUsage
	}
	s, err := o.shell(flags)
	if err != nil {
		return importFailed(err)
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	login := make(chan error, 1) // the server may take a quarter of a second for it
	go func() { login <- s.Client.LoginShortly(ctx) }()
	im := &importer.Importer{Client: s.Client, Out: os.Stdout, Ready: sync.OnceValue(func() error { return <-login })}
	i.Namespace = o.namespace
	if term.IsTerminal(int(os.Stderr.Fd())) {
		im.Status = os.Stderr
	}
	if term.IsTerminal(int(os.Stdin.Fd())) {
		im.Ask = ask
	}
	home, err := os.UserHomeDir()
	if err != nil {
		home = os.TempDir()
	}
	im.Folder = filepath.Join(home, ".kalam", "imports")
	err = im.RunAll(ctx, i, f.Args())
	if failed := im.Ready(); failed != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "kalam:", failed)
		return exitUnreachable
	}
	if err != nil {
		return importFailed(err)
	}
	return exitOK
}

func importFailed(err error) int {
	fmt.Fprintln(os.Stderr, "kalam import:", err)
	return exitUsage
}

// ask puts a question to a person.
func ask(question string) bool {
	fmt.Printf("%s [y/N] ", question)
	answer, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return false
	}
	answer = strings.ToLower(strings.TrimSpace(answer))
	return answer == "y" || answer == "yes"
}

func importFlags(f *pflag.FlagSet, i *importer.Options) {
	f.StringVarP(&i.Table, "table", "t", "", "the table, made if there is none; the file's name unless told otherwise")
	f.StringVar(&i.AsUser, "user", "", "whose rows they become; for the roles service, dba and system")
	f.BoolVarP(&i.Yes, "yes", "y", false, "write without a question")
	f.BoolVar(&i.DryRun, "dry-run", false, "show the types and first values, and write nothing")
	f.BoolVar(&i.Restart, "restart", false, "import from the beginning, whatever an earlier import has stored")
	f.BoolVar(&i.Shared, "shared", false, "a new table is shared by all accounts, not each user's own")
	f.StringVar(&i.Key, "key", "", "the primary key of a new table")
	f.StringArrayVar(&i.Types, "type", nil, "column=TYPE for a new table; may be given several times")
	f.StringArrayVar(&i.Columns, "column", nil, "name in the file=column of the table; with nothing behind = the column is left out")
	f.StringVar(&i.Dates, "dates", "", "dmy, mdy or ymd, where dates such as 01/02/2025 leave it open")
	f.IntVar(&i.YearsFrom, "years-from", 0, "the first of the hundred years that years of two digits are in, such as 1930")
	f.StringVar(&i.Decimal, "decimal", "", "the decimal sign, . or ,")
	f.StringVar(&i.Sheet, "sheet", "", "the sheet of a workbook, or the list of a JSON file, where several have a table")
	f.StringVar(&i.Range, "range", "", "where the table is, such as A:C or A3:C20, as spreadsheets name cells")
	f.StringVar(&i.Format, "format", "", "csv or json, to read a conversation's export as a plain file")
	f.StringVar(&i.Encoding, "encoding", "", "what a text is saved in, such as windows-1251")
	f.StringVar(&i.Delimiter, "delimiter", "", "what stands between values: one character, tab, or none for one column")
	f.StringVar(&i.Header, "header", "", "yes or no: whether the first row names the columns")
	f.StringVar(&i.Footer, "footer", "", "yes or no: whether last rows that look like notes or totals are such, and are left out")
	f.StringVar(&i.Escapes, "escapes", "", `yes or no: whether \n and \t stand for a new line and a tab, as PostgreSQL and MySQL write them`)
	f.StringVar(&i.Spreadsheet, "spreadsheet", "", `yes or no: whether '=1+1 and ="00123" are written so for a spreadsheet, and stand for =1+1 and 00123`)
	f.StringVar(&i.Null, "null", "", "a text that stands for NULL")
}

package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/api"
	"github.com/kalamdb/kalamdb-go/cli/internal/exporter"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/guess"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/load"
	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
	"github.com/kalamdb/kalamdb-go/cli/internal/script"
	"github.com/kalamdb/kalamdb-go/cli/internal/shell/copyformat"
)

// namesIn are the names in a list of columns, or the parts of a table's name.
func namesIn(text string) (names []string) {
	for _, t := range script.Tokens(text) {
		switch t.Kind {
		case script.Word:
			names = append(names, strings.ToLower(t.Name()))
		case script.QuotedName:
			names = append(names, t.Name())
		}
	}
	return names
}

// target finds the table of a \copy, and the columns that a row's values go to.
func (s *Shell) target(ctx context.Context, c copyCall) (name string, columns []string, err error) {
	parts := append([]string{s.Namespace}, namesIn(c.what)...)
	if strings.HasPrefix(c.what, "(") || len(parts) < 2 || len(parts) > 3 {
		return "", nil, fmt.Errorf(`\copy from needs a table, not %s`, c.what)
	}
	parts = parts[len(parts)-2:]
	name = strings.Join(parts, ".")
	results, err := s.Client.Run(ctx, fmt.Sprintf("SELECT column_name FROM information_schema.columns WHERE lower(table_schema) = lower(%s) AND lower(table_name) = lower(%s) ORDER BY ordinal_position",
		Literal(parts[0]), Literal(parts[1])), "") // inside a database, table_schema is no namespace
	if err != nil {
		return "", nil, err
	}
	if len(results) == 0 || len(results[0].Rows) == 0 {
		return "", nil, fmt.Errorf(`there is no table %s: CREATE TABLE makes it, and so does \import FILE TABLE`, name)
	}
	var all []string
	for _, row := range results[0].Rows {
		all = append(all, results[0].Text(row, 0))
	}
	if c.columns == "" {
		return name, all, nil
	}
	for _, column := range namesIn(c.columns) {
		at := slices.IndexFunc(all, func(have string) bool { return strings.EqualFold(have, column) })
		switch {
		case at < 0:
			return "", nil, fmt.Errorf("%s has no column %q, but %s", name, column, strings.Join(all, ", "))
		case slices.Contains(columns, all[at]):
			return "", nil, fmt.Errorf("the column %q is listed twice", column)
		}
		columns = append(columns, all[at])
	}
	return name, columns, nil
}

// copiedRows is a table.Source whose rows have a value for each column.
type copiedRows struct {
	*copyformat.Reader
	names []string
}

// Columns implements table.Source.
func (r copiedRows) Columns() (columns []table.Column) {
	for _, name := range r.names {
		columns = append(columns, table.Column{Name: name})
	}
	return columns
}

// Notes implements table.Source.
func (copiedRows) Notes() []string { return nil }

// Close implements table.Source.
func (copiedRows) Close() error { return nil }

// Next implements table.Source.
func (r copiedRows) Next() (table.Row, error) {
	row, err := r.Reader.Next()
	if err == nil && len(row.Values) != len(r.names) {
		err = &table.Error{Place: r.Place(row.Line), Problem: fmt.Sprintf("there are %d values for the %d columns %s", len(row.Values), len(r.names), strings.Join(r.names, ", "))}
	}
	return row, err
}

// header passes over the line with the names. As in psql, they do not say where the values go, and only HEADER match looks at them.
func (r copiedRows) header(match bool) error {
	row, err := r.Reader.Next()
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case err == nil && match && !slices.EqualFunc(row.Values, r.names, func(v table.Value, name string) bool { return string(v.Text) == name }):
		return fmt.Errorf("line 1 does not name the columns %s in this order", strings.Join(r.names, ", "))
	}
	return err
}

// readRows is \copy from in one of PostgreSQL's formats.
func (s *Shell) readRows(ctx context.Context, c copyCall, f copyformat.Format, in io.Reader) error {
	name, columns, err := s.target(ctx, c)
	if err != nil {
		return err
	}
	rows := copiedRows{copyformat.NewReader(in, f), columns}
	if c.header == "yes" || c.header == "match" {
		if err := rows.header(c.header == "match"); err != nil {
			return fmt.Errorf("%s: %w", c.path, err)
		}
	}
	folder, err := os.MkdirTemp("", "kalam-copy-*") // the state only counts: like psql's, the next \copy begins at the first row
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }() // the system empties its folder, too
	state, err := load.ReadState(folder)
	if err != nil {
		return err
	}
	var stream *api.WriteStream
	var stored uint64
	run := load.Import{Source: rows, State: state, Progress: func(n uint64) { stored = n }, Open: func(ctx context.Context) (_ load.Stream, err error) {
		stream, err = s.Client.Write(ctx, name, "")
		return stream, err
	}}
	for i, column := range columns { // the server reads each type from text, as it does for psql
		run.Columns = append(run.Columns, load.Column{Name: column, From: i, Reader: guess.ReaderFor("TEXT")})
	}
	err = run.Run(ctx)
	if stream != nil {
		err = errors.Join(err, stream.Close())
	}
	switch {
	case err == nil:
		return s.note("COPY %d", stored)
	case len(state.Ahead) > 0:
		return fmt.Errorf("%s: %w\nThe first %d rows are stored, and so are some rows after the error", c.path, err, stored)
	case stored > 0:
		return fmt.Errorf("%s: %w\nThe first %d rows are stored", c.path, err, stored)
	}
	return fmt.Errorf("%s: %w\nNo rows were stored", c.path, err)
}

// writeRows is \copy to in one of PostgreSQL's formats. The exporter knows how each type is written, so its CSV is read and written anew.
func (s *Shell) writeRows(ctx context.Context, sql string, f copyformat.Format, header bool, to io.Writer) (rows int64, err error) {
	between := copyformat.Format{CSV: true, Delimiter: ',', Null: copyformat.Text.Null}
	pipe, exported := io.Pipe()
	done := make(chan error, 1)
	go func() {
		var err error
		rows, err = exporter.Run(ctx, s.Client, sql, s.Namespace, exported, exporter.Options{Format: "csv", Null: between.Null, NoHeader: !header})
		_ = exported.CloseWithError(err) // it never fails
		done <- err
	}()
	err = rewrite(copyformat.NewWhole(pipe, between), f, to)
	_ = pipe.Close() // it ends an export that is not read on
	if failed := <-done; err == nil {
		err = failed
	}
	return rows, err
}

func rewrite(in *copyformat.Reader, f copyformat.Format, to io.Writer) error {
	out := bufio.NewWriter(to)
	for {
		row, err := in.Next()
		if errors.Is(err, io.EOF) {
			return out.Flush()
		}
		if err == nil {
			_, err = out.Write(f.Append(out.AvailableBuffer(), row.Values))
		}
		if err != nil {
			return err
		}
	}
}

// intoFile gives a file its name when it is whole, as exports do: one that fails leaves what was there.
func intoFile(path string, write func(io.Writer) (int64, error)) (int64, error) {
	part := path + ".part"
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() { // a pipe, a device or a link is written through
		part = path
	}
	f, err := os.OpenFile(part, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o666) // as the person's umask has it
	if err != nil {
		return 0, err
	}
	rows, err := write(f)
	switch err = errors.Join(err, f.Close()); {
	case part == path:
		return rows, err
	case err != nil:
		return rows, errors.Join(err, os.Remove(part))
	}
	return rows, os.Rename(part, path)
}

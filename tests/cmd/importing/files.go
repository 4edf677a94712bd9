package main

import (
	"bufio"
	"compress/gzip"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// files are the same rows in both formats.
type files struct {
	rows      int
	csv, json string
}

// writeFiles repeats the messages of a file of packed JSON Lines. It streams them, because a child's peak memory is reported as at least that of its parent.
func writeFiles(source, dir string, times int) (files, error) {
	packed, err := os.ReadFile(source)
	if err != nil {
		return files{}, err
	}
	f := files{csv: filepath.Join(dir, fmt.Sprintf("%d.csv", times)), json: filepath.Join(dir, fmt.Sprintf("%d.ndjson.gz", times))}
	err = create(f.json, func(out io.Writer) error {
		for range times { // gzip files in a row are one file
			if _, err := out.Write(packed); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return f, err
	}
	err = create(f.csv, func(out io.Writer) (err error) {
		f.rows, err = convert(f.json, out)
		return err
	})
	return f, err
}

func create(path string, write func(io.Writer) error) error {
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(out), out.Sync(), out.Close()) // synced, so that the disk is idle during the runs
}

// convert writes packed JSON Lines as CSV, and counts the rows.
func convert(path string, out io.Writer) (rows int, err error) {
	in, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	text, err := gzip.NewReader(bufio.NewReader(in))
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	w := csv.NewWriter(out)
	_ = w.Write([]string{"channel", "at", "nick", "kind", "text"}) // Error reports it
	for lines := json.NewDecoder(text); lines.More(); rows++ {
		var m struct{ Channel, At, Nick, Kind, Text string }
		if err := lines.Decode(&m); err != nil {
			return 0, fmt.Errorf("%s, message %d: %w", path, rows+1, err)
		}
		_ = w.Write([]string{m.Channel, m.At, m.Nick, m.Kind, m.Text})
	}
	w.Flush()
	return rows, w.Error()
}

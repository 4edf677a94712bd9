package sqltest

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/services/storage"
	"github.com/kalamdb/kalamdb-go/tests/cluster"
)

func TestBackupOfTypes(t *testing.T) {
	c := cluster.Start(t, cluster.Storage(func(cfg *storage.Config) {
		cfg.MasterKey = base64.StdEncoding.EncodeToString([]byte("a master key has exactly 32 byte"))
	}))
	datadriven.RunTest(t, "backupdata/types.txt", func(t *testing.T, d *datadriven.TestData) string {
		if d.Cmd == "jobs" {
			return jobs(t, c, d)
		}
		return jobID.ReplaceAllString(exec(t, c, d), "$1-…")
	})
}

// randomList returns an array of some elements as a literal, and as DuckDB prints it.
func randomList(random *rand.Rand, element func() string) (literal, printed string) {
	if random.IntN(8) == 0 {
		return "NULL", "-"
	}
	elements := make([]string, random.IntN(12))
	for i := range elements {
		if elements[i] = element(); random.IntN(6) == 0 {
			elements[i] = "NULL"
		}
	}
	return "'{" + strings.Join(elements, ",") + "}'", "[" + strings.Join(elements, ", ") + "]"
}

// Other programs find lists and labels in segments and in exports. There are enough rows for several pages and batches.
func TestOthersReadArraysAndEnums(t *testing.T) {
	const seed, rows, perStatement = 1, 6000, 500
	dir := t.TempDir()
	c := withGateway(t, cluster.On(vfs.Default), cluster.Storage(func(cfg *storage.Config) { cfg.Dir = dir }))
	asRoot(t, c, `CREATE NAMESPACE app; CREATE TYPE app.mood AS ENUM ('sad', 'glad'); CREATE USER 'ann' WITH PASSWORD 'a long password 1' ROLE user;
		CREATE USER TABLE app.notes (id INT PRIMARY KEY, m app.mood, ms app.mood[], n BIGINT[], words TEXT[])`)
	as := func(sql string) string { return asRoot(t, c, "EXECUTE AS USER 'ann' ("+sql+")") }
	random := rand.New(rand.NewPCG(seed, 0))
	mood := func() string { return []string{"sad", "glad"}[random.IntN(2)] }
	var values, want []string
	for id := range rows {
		m := mood()
		row, printed := fmt.Sprintf("(%d, '%s'", id, m), fmt.Sprintf("%d|%s", id, m)
		for _, element := range []func() string{mood, func() string { return fmt.Sprint(random.Int64()) }, func() string { return fmt.Sprintf("w%x", random.Uint64()) }} {
			literal, text := randomList(random, element)
			row, printed = row+", "+literal, printed+"|"+text
		}
		if values, want = append(values, row+")"), append(want, printed); len(values) == perStatement {
			as("INSERT INTO app.notes VALUES " + strings.Join(values, ", "))
			values = nil
		}
	}
	const digest = "SELECT md5(string_agg(concat(id, m, ms::text, n::text, words::text), '' ORDER BY id)) FROM app.notes"
	hot := as(digest)
	for _, id := range jobID.FindAllString(asRoot(t, c, "STORAGE FLUSH TABLE app.notes"), -1) {
		if status := endOf(t, c, id); status != "completed" {
			t.Fatalf("the flush is %s", status)
		}
	}
	if cold := as(digest); cold != hot {
		t.Errorf("the rows are %s in segments and were %s", cold, hot)
	}
	status, archive := get(t, c, "ann", exportPath.FindString(as("EXPORT USER DATA")))
	if status != http.StatusOK {
		t.Fatalf("the export: %d %.200s", status, archive)
	}
	exported := t.TempDir()
	archiveOf(t, archive, exported)
	r := newReader(t)
	for _, folder := range []string{filepath.Join(dir, "segments", "user"), exported} {
		from := " FROM read_parquet('" + folder + "/**/*.parquet')"
		if got := r.lines("SELECT DISTINCT concat_ws(' ', typeof(m), typeof(ms), typeof(n))" + from); !slices.Equal(got, []string{"VARCHAR VARCHAR[] BIGINT[]"}) {
			t.Errorf("%s has the types %v", folder, got)
		}
		got := r.lines("SELECT concat_ws('|', id, m, coalesce(ms::TEXT, '-'), coalesce(n::TEXT, '-'), coalesce(words::TEXT, '-'))" + from + " ORDER BY id")
		if !slices.Equal(got, want) {
			t.Errorf("%s has %d rows, beginning with %q; want %d, beginning with %q", folder, len(got), got[:min(3, len(got))], rows, want[:3])
		}
	}
}

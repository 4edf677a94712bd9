package storeread_test

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/services/storage/internal/shardtest"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/storeread"
)

func TestReadersShareAnIteratorUnlessOneIsHeld(t *testing.T) {
	db := shardtest.Bare(t, vfs.NewMem()).Hot
	held := &storeread.Steady{DB: db}
	held.Hold()
	key, its := []byte("step"), make([]*pebble.Iterator, 3)
	readers := []pebble.Reader{&storeread.Steady{DB: db}, held, &storeread.Steady{DB: db}}
	if err := errors.Join(db.Set(key, nil, pebble.NoSync), storeread.OpenTogether(t.Context(), readers, its), held.Go()); err != nil {
		t.Fatal(err)
	}
	if its[0] != its[2] || !its[0].SeekPrefixGE(key) {
		t.Error("the readers of the current state do not share an iterator that has the key")
	}
	if its[1].SeekPrefixGE(key) {
		t.Error("the held reader sees a step of its unfinished change")
	}
	if err := errors.Join(its[0].Close(), its[1].Close()); err != nil {
		t.Fatal(err)
	}
}

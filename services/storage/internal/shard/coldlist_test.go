package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/kalamdb/kalamdb-go/services/storage/internal/cold"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/manifest"
)

// interruptedStore calls before ahead of each read.
type interruptedStore struct {
	*pebble.DB
	before func()
}

func (s interruptedStore) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	s.before()
	return s.DB.NewIter(o)
}

// Scans take a cached list as exact for its count, so a list that may be newer must not be cached.
func TestASegmentListIsCachedOnlyUnderItsOwnCount(t *testing.T) {
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	for _, flushed := range []bool{false, true} {
		lists, err := manifest.NewCache()
		if err != nil {
			t.Fatal(err)
		}
		c := &coldRows{readers: &cold.Readers{Lists: lists}, changes: &segmentChanges{}}
		c.db = interruptedStore{db, func() {
			if flushed {
				c.changes.begin()
				c.changes.end()
			}
		}}
		if _, err := c.segments(keyPartition{1, "ann"}); err != nil {
			t.Fatal(err)
		}
		if _, cached := lists.List(manifest.Partition{Table: 1, User: "ann"}, 0); cached == flushed {
			t.Errorf("segments changed during the read: %t; the list is cached: %t", flushed, cached)
		}
	}
}

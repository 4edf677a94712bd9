package storeread

import (
	"context"
	"io"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/rowcache"
)

// Steady reads a store as it was before a change that is made in steps, until all of them are done. Each iterator has one view.
type Steady struct {
	DB *pebble.DB
	// Writes, if set, is told of every commit that readers can see.
	Writes *rowcache.Writes

	mu   sync.RWMutex // held (shared) while an iterator is opened
	held *pebble.Snapshot
}

var _ pebble.Reader = (*Steady)(nil)

// Hold keeps readers at what is there now, until Go. One change at a time may do that.
func (s *Steady) Hold() {
	now := s.DB.NewSnapshot()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = now
}

// Go lets readers see the store as it is.
func (s *Steady) Go() error {
	s.mu.Lock()
	held := s.held
	s.held = nil
	s.mu.Unlock()
	if err := held.Close(); err != nil { // iterators that were opened on it have what they read
		return Failed(err)
	}
	return nil
}

func (s *Steady) reader() pebble.Reader {
	if s.held != nil {
		return s.held
	}
	return s.DB
}

// Get implements pebble.Reader.
func (s *Steady) Get(key []byte) ([]byte, io.Closer, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.reader().Get(key)
}

// NewIter implements pebble.Reader.
func (s *Steady) NewIter(o *pebble.IterOptions) (*pebble.Iterator, error) {
	return s.NewIterWithContext(context.Background(), o)
}

// NewIterWithContext implements pebble.Reader.
func (s *Steady) NewIterWithContext(ctx context.Context, o *pebble.IterOptions) (*pebble.Iterator, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.reader().NewIterWithContext(ctx, o)
}

// StampOf returns the stamp for a snapshot that is about to be taken from a reader.
func StampOf(r pebble.Reader) rowcache.Stamp {
	if s, ok := r.(*Steady); ok {
		return s.Writes.Stamp()
	}
	return rowcache.Stamp{}
}

// OpenTogether opens an iterator for each reader. Together they show one state of the store, so readers that see the
// same state get the same iterator. All callers must list readers in one order, and each reader once.
func OpenTogether(ctx context.Context, readers []pebble.Reader, its []*pebble.Iterator) error {
	return openFrom(ctx, 0, readers, its)
}

// openFrom locks the readers from position n on. While all are locked, no change in steps begins or is acknowledged.
func openFrom(ctx context.Context, n int, readers []pebble.Reader, its []*pebble.Iterator) (err error) {
	if n < len(readers) {
		if s, ok := readers[n].(*Steady); ok {
			s.mu.RLock()
			defer s.mu.RUnlock()
		}
		return openFrom(ctx, n+1, readers, its)
	}
	for i, r := range readers {
		if same := slices.IndexFunc(readers[:i], func(o pebble.Reader) bool { return lockedState(o) == lockedState(r) }); same >= 0 {
			its[i] = its[same]
		} else if its[i], err = lockedState(r).NewIterWithContext(ctx, nil); err != nil {
			return Failed(err)
		}
	}
	return nil
}

func lockedState(r pebble.Reader) pebble.Reader {
	if s, ok := r.(*Steady); ok {
		return s.reader()
	}
	return r
}

// Close implements pebble.Reader. The store is its owner's to close.
func (s *Steady) Close() error { return dberr.New(dberr.Internal, "a reader does not close its store") }

package shard_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/internal/shardtest"
)

// finder is a statement whose rows a function provides.
type finder struct {
	find  func(round int) (*storagev1.TableWrite, error)
	calls int
}

func (f *finder) Find() (*storagev1.WriteRequest, error) {
	f.calls++
	w, err := f.find(f.calls)
	return shardtest.Request("ann", w), err
}

func (*finder) Raced(err error) error { return err }

func (n *node) change(f *finder) error {
	p, err := n.Shard.BeginFound(n.T.Context(), shardtest.Request("ann", &storagev1.TableWrite{}), f)
	if err == nil {
		_, err = p.Wait(n.T.Context())
	}
	return err
}

// appended adds an x to the body of one of ann's rows, as it is now.
func (n *node) appended(id int) *storagev1.TableWrite {
	stored := n.Rows()["ann/"+strconv.Itoa(id)]
	body := shardtest.DecodeMessage(n.T, stored.Row).Values[1].AsText()
	return shardtest.Update(stored.Seq, shardtest.Message(id, body+"x", nil))
}

// Statements that queue for one row read it at most twice each, and none loses another's change.
func TestAStatementFindsItsRowAgainWithTheKey(t *testing.T) {
	n := openNode(t, shardtest.Options{})
	defer n.Stop()
	n.MustWrite("ann", shardtest.Insert(shardtest.Message(1, "", nil)))
	release := n.hold("ann", 1)
	const writers = 20
	done := make(chan *finder)
	for range writers {
		go func() {
			f := &finder{find: func(int) (*storagev1.TableWrite, error) { return n.appended(1), nil }}
			if err := n.change(f); err != nil {
				t.Error(err)
			}
			done <- f
		}()
	}
	shardtest.Until(t, "all to wait for the row", func() bool { return n.waiting("ann", 1) == writers })
	release()
	calls := 0
	for range writers {
		calls += (<-done).calls
	}
	body := shardtest.DecodeMessage(t, n.Rows()["ann/1"].Row).Values[1].AsText()
	if body != strings.Repeat("x", writers) || calls != 2*writers-1 || n.keysHeld() != 0 {
		t.Errorf("body %q after %d reads, with %d keys held", body, calls, n.keysHeld())
	}
}

func TestAStatementThatFailsReleasesItsKeys(t *testing.T) {
	n := openNode(t, shardtest.Options{})
	defer n.Stop()
	n.MustWrite("ann", shardtest.Insert(shardtest.Message(1, "", nil), shardtest.Message(2, "", nil)))
	outdated := func(id int) *storagev1.TableWrite { return shardtest.Update(1, shardtest.Message(id, "lost", nil)) }
	for name, c := range map[string]struct {
		find func(round int) (*storagev1.TableWrite, error)
		want dberr.Code
	}{
		"other rows in every round": {func(round int) (*storagev1.TableWrite, error) { return outdated(1 + round%2), nil }, dberr.Conflict},
		"an error in the second round": {func(round int) (*storagev1.TableWrite, error) {
			if round == 1 {
				return outdated(1), nil
			}
			return nil, dberr.New(dberr.ValueOutOfRange, "too large")
		}, dberr.ValueOutOfRange},
		"a key that exists": {func(int) (*storagev1.TableWrite, error) {
			return shardtest.Insert(shardtest.Message(1, "again", nil)), nil
		}, dberr.PrimaryKeyViolation},
	} {
		if err := n.change(&finder{find: c.find}); !dberr.Is(err, c.want) || n.keysHeld() != 0 {
			t.Errorf("%s: %v with %d keys held, want %s", name, err, n.keysHeld(), c.want)
		}
	}
}

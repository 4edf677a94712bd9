//go:build invariants

package storage

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/faultpoint"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	clusterv1 "github.com/kalamdb/kalamdb-go/proto/cluster/v1"
	"github.com/kalamdb/kalamdb-go/services/storage/storagetest"
)

// A manifest that was read before its user was erased, and a segment that was written before, come to the storage when the user's folder has
// been emptied: neither gets there.
func TestWhatIsLateForAnErasedUserStaysAway(t *testing.T) {
	for _, late := range append(pointsOf(t, "send"), "flush/hold") {
		t.Run(strings.ReplaceAll(late, "/", "_"), func(t *testing.T) {
			folder := filepath.Join(t.TempDir(), "s")
			r := start(t, Config{Dir: t.TempDir(), Shards: 1})
			r.apply(&catalogv1.Command{Command: &catalogv1.Command_CreateUser{CreateUser: &catalogv1.CreateUser{
				User: &catalogv1.User{UserId: "ann", AuthType: "internal"}}}})
			r.apply(createStorage("x", folder))
			messages := r.createTable("messages", catalog.UserTable)
			r.setStorage(messages, "x")
			r.insert(messages, "ann", 1)

			begun, emptied := make(chan struct{}), make(chan struct{})
			faultpoint.Set(late, sync.OnceValue(func() error {
				close(begun)
				select {
				case <-emptied:
				case <-time.After(patience):
					t.Error("the user's folder was not emptied meanwhile")
				}
				return nil
			}))
			defer faultpoint.Set(late, nil)
			faultpoint.Set("scrub/logs", sync.OnceValue(func() error { close(emptied); return nil }))
			defer faultpoint.Set("scrub/logs", nil)
			var flush sync.WaitGroup
			flush.Go(func() { r.flush(messages) })
			<-begun
			r.beginErase("ann")
			endOf(t, r.node, erasureJob)
			flush.Wait()
			r.stop() // waits for who writes manifests
			for _, name := range stored(t, folder) {
				if strings.Contains(name, "/ann/") {
					t.Errorf("%s is left", name)
				}
			}
		})
	}
}

// A node without a replica of the user's shard confirms, and then gets one from a leader whose log still has what the user wrote.
func TestAReplicaThatComesWhileAUserIsErasedKeepsNothing(t *testing.T) {
	const marker, job = "MARK-7715-late", "ER-00000000001e"
	c := newCluster(t, 4)
	c.start(1, 2, 3, 4)
	c.until("four nodes share the replicas", func(s *clusterv1.StatusResponse) bool { return spread(3)(s) && c.fewest() >= 2 })
	if _, err := c.apply(&catalogv1.Command{Command: &catalogv1.Command_CreateUser{CreateUser: &catalogv1.CreateUser{User: &catalogv1.User{UserId: victim,
		Role: catalogv1.Role_ROLE_USER, AuthType: "internal"}}}}); err != nil {
		t.Fatal(err)
	}
	notes := c.createTexts("notes", catalog.UserTable)
	c.fill(notes, victim, marker, 0, 30)
	without, drained := 0, 0
	for id, m := range c.nodes {
		if _, has := m.node.replicas.Get(c.shardOf(victim)); !has {
			without = id
		} else if m.node.catalogGroup.Term() == 0 {
			drained = id
		}
	}
	var asked sync.WaitGroup
	asked.Add(len(c.nodes))
	moved := make(chan struct{})
	faultpoint.Set("scrub/logs", func() error {
		select {
		case <-moved:
		default: // the first call of each node
			asked.Done()
			<-moved
		}
		return nil
	})
	defer faultpoint.Set("scrub/logs", nil)
	if err := c.beginErase(victim, job); err != nil {
		t.Fatal(err)
	}
	asked.Wait()
	if _, err := clusterv1.NewClusterServiceClient(c.router.Catalog()).Drain(t.Context(), &clusterv1.DrainRequest{NodeId: uint32(drained)}); err != nil {
		t.Fatal(err)
	}
	c.until("the replica has moved", func(s *clusterv1.StatusResponse) bool {
		_, stays := c.nodes[drained].node.replicas.Get(c.shardOf(victim))
		return spread(3)(s) && !stays
	})
	if len(storagetest.Hits(t, c.nodes[without].cfg.Dir, marker)) == 0 {
		t.Fatalf("node %d got nothing of the user: the test shows nothing", without)
	}
	close(moved)
	c.until("the job has ended", func(*clusterv1.StatusResponse) bool { return catalog.JobEnded(c.job(job).GetStatus()) })
	c.wantNothing(marker, "after a move")
}

// fewest is how many replicas the node has that has the fewest.
func (c *cluster) fewest() int {
	n := clusterShards
	for _, m := range c.nodes {
		n = min(n, len(m.node.replicas.All()))
	}
	return n
}

// A node may scrub without applying the Erase entry, as after a snapshot or when its replica has moved away. Caches that
// are filled after the entry stand for that case.
func TestScrubbingAUserEmptiesTheReadCaches(t *testing.T) {
	r := start(t, Config{Dir: t.TempDir(), Shards: 1})
	r.apply(&catalogv1.Command{Command: &catalogv1.Command_CreateUser{CreateUser: &catalogv1.CreateUser{
		User: &catalogv1.User{UserId: "ann", AuthType: "internal"}}}})
	messages := r.createTable("messages", catalog.UserTable)
	r.insert(messages, "ann", 1)
	r.insert(messages, "bob", 1)
	registry := prometheus.NewRegistry()
	registry.MustRegister(r.node.reads.Metrics()...)
	held := func() (bytes float64) {
		families, err := registry.Gather()
		if err != nil {
			t.Error(err)
		}
		for _, f := range families {
			bytes += f.GetMetric()[0].GetGauge().GetValue()
		}
		return bytes
	}
	req := r.joinOnID("bob", messages, messages)
	faultpoint.Set("scrub/rows", func() error {
		if _, err := r.node.reads.RunPlan(t.Context(), req); err != nil || held() == 0 {
			t.Errorf("the plan did not fill the caches: %v", err)
		}
		return nil
	})
	defer faultpoint.Set("scrub/rows", nil)
	r.beginErase("ann")
	if j := endOf(t, r.node, erasureJob); j.GetStatus() != catalogv1.JobStatus_JOB_STATUS_COMPLETED {
		t.Fatalf("%v", j)
	}
	if bytes := held(); bytes != 0 {
		t.Errorf("the caches hold %v bytes after the erasure", bytes)
	}
}

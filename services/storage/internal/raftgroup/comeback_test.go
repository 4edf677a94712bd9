package raftgroup

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// A replica acts on the last configuration that it has received. If its leader is lost while that is the old one with this replica as the only voter, the
// replica elects itself and confirms writes that the group never gets. So a founder that comes back must not receive that configuration.
func TestAReturningFounderIsNotToldThatItVotesAlone(t *testing.T) {
	for name, snapshot := range map[string]bool{"in the log": false, "in a snapshot": true} {
		t.Run(name, func(t *testing.T) {
			p := newParty(t, "n1")
			want := p.fill(p.leader("n1"), 20)
			if snapshot { // n2 gets it from n1, and passes it on
				if err := p.nodes["n1"].group.Snapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			leader := p.open("n2", "n2", false).group
			p.admit("n1", "n2")
			p.has("n2", want)
			p.takeOver("n2")
			if err := leader.Remove(t.Context(), "n1"); err != nil {
				t.Fatal(err)
			}
			p.stop("n1")
			if err := p.nodes["n1"].log.Close(); err != nil {
				t.Fatal(err)
			}
			delete(p.nodes, "n1")

			back := p.open("n1", "n1", false).group
			if err := leader.AddLearner(t.Context(), "n1"); err != nil {
				t.Fatal(err)
			}
			p.has("n1", want)
			p.has("n1", p.fill("n2", 1))
			for _, c := range received(t, back) {
				if !slices.Contains(c.Servers, raft.Server{ID: "n2", Address: "n2", Suffrage: raft.Voter}) {
					t.Errorf("n1 has received the configuration %v", c)
				}
			}
		})
	}
}

// received lists the configurations in a replica's snapshot and log.
func received(t *testing.T, g *Group) (all []raft.Configuration) {
	t.Helper()
	snapshots, err := g.snapshots.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range snapshots {
		all = append(all, s.Configuration)
	}
	for _, l := range stored(t, g) {
		if l.Type == raft.LogConfiguration {
			all = append(all, raft.DecodeConfiguration(l.Data))
		}
	}
	if len(all) == 0 {
		t.Fatal("the replica has no configuration")
	}
	return all
}

// stored lists the entries of a replica's log. A snapshot from the leader leaves a gap between them.
func stored(t *testing.T, g *Group) (all []raft.Log) {
	t.Helper()
	first, errFirst := g.log.FirstIndex()
	last, errLast := g.log.LastIndex()
	if err := errors.Join(errFirst, errLast); err != nil {
		t.Fatal(err)
	}
	for i := first; i <= last; i++ {
		var l raft.Log
		switch err := g.log.GetLog(i, &l); {
		case err == nil:
			all = append(all, l)
		case !errors.Is(err, raft.ErrLogNotFound):
			t.Fatal(err)
		}
	}
	return all
}

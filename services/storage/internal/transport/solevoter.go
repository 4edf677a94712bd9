package transport

import (
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/kalamdb/kalamdb-go/internal/dberr"
)

// A replica acts on the last configuration that it has received, also while it catches up. A server that was once a group's only voter, left it, and comes back
// with an empty log would pass through that old configuration. If it lost the leader or restarted just then, it would elect itself and confirm writes that the
// group never gets. So the leader never sends it that configuration: the leader cuts its log, and Raft sends a snapshot with the present one.
//
// Pipelines need no such check. Raft opens one only to a peer that has caught up.

// InstallSnapshot sends a snapshot, unless its configuration would mislead the peer.
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if t.misleads(id, req.Configuration) {
		return t.holdBack(id)
	}
	return t.NetworkTransport.InstallSnapshot(id, target, req, resp, data)
}

// entriesMislead reports whether entries have a configuration that misleads a peer.
func (t *Transport) entriesMislead(peer raft.ServerID, entries []*raft.Log) bool {
	return slices.ContainsFunc(entries, func(l *raft.Log) bool { return l.Type == raft.LogConfiguration && t.misleads(peer, l.Data) })
}

// misleads reports whether an encoded configuration has a peer as its only voter, while the present one does not.
func (t *Transport) misleads(peer raft.ServerID, configuration []byte) bool {
	if len(configuration) == 0 || !SoleVoter(raft.DecodeConfiguration(configuration), peer) {
		return false
	}
	r := t.served.Load()
	return r == nil || !SoleVoter(r.GetConfiguration().Configuration(), peer)
}

// holdBack cuts the log. It always returns an error, so that Raft chooses again what to send.
func (t *Transport) holdBack(peer raft.ServerID) error {
	if r := t.served.Load(); r != nil {
		if err := t.cfg.Cut(r.AppliedIndex()); err != nil {
			return dberr.New(dberr.Unavailable, "take a snapshot for %s, which was the only voter once: %w", peer, err)
		}
	}
	return dberr.New(dberr.Unavailable, "%s was the only voter once, and gets a new snapshot", peer)
}

// SoleVoter reports whether a server is the only voter of a configuration.
func SoleVoter(c raft.Configuration, server raft.ServerID) bool {
	found := false
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			if s.ID != server {
				return false
			}
			found = true
		}
	}
	return found
}

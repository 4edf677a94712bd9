package catalogview

import (
	"context"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
)

// draft is what an open transaction has defined. Its View shows the catalog with that, and sends nothing before Define (ADR 0017).
type draft struct {
	base *View
	// request is the id of the command to come.
	request  []byte
	commands []*catalogv1.Command
	// shown has, for each number of commands, what they change.
	shown []*catalogv1.PreviewResponse
	// made are the tables that they make.
	made map[uint32]bool
}

// Draft is a view for the statements of a transaction that defines something. What they apply is seen by them alone. It is for one goroutine at a time,
// but for State.
func (v *View) Draft(request []byte) *View {
	d := &View{client: v.client, log: v.log, draft: &draft{base: v, request: request}}
	d.Refresh()
	return d
}

// Refresh shows what others have changed, too.
func (v *View) Refresh() {
	next, changes := v.draft.base.State(), v.draft.last()
	v.draft.made = map[uint32]bool{}
	if len(changes.GetEvents()) > 0 {
		next = next.clone()
		for _, e := range changes.GetEvents() {
			if t := next.change(e); t != nil && t.ID >= changes.GetFirstTableId() {
				v.draft.made[t.ID] = true
			}
		}
	}
	v.state.Store(next)
}

func (d *draft) last() *catalogv1.PreviewResponse {
	if len(d.shown) == 0 {
		return nil
	}
	return d.shown[len(d.shown)-1]
}

// applyDraft adds a command to those that Define sends.
func (v *View) applyDraft(ctx context.Context, c *catalogv1.Command) (*catalogv1.ApplyResponse, error) {
	d := v.draft
	commands := append(d.commands[:len(d.commands):len(d.commands)], c)
	resp, err := v.client.Preview(ctx, &catalogv1.PreviewRequest{Define: d.define(commands, false), RequestId: d.request})
	if err != nil {
		return nil, err
	}
	if resp.GetDone() {
		return nil, dberr.New(dberr.ResultLost, "an earlier attempt of this request has committed the transaction: do not retry it")
	}
	d.commands, d.shown = commands, append(d.shown[:len(d.shown):len(d.shown)], resp)
	v.Refresh()
	return resp.GetLast(), nil
}

// Defined is how many definitions there are.
func (v *View) Defined() int { return len(v.draft.commands) }

// Back forgets all but the first n definitions.
func (v *View) Back(n int) {
	v.draft.commands, v.draft.shown = v.draft.commands[:n], v.draft.shown[:n]
	v.Refresh()
}

// Made reports whether the transaction makes a table, which may have another id when it is made.
func (v *View) Made(table uint32) bool { return v.draft.made[table] }

// MadeTopic is Made for a topic.
func (v *View) MadeTopic(t *catalogv1.Topic) bool { return t.GetId() >= v.FirstMade() }

// FirstMade is the id of the first table that the transaction makes, as long as no other transaction makes one.
func (v *View) FirstMade() uint32 { return v.draft.last().GetFirstTableId() }

// Stored is a table as storage has it: nil when an open transaction has made it, an earlier version when one has altered it.
func (v *View) Stored(t *catalog.Table) *catalog.Table {
	switch {
	case v.draft == nil:
		return t
	case v.Made(t.ID):
		return nil
	}
	return v.draft.base.State().Tables[t.ID]
}

// Define makes the definitions, all or none. keepIDs says that the ids of the new tables are in use.
func (v *View) Define(ctx context.Context, timeUS int64, keepIDs bool) (*catalogv1.ApplyResponse, error) {
	return v.draft.base.Apply(ctx, &catalogv1.Command{TimeUs: timeUS, RequestId: v.draft.request,
		Command: &catalogv1.Command_Define{Define: v.draft.define(v.draft.commands, keepIDs)}})
}

// define is the command for definitions. It is refused when the new tables would get other ids than a topic or a view names, or keepIDs wants.
func (d *draft) define(commands []*catalogv1.Command, keepIDs bool) *catalogv1.Define {
	for _, c := range commands {
		alter := c.GetAlterTopic()
		keepIDs = keepIDs || d.made[alter.GetAddSource().GetTableId()] || d.made[alter.GetDropSource().GetTableId()] ||
			len(c.GetCreateView().GetView().GetTypes()) > 0
	}
	out := &catalogv1.Define{Commands: commands}
	if keepIDs {
		out.FirstTableId = d.last().GetFirstTableId()
	}
	return out
}

// Changes are the events of the definitions.
func (v *View) Changes() []*catalogv1.WatchResponse { return v.draft.last().GetEvents() }

// Base is the catalog without the definitions.
func (v *View) Base() *View { return v.draft.base }

// IsDraft reports whether the view is that of a transaction.
func (v *View) IsDraft() bool { return v.draft != nil }

package member

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// When a successor replaces a group, this device's messages go to the successor and its changes are canceled.

// exclusions is the JSON of markerReplaced.
type exclusions struct {
	Until    unixms.Time       // when this device learned of the successor
	Accounts []ident.AccountID `json:",omitempty"` // that this account, as an admin, had removed or was removing
	// Scheduled has the messages that were written before Until, and are queued later.
	Scheduled [][]byte `json:",omitempty"`
}

// covers reports whether a message was written before the device learned of the successor.
func (x exclusions) covers(delivery store.Delivery) bool {
	isThis := func(id []byte) bool { return slices.Equal(id, delivery.Message[:]) }
	return delivery.SentAt <= x.Until || slices.ContainsFunc(x.Scheduled, isThis)
}

var errReplaced = fault.New(fault.Denied, "change group", reason.TextGroupTakenOver+": ask the new admin").
	Because(reason.GroupTakenOver)

// Followable reports whether the account would follow a successor of g.
func (c *Engine) Followable(tx *store.Tx, g *Group) bool {
	switch g.View.Status {
	case membership.Joined, membership.Returning:
	case membership.Waiting: // a member of its predecessor may have been joining it when the cluster was lost
		if !g.Record.IsMember() || !c.Stranded(tx, g.ID) {
			return false
		}
	default:
		return false
	}
	if c.Replaced(tx, g.ID) {
		return false
	}
	return !slices.ContainsFunc(tx.GroupChanges(g.ID), isDeparture)
}

// settlePredecessor lets the predecessor of a group that is first stored hand on its work.
func (c *Engine) settlePredecessor(tx *store.Tx, fx *core.Effects, g *Group) error {
	id, ok := c.Linked(tx, devicesync.GroupPredecessor, g.ID)
	if !ok {
		return nil
	}
	old, err := c.Get(tx, id)
	if err != nil {
		return OrNoGroup(err)
	}
	return c.Settle(tx, fx, old)
}

// handOn ends the work of a group that has been replaced, once.
func (c *Engine) handOn(tx *store.Tx, fx *core.Effects, g *Group) {
	if !c.Replaced(tx, g.ID) || markerReplaced.Has(tx, g.ID) {
		return
	}
	excluded := exclusions{Until: c.Core.NowMS(), Accounts: removedByAdmin(tx, g)}
	for _, id := range c.Core.Docs(tx).Subjects(devicesync.Scheduled) {
		excluded.Scheduled = append(excluded.Scheduled, []byte(id))
	}
	markerReplaced.SetNote(tx, g.ID, store.Held, excluded)
	c.CancelChanges(tx, fx, g)
	successor := c.Newest(tx, g.ID)
	tx.RedirectGroupDeliveries(g.ID, successor)
	c.ContinueSoon(tx, g.ID)
	c.Changed(tx, fx, successor)
}

// removedByAdmin returns the accounts that an admin has put out of g or is about to, or nil for any other member.
func removedByAdmin(tx *store.Tx, g *Group) []ident.AccountID {
	if !g.Admin() {
		return nil
	}
	return slices.Concat(g.State.Former(), g.State.Banned(), beingRemoved(tx, g))
}

// beingRemoved returns the accounts that this device's pending changes put out of g.
func beingRemoved(tx *store.Tx, g *Group) (out []ident.AccountID) {
	for _, row := range tx.GroupChanges(g.ID) {
		w, _ := DecodePending(row.Want) // a malformed change removes nobody
		out = append(out, w.removes()...)
	}
	return out
}

func (w *PendingChange) removes() []ident.AccountID {
	ch, err := groups.DecodeChange(w.Change)
	if err == nil && (ch.Kind == groups.KindRemove && !ch.Return || ch.Kind == groups.KindRevokeInvite) {
		return AccountsOf(&ch)
	}
	return nil
}

func (w *PendingChange) isRekey() bool {
	ch, err := groups.DecodeChange(w.Change)
	return err == nil && ch.Kind == groups.KindRekey
}

// CancelChanges drops the pending changes of a group that has been replaced. The user is told of all but new generations.
func (c *Engine) CancelChanges(tx *store.Tx, fx *core.Effects, g *Group) {
	for _, row := range tx.GroupChanges(g.ID) {
		w, _ := DecodePending(row.Want)
		if w.isRekey() {
			c.forgetChange(tx, row, errReplaced)
		} else {
			c.GiveUp(tx, fx, g, row, errReplaced)
		}
	}
	fx.Then(c.Moved.Fire)
}

// CheckAudience fails if a message that was written for a predecessor of g would reach an account that its sender had
// removed from that. Errors: Denied.
func (c *Engine) CheckAudience(tx *store.Tx, g *Group, delivery store.Delivery) error {
	for _, id := range c.lineage(tx, g.ID)[1:] {
		if note, _ := TaskContinue.Note(tx, id); note.Agrees { // an admin who knew of the removal has invited the account again
			continue
		}
		excluded, _ := markerReplaced.Note(tx, id)
		if !excluded.covers(delivery) {
			break
		}
		for _, who := range excluded.Accounts {
			if g.Includes(who) {
				return fault.New(fault.Denied, "send to group", reason.TextRemovedIsBack+" (%s): send the message again "+
					"if they may read it", c.NameOf(tx, g.ID, who)).Because(reason.RemovedIsBack)
			}
		}
	}
	return nil
}

package messages

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// In a full mailbox, messages that are older than a week give way to new ones. If there are none, new messages wait
// until an admin clears the mailbox. Nodes remember the newest message that they dropped in either way, and a device
// compares it with the last one that it has read.

const fullNotice = "the last week's messages fill its mailbox, so new ones wait. An admin can remove whoever sent " +
	"too much, and clear the mailbox"

// noteRoom records whether the outcome of a store shows a full mailbox, and tells the user when it has become so.
func (c *Messages) noteRoom(id ident.GroupID, outcome error) error {
	full := fault.HasReason(outcome, reason.MailboxFull)
	if outcome != nil && !full {
		return nil
	}
	return c.Core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.Get(tx, id)
		switch {
		case err != nil:
			return member.OrNoGroup(err)
		case full && !member.MarkerFull.Has(tx, id):
			member.MarkerFull.Set(tx, id, store.Held)
			c.EmitNotice(tx, fx, g, fullNotice, reason.Of(reason.GroupFull))
		case !full && member.MarkerFull.Has(tx, id) && !tx.HasPostponed(id.Key(), unixms.Of(fx.Now)):
			// While others wait, only a short message may have fit.
			member.MarkerFull.Drop(tx, id)
			c.Changed(tx, fx, id)
		}
		return tx.Err()
	})
}

// MailboxUsage asks the nodes what percentage of the group's room for messages is in use.
func (c *Messages) MailboxUsage(ctx context.Context, id ident.GroupID) (int, error) {
	const op = "measure group's mailbox"
	id = c.Resolve(id)
	var key member.SeedKey
	err := c.Core.View(func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		if !g.Opens() {
			return fault.New(fault.Denied, op, reason.TextNotMember).Because(reason.NotMember)
		}
		key.Seed = g.State.ReadKey()
		return nil
	})
	if err != nil {
		return 0, err
	}
	resp, _, err := c.Request(ctx, id, key, envelope.Info{})
	if err != nil {
		return 0, err
	}
	info := resp.Results[0].Info
	if info == nil {
		return 0, fault.New(fault.Unavailable, op, "the node's answer is empty")
	}
	return min(int(info.Filled), 100), nil
}

// MailboxCleared sends the messages that were waiting for room.
func (c *Messages) MailboxCleared(tx *store.Tx, fx *core.Effects, id ident.GroupID) {
	if member.MarkerFull.Has(tx, id) {
		member.MarkerFull.Drop(tx, id)
		c.Outbox.RetryAll(tx, id.Key(), unixms.Of(fx.Now))
		c.Changed(tx, fx, id)
	}
}

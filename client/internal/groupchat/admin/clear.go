package admin

import (
	"context"
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ClearMailbox deletes the messages that a group has on the nodes at the time of the call. It selects none by their sender, which
// would show the nodes that those have the same one. It needs Run. Errors: Denied (not an admin), Unavailable.
func (c *Admin) ClearMailbox(ctx context.Context, id ident.GroupID) error {
	if err := c.Core.WaitOnline(ctx); err != nil {
		return err
	}
	id = c.Resolve(id)
	key, err := c.adminKeyAtHead(ctx, id)
	if err != nil {
		return err
	}
	// A request can arrive late, or twice, so it needs a bound. This one deletes nothing, but the swarm's leader answers it.
	resp, _, err := c.Request(ctx, id, key, envelope.DeleteBefore{Namespace: envelope.GroupMail}, envelope.Info{})
	if err != nil {
		return err
	}
	if resp.Results[1].Info == nil {
		return fault.New(fault.Unavailable, opClear, "a node's answer is incomplete: try again")
	}
	return c.clearUpTo(ctx, id, resp.Results[1].Info.NextSeq, resp.Clock+1)
}

const opClear = "clear group's mailbox"

// clearUpTo deletes the messages that precede the sequence number end. before is the time that corresponds to it.
func (c *Admin) clearUpTo(ctx context.Context, id ident.GroupID, end envelope.Seq, before unixms.Time) error {
	for range core.MaxDeleteRounds {
		key, err := c.adminKeyAtHead(ctx, id)
		if err != nil {
			return err
		}
		// The notice makes members send what is waiting, and look for what they have missed.
		notice := envelope.Store{Namespace: envelope.GroupNotice, TTL: c.Core.LongTTL(), Body: []byte(rand.Text())}
		resp, _, err := c.Request(ctx, id, key, envelope.DeleteBefore{Namespace: envelope.GroupMail, Before: before}, notice)
		if core.Superseded(err) || err == nil && resp.Results[0].More {
			continue
		}
		if err != nil {
			return err
		}
		left, err := c.oldestMessage(ctx, id)
		if err != nil || len(left) == 0 || left[0].Seq >= end {
			return err
		}
		before = left[0].StoredAt.Add(member.Day) // the nodes' clocks were ahead when it was stored
	}
	return fault.New(fault.Unavailable, opClear, "some messages are left: try again")
}

// oldestMessage returns the first message that a group has on the nodes, if there is one.
func (c *Admin) oldestMessage(ctx context.Context, id ident.GroupID) ([]envelope.Envelope, error) {
	box, err := c.Mailbox(id)
	if err != nil {
		return nil, err
	}
	p, err := box.Plan(box.MemberSubscription)
	if err != nil {
		return nil, err
	}
	p.Cursor = 0
	res, err := box.ReadLinearizable(ctx, p, []envelope.Namespace{envelope.GroupMail}, 1)
	return res.Envelopes, err
}

// adminKeyAtHead returns the admin key once this device has all of the group's messages.
func (c *Admin) adminKeyAtHead(ctx context.Context, id ident.GroupID) (key member.SeedKey, err error) {
	load := func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		if !g.Admin() {
			return fault.New(fault.Denied, opClear,
				"this account is not an admin of the group: ask an admin").Because(reason.NotAdmin)
		}
		key.Seed, _ = g.State.AdminKey()
		return nil
	}
	if err := c.Core.View(load); err != nil {
		return key, err
	}
	if err := c.CatchUp(ctx, id); err != nil {
		return key, err
	}
	err = c.Core.View(load)
	return key, err
}

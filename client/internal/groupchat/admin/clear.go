package admin

import (
	"context"
	"crypto/rand"
	"math"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// ClearMailbox deletes all of a group's messages from the nodes. It selects none by their sender, which would show
// the nodes that those have the same one. It needs Run. Errors: Denied (not an admin), Unavailable.
func (c *Admin) ClearMailbox(ctx context.Context, id ident.GroupID) error {
	if err := c.Core.WaitOnline(ctx); err != nil {
		return err
	}
	id = c.Resolve(id)
	all := envelope.DeleteBefore{Namespace: envelope.GroupMail, Before: math.MaxInt64}
	for range core.MaxDeleteRounds {
		key, err := c.adminKeyAtHead(ctx, id)
		if err != nil {
			return err
		}
		// The notice makes members send what is waiting, and look for what they have missed.
		notice := envelope.Store{Namespace: envelope.GroupNotice, TTL: c.Core.LongTTL(), Body: []byte(rand.Text())}
		resp, _, err := c.Request(ctx, id, key, all, notice)
		if !core.Superseded(err) && (err != nil || !resp.Results[0].More) {
			return err
		}
	}
	return fault.New(fault.Unavailable, "clear group's mailbox", "messages keep arriving: remove their sender first")
}

// adminKeyAtHead returns the admin key once this device has all of the group's messages.
func (c *Admin) adminKeyAtHead(ctx context.Context, id ident.GroupID) (key member.SeedKey, err error) {
	load := func(tx *store.Tx) error {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		if !g.Admin() {
			return fault.New(fault.Denied, "clear group's mailbox",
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

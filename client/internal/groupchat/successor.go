package groupchat

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// After a take-over (takeover.go) a group is continued by a successor, with its own ID, log and membership. Users see
// one conversation, under the ID of the first group that their account was in. The exported methods take that ID and act
// on the newest successor.

const (
	// maxSuccessors bounds a chain of take-overs, which keeps positions below 2^53.
	maxSuccessors = 30
	// successorStride separates the positions of a conversation's mailboxes. Sequence numbers stay near Unix milliseconds.
	successorStride = 1 << 48
)

func (c *Groups) linked(f devicesync.Field, id ident.GroupID) (ident.GroupID, bool) {
	b, _ := c.core.Docs.Get(f, string(id[:]))
	if len(b) != len(id) {
		return id, false
	}
	return ident.GroupID(b), true
}

// origin returns the ID of a group's conversation, and the number of take-overs since it began. It must run inside a
// transaction.
func (c *Groups) origin(id ident.GroupID) (first ident.GroupID, depth int) {
	for ; depth < maxSuccessors; depth++ {
		earlier, ok := c.linked(devicesync.GroupPredecessor, id)
		if !ok {
			break
		}
		id = earlier
	}
	return id, depth
}

// ConversationOf returns the ID under which a group is shown. It must run inside a transaction.
func (c *Groups) ConversationOf(id ident.GroupID) ident.GroupID {
	first, _ := c.origin(id)
	return first
}

// Position returns the place in its conversation of an envelope of a group's mailbox. It must run inside a transaction.
func (c *Groups) Position(id ident.GroupID, seq envelope.Seq) envelope.Seq {
	_, depth := c.origin(id)
	return seq + envelope.Seq(depth)*successorStride
}

// Newest returns the group that continues a conversation. A successor counts once the account has begun to join it.
func (c *Groups) Newest(tx *store.Tx, id ident.GroupID) ident.GroupID {
	for range maxSuccessors {
		next, ok := c.linked(devicesync.GroupSuccessor, id)
		if !ok {
			break
		}
		if _, stored := tx.Group(next); !stored {
			break
		}
		id = next
	}
	return id
}

// newest is Newest outside a transaction. The caller's next one reports a failure of the store.
func (c *Groups) newest(id ident.GroupID) ident.GroupID {
	_ = c.core.View(func(tx *store.Tx) error {
		id = c.Newest(tx, id)
		return nil
	})
	return id
}

// getNewest is get for the group that continues a conversation.
func (c *Groups) getNewest(tx *store.Tx, id ident.GroupID) (*group, error) {
	return c.get(tx, c.Newest(tx, id))
}

// replaced reports whether a successor continues a group.
func (c *Groups) replaced(tx *store.Tx, id ident.GroupID) bool { return c.Newest(tx, id) != id }

// link records that a group continues another, and waits until the account's other devices can know that. They would
// otherwise show the successor as a conversation of its own.
func (c *Groups) link(ctx context.Context, old, successor ident.GroupID) error {
	err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		now := c.core.NowMS()
		fx.Kick(c.core.Me)
		return errors.Join(c.core.Docs.Set(now, devicesync.GroupSuccessor, string(old[:]), successor[:]),
			c.core.Docs.Set(now, devicesync.GroupPredecessor, string(successor[:]), old[:]), c.core.SaveDocuments(tx))
	})
	if err != nil || !c.core.Keys.ManyDevices() {
		return err
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	for {
		stored, dirty := c.out.Removed.Watch(), 0
		err := c.core.View(func(*store.Tx) error {
			dirty = c.core.Docs.Dirty()
			return nil
		})
		if err != nil || dirty == 0 {
			return err
		}
		select {
		case <-stored:
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "follow take-over", ctx.Err())
		}
	}
}

// succeed hands the work of a group's predecessor over to it, when it is first stored.
func (c *Groups) succeed(tx *store.Tx, fx *core.Effects, g *group) error {
	id, ok := c.linked(devicesync.GroupPredecessor, g.ID)
	if !ok {
		return nil
	}
	old, err := c.get(tx, id)
	if err != nil {
		return orNoGroup(err)
	}
	tx.RedirectGroupDeliveries(id, g.ID)
	return c.settle(tx, fx, old)
}

// mayWriteToReplaced reports whether an account's message to a group that has a successor belongs in the conversation.
// Members that have yet to follow still write there, and so could those that the new admin has removed.
func (c *Groups) mayWriteToReplaced(tx *store.Tx, id ident.GroupID, sender ident.AccountID) bool {
	g, err := c.getNewest(tx, id)
	if err != nil || g.state == nil {
		return err == nil && g.lives()
	}
	return g.state.Member(sender) != nil || g.openInvite(sender) != nil
}

// retire ends the account's membership in a group whose members have had the lifetime of mail to follow its successor.
// It leaves no note, because no admin would read it.
func (c *Groups) retire(tx *store.Tx, g *group) error {
	successor, err := c.getNewest(tx, g.ID)
	if err != nil || successor.ID == g.ID || c.core.NowMS().Sub(successor.Since) < c.core.LongKeep() {
		return err
	}
	g.endTerm(membership.TermLeft)
	return c.eraseKeys(tx, g)
}

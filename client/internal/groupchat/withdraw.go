package groupchat

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Only admins can delete a join request from the nodes, so its sender stores a withdrawal after it. An admin may have
// been faster, or may run a release that knows no withdrawals. The device therefore keeps the request's keys for as long
// as the request lasts, and leaves the group if it finds the account admitted.

// withdraws reports whether the account has withdrawn a join request that may still be granted.
func (g *group) withdraws() bool { return g.cancelsJoin() && g.Request != nil }

// withdraw replaces the join request of g by its withdrawal. The caller saves g.
func (c *Groups) withdraw(tx *store.Tx, g *group, in *groups.Invitation) error {
	keys, err := groups.UnmarshalKeys(g.Keys)
	if err != nil {
		return err
	}
	if g.Request, err = in.Withdrawal(c.core.Me, keys); err != nil {
		return err
	}
	c.setTask(tx, g.ID, taskWithdraw, 0, devicesync.Uint(uint64(c.core.NowMS())))
	c.WakeScheduler()
	return tx.Err()
}

// followWithdrawal runs taskWithdraw. It looks for an admission ever more rarely, because that reads the whole log.
func (c *Groups) followWithdrawal(ctx context.Context, e store.GroupTask) error {
	var row store.Group
	pending := false
	err := c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, e.Group)
		if err == nil {
			row, pending = g.Group, g.withdraws()
		}
		return orNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	gone := false
	if pending {
		if gone, err = c.storeWithdrawal(ctx, row); err != nil {
			return err
		}
	}
	age := c.core.NowMS().Sub(unixms.Time(devicesync.AsUint(e.Note)))
	defer c.Moved.Fire() // Client.Idle waits until the withdrawal is stored
	return c.task(e, func(tx *store.Tx, g *group) error {
		tx.DropGroupTasks(g.ID, taskWithdraw)
		switch {
		case g.lives() || g.Request == nil || !bytes.Equal(g.Request, row.Request): // the account has asked again, or was admitted
			return tx.Err()
		case !g.withdraws() || gone || age > c.core.Keep():
			g.Keys, g.Request, g.Asked = nil, nil, false
		default:
			g.Asked = true
			c.setTask(tx, g.ID, taskWithdraw, min(max(age, time.Minute), groupDay), e.Note)
		}
		c.save(tx, g)
		return tx.Err()
	})
}

// storeWithdrawal stores the withdrawal in row unless that is done, and enters the group in order to leave it if the
// request was granted. gone reports that the invitation has ended.
func (c *Groups) storeWithdrawal(ctx context.Context, row store.Group) (gone bool, err error) {
	in, err := groups.DecodeInvitation(row.Invitation)
	if err != nil {
		return false, core.WrapStoreError(err)
	}
	mailbox, err := c.core.MailboxOf(row.ID.Key())
	if err != nil {
		return false, err
	}
	w := &worker{c: c, id: row.ID, mailbox: mailbox}
	if !row.Asked {
		if gone, err = w.storeRequest(ctx, in, row.Request); err != nil {
			return false, err
		}
	}
	return gone, w.enterIfAdmitted(ctx)
}

// dropWithdrawn answers the withdrawals, and the requests before them that they name.
func (a *answers) dropWithdrawn(tx *store.Tx, g *group) {
	withdrawn := map[[32]byte]bool{}
	for _, ask := range slices.Backward(tx.GroupAsks(g.ID)) {
		if ask.Kind != askRequest {
			continue
		}
		if sign, ok := g.state.OpenWithdrawal(ask.Body); ok {
			withdrawn[sign] = true
			a.w.c.answered(tx, a.Effects, &ask)
			continue
		}
		if len(withdrawn) == 0 {
			continue
		}
		if ch, err := g.state.OpenRequest(ask.Body); err == nil && withdrawn[ch.Adds[0].Member.Sign] {
			a.w.c.answered(tx, a.Effects, &ask)
		}
	}
}

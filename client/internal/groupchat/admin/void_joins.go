package admin

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/stall"
)

// The nodes accept a self-join before any member can validate it, so admins revoke the keys of those that are void.

// VoidJoin queues the revocation of a void self-join's capability, which the nodes accepted before any member
// could validate the commit.
func (c *Admin) VoidJoin(tx *store.Tx, g *member.Group, commit []byte) error {
	if !g.Admin() || g.State.Form() == groups.FormShared {
		return nil
	}
	d, err := g.State.Describe(commit)
	if err != nil || !d.Void || d.Kind != groups.KindJoin {
		return nil
	}
	_, err = c.QueuePending(tx, g.ID, member.PendingChange{Revoke: envelope.Serial(d.Index, 0)})
	return err
}

// revoke revokes the capabilities of void joins, as many as fit in one request, since anyone with a link can
// create many. Another admin may have revoked them already.
func (w *Worker) revoke(ctx context.Context) error {
	var rows []int64
	var key private.Key
	admin := false
	r := &envelope.Request{Mailbox: w.ID, Mode: envelope.Each}
	err := w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil {
			return err
		}
		if admin = g.Admin(); admin {
			key, _ = g.State.AdminKey()
		}
		for _, ch := range tx.GroupChanges(w.Group) {
			if want, err := member.DecodePending(ch.Want); err == nil && want.Revoke != 0 &&
				len(r.Ops) < envelope.MaxOps {
				rows, r.Ops = append(rows, ch.N), append(r.Ops, envelope.Revoke{Serial: want.Revoke})
			}
		}
		return nil
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if admin && len(rows) > 0 {
		if err := w.each(ctx, r, member.SeedKey{Seed: key}); err != nil {
			return err
		}
	}
	return w.c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		for _, n := range rows {
			tx.DropGroupChange(n)
		}
		return tx.Err()
	})
}

// each sends a request of independent operations, ignoring NotFound results.
func (w *Worker) each(ctx context.Context, r *envelope.Request, key member.SeedKey) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	resp, _, err := w.c.Core.Request(ctx, core.PurposeInbox, r, key)
	if err != nil {
		return err
	}
	for _, res := range resp.Results {
		if res.Err != nil && res.Err.Kind != fault.NotFound {
			return res.Err
		}
	}
	return nil
}

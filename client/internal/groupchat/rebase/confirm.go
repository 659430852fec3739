package rebase

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// confirm does an admin's part of a repair, once the nodes have the head of own. It makes the members' replays final, and
// restores the capabilities, which they cannot.
func (w *comparison) confirm(ctx context.Context, own *groups.State) error {
	loss := w.c.statedLoss()
	admin, ok := own.AdminKey()
	if !ok || !loss.served || !core.Load(w.c.Core, w.c.Core.SuspectsRestore) && !w.replayed {
		return nil
	}
	if err := w.c.CheckMayStore(ctx); err != nil {
		return err
	}
	_, _, err := w.c.Request(ctx, w.Group, member.SeedKey{Seed: admin}, own.Regrant(w.c.Core.Net.Now()))
	if err != nil || !loss.recent {
		return unlessRefused(err)
	}
	kept := core.Load(w.c.Core, func(tx *store.Tx) []store.KeptCommit { return tx.KeptCommits(w.Group, 0) })
	if len(kept) == 0 {
		return nil
	}
	log, err := w.FetchLog(ctx, member.SeedKey{Seed: own.ReadKey()}, max(min(kept[0].After, envelope.Seq(loss.restored)), 1)-1, 0)
	if err != nil {
		return err
	}
	anchor, ok := anchorIn(log, loss.restored, own, kept)
	if !ok {
		return nil
	}
	_, _, err = w.c.Request(ctx, w.Group, anchor, envelope.Repair{})
	if errors.Is(err, fault.Denied) { // no member has stored anything, or another device has confirmed it
		return nil
	}
	return err
}

// ConfirmSoon schedules a comparison, and so confirm, if the commit e that an admin has just applied was stored again.
func (c *Rebaser) ConfirmSoon(tx *store.Tx, g *member.Group, e envelope.Envelope) {
	if !g.Admin() {
		return
	}
	if d, err := g.State.Describe(e.Body); err == nil && (d.Void || c.Core.Undone(tx, d.At, e.StoredAt)) && c.Core.SuspectsRestore(tx) {
		c.CompareSoon(tx, g)
	}
}

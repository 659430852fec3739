package member

import (
	"context"
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Leave notifies the admins that this account leaves, and stops its work in the group. An admin must check in between that
// another remains: see package admin.
func (box *Mailbox) Leave(ctx context.Context, ch store.GroupChange) error {
	generation, err := box.SendLeave(ctx, ch)
	if err != nil || generation == 0 {
		return err
	}
	return box.FinishLeave(ch)
}

// SendLeave notifies the admins that this account leaves; any of them ends its membership. It returns the generation in which
// the note was stored, or 0 if ch is obsolete or was given up.
func (box *Mailbox) SendLeave(ctx context.Context, ch store.GroupChange) (ident.GroupGeneration, error) {
	var word []byte
	var key SeedKey
	var generation ident.GroupGeneration
	err := box.c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := box.c.Get(tx, box.Group)
		if err != nil || g.State == nil {
			return err
		}
		if word, err = g.State.Leave(rand.Reader); err != nil {
			box.c.GiveUp(tx, fx, g, ch, err)
			word = nil
			return tx.Err()
		}
		key, generation = SeedKey{Seed: g.State.WriteKey()}, g.State.Generation()
		return nil
	})
	if err != nil {
		return 0, core.WrapStoreError(err)
	}
	if word == nil {
		return 0, nil
	}
	put := envelope.Store{Namespace: envelope.GroupLeaves, TTL: box.c.Core.LongTTL(), IfGeneration: &generation,
		Body: word}
	if _, _, err := box.c.Request(ctx, box.Group, key, put); err != nil {
		return 0, err
	}
	return generation, nil
}

// FinishLeave completes ch after SendLeave. The device keeps the keys only to repeat the note.
func (box *Mailbox) FinishLeave(ch store.GroupChange) error {
	err := box.c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		tx.DropGroupChange(ch.N)
		g, err := box.c.Get(tx, box.Group)
		if err != nil || g.State == nil {
			return err
		}
		g.Leaving = true
		g.EndTerm(membership.TermLeft)
		box.c.stopWork(tx, g)
		box.c.Save(tx, g)
		box.c.NoticeEnded(tx, fx, g, membership.TermLeft, envelope.Envelope{StoredAt: unixms.Of(fx.Now)})
		if err := box.c.Settle(tx, fx, g); err != nil {
			return err
		}
		// The note expires if no admin comes online, and the comparison sends it again.
		TaskCompare.Set(tx, g.ID, box.c.After(box.c.Core.LongKeep()/2))
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	return nil
}

// CompleteDeparture completes a pending departure when the membership ends, and reports whether there was one. The
// removal that confirms a departure can arrive before the nodes' answer to it.
func (g *Group) CompleteDeparture(tx *store.Tx) (pending bool) {
	for _, row := range tx.GroupChanges(g.ID) {
		if isDeparture(row) {
			tx.DropGroupChange(row.N)
			pending = true
		}
	}
	return pending
}

func isDeparture(row store.GroupChange) bool {
	w, err := DecodePending(row.Want)
	return err == nil && w.Leave
}

package groupchat

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/stall"
)

// applied reports whether commit e was applied. The cursor alone cannot tell: a node may have withheld e.
func (g *group) applied(e envelope.Envelope) bool { return e.Seq <= min(g.Cursor, g.HeadSeq) }

// applyCommit applies one commit and its effects in a single transaction.
func (w *worker) applyCommit(ctx context.Context, e envelope.Envelope) error {
	var wish slotRequest
	var key seedKey
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil && !g.applied(e) && g.state != nil {
			wish, key = slotRequestOf(g.state, e.Body), seedKey{g.state.ReadKey()}
		}
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	slot, err := w.slot(ctx, wish, key)
	if err != nil {
		return err
	}
	if wish.fresh && slot == nil {
		return w.leftOut(ctx, e, wish, key)
	}
	var refused error
	err = w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil {
			return err
		}
		if g.applied(e) || g.state == nil || core.Aborted(ctx) {
			return nil
		}
		refused, err = w.commitTo(tx, fx, g, e, slot)
		return err
	})
	if err != nil {
		return err
	}
	w.c.Moved.Fire()
	if refused != nil {
		return w.refused(ctx, e, wish, refused)
	}
	return nil
}

// refused handles a commit that the state rejected. A slot that fails to decrypt is not the log's fault:
// another device may have rotated the leaf key and stored it in the account's mailbox. If the slot still
// fails after that mailbox is synced, the account is a member without keys.
func (w *worker) refused(ctx context.Context, e envelope.Envelope, wish slotRequest, cause error) error {
	if !wish.fresh || !errors.Is(cause, fault.Denied) && !errors.Is(cause, fault.Corrupt) {
		return w.refuse(cause)
	}
	if w.unopenedSlot == e.Seq {
		return w.end(e, membership.TermOpen)
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	if err := w.c.in.Sync(ctx); err != nil {
		return err
	}
	w.unopenedSlot = e.Seq
	return fault.Wrap(fault.Unavailable, "follow group", cause)
}

// commitTo applies a commit to g. If the state rejects it, refused is the reason and nothing changes.
func (w *worker) commitTo(tx *store.Tx, fx *core.Effects, g *group, e envelope.Envelope,
	slot []byte) (refused, err error) {
	c := w.c
	was := beforeOf(g.state)
	if err := g.state.Apply(fx.Now, e.Body, slot); err != nil {
		return err, nil
	}
	w.advanceCursor(g, e)
	index, sum := g.state.Head()
	if envelope.CommitHash(e.Body) == sum {
		g.HeadSeq = e.Seq // even if another storage node reported a different position
	}
	if index == was.Index { // already applied
		if g.HeadSeq == e.Seq && lagging(tx, g.ID) { // the last lost commit is back
			c.compareSoon(tx, g)
		}
		c.save(tx, g)
		return nil, tx.Err()
	}
	c.saveState(tx, g)
	w.stuck.Store(false)
	if g.state.Generation() != was.Generation {
		c.resendAfterReplay(tx, fx, g, e)
	}
	c.countLeaves(tx, g, was, e.StoredAt)
	c.noteActive(tx, fx, g, lastActive(e))
	tx.ConfirmJournal(w.mailbox, index, e.Body)
	tx.DropProposals(w.mailbox) // they have lost the race
	if err := c.completeChanges(tx, fx, g, envelope.CommitHash(e.Body)); err != nil {
		return nil, err
	}
	if !g.Leaving {
		if err := c.groupNotices(tx, fx, g, was, e.Body, e); err != nil {
			return nil, err
		}
		if err := c.committed(tx, fx, g, was); err != nil {
			return nil, err
		}
		if err := c.finishReturns(tx, g, e.Body); err != nil {
			return nil, err
		}
		if err := c.voidJoin(tx, g, e.Body); err != nil {
			return nil, err
		}
		if err := c.checkSelfJoins(tx, fx, g, &was); err != nil {
			return nil, err
		}
	}
	if g.state != nil && g.state.Disbanded() {
		g.endTerm(membership.TermDisbanded)
		if err := errors.Join(c.eraseKeys(tx, g), c.settle(tx, fx, g)); err != nil {
			return nil, err
		}
	}
	c.changed(fx, g.ID)
	return nil, tx.Err()
}

// beyond reports whether the state has reached or passed a commit.
func (g *group) beyond(commit envelope.Envelope) bool {
	c, err := envelope.DecodeCommit(commit.Body)
	index, _ := g.state.Head()
	return err == nil && c.Index <= index
}

// end erases the group's keys, which stop working with commit e. how is TermRemoved, or TermOpen if the account is still
// a member. Detecting that takes several requests, during which a new membership may have begun; then end does nothing.
func (w *worker) end(e envelope.Envelope, how membership.Phase) error {
	return w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil || g.beyond(e) {
			return err
		}
		switch {
		case g.Leaving:
			g.endTerm(membership.TermLeft)
		case how == membership.TermRemoved:
			w.c.groupEnded(tx, fx, g, how, e)
			g.endTerm(how)
			g.Cursor = max(g.Cursor, e.Seq) // so that the notice of a later invitation follows that of the removal
		}
		if err := w.c.eraseKeys(tx, g); err != nil {
			return err
		}
		return w.c.settle(tx, fx, g)
	})
}

// committed updates the documents and schedules after a commit was applied.
func (c *Groups) committed(tx *store.Tx, fx *core.Effects, g *group, b before) error {
	if b.Generation != g.state.Generation() {
		markerQuiet.Set(tx, g.ID, store.Held)
		c.countLate(tx, fx, g)
		c.scheduleRekey(tx, g)
	}
	if me := g.state.Member(c.core.Me); me != nil {
		c.leafTaken(tx, g.ID, b.member(c.core.Me).LeafNumber, me.LeafNumber)
	}
	if b.member(c.core.Me).Role != groups.Admin { // this commit may be its promotion
		c.checkRecoveriesSoon(tx, g)
	}
	c.noteDepartures(tx, g, b)
	if err := c.welcomeBack(tx, g, b); err != nil {
		return err
	}
	if err := c.writeGroup(g); err != nil {
		return err
	}
	if b.Generation == g.state.Generation() {
		return c.core.SaveDocuments(tx)
	}
	return c.settle(tx, fx, g) // newer keys can make invitations useless
}

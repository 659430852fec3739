package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	// slotLife is the least time for which nodes keep a generation's slots after the next one starts, space permitting.
	slotLife = 60 * 24 * time.Hour
	// slotGenerations is the number of recent generations whose slots nodes never evict.
	slotGenerations = 4
)

// leftOut handles a generation, begun by e, that has no slot for this account. That ends the membership unless
// nodes may have dropped the slot. Then the device continues with a later slot or, if it finds none, asks the
// other devices and the admins for keys. The caller must subscribe again.
func (w *worker) leftOut(ctx context.Context, e envelope.Envelope, wish member.SlotRequest,
	key account.Signer) error {
	if err := w.c.member.HearFromDevices(ctx); err != nil {
		return err
	}
	waiting := w.c.member.ApplyHandovers(ctx) // before the keys are erased: see keepUnfetched
	if err := waiting[w.Group]; err != nil {
		return err
	}
	never, err := w.neverHad(ctx, e, wish, key)
	if never {
		never, err = w.undamaged(ctx, e, key)
	}
	switch {
	case err != nil:
		return err
	case never:
		return w.end(e, membership.TermRemoved)
	}
	err = w.resume(ctx, key)
	switch {
	case errors.Is(err, errDisbanded):
		return w.end(e, membership.TermDisbanded)
	case w.provesRemoval(err):
		return w.end(e, membership.TermRemoved)
	case errors.Is(err, fault.Denied), errors.Is(err, fault.NotFound), errors.Is(err, fault.Corrupt):
		return w.end(e, membership.TermOpen)
	}
	return err
}

// neverHad reports whether a missing slot never existed, as opposed to having been evicted. Nodes evict the
// oldest slots first, so the previous slot would be gone too, and they keep those of the newest generations.
func (w *worker) neverHad(ctx context.Context, e envelope.Envelope, wish member.SlotRequest,
	key account.Signer) (bool, error) {
	// A lagging replica may still have an evicted slot.
	_, head, err := w.ThroughLeader(ctx, key, envelope.RetrieveKey{Namespace: envelope.GroupSlots,
		Key: wish.Before})
	if err == nil {
		return true, nil
	}
	if !errors.Is(err, fault.NotFound) {
		return false, err
	}
	if w.c.core.Net.Now().Sub(e.StoredAt.Time()) > slotLife {
		return false, nil
	}
	// Read at least up to the leader's head, after the slot was found missing.
	log, err := w.FetchLog(ctx, key, e.Seq-1, head)
	if err != nil {
		return false, err
	}
	var first, newest ident.GroupGeneration
	for _, e := range log {
		c, err := envelope.DecodeCommit(e.Body)
		if err != nil {
			return false, w.Refuse(err)
		}
		if first == 0 {
			first = c.Generation
		}
		newest = max(newest, c.Generation)
	}
	return newest-first < slotGenerations, nil
}

// refillTime is how long a device waits for other members to store lost slots again, before it asks for keys.
const refillTime = time.Hour

// undamaged reports whether the nodes have all slots of commit e, if a disk may have lost one. Errors: Unavailable while members
// may store it again.
func (w *worker) undamaged(ctx context.Context, e envelope.Envelope, key account.Signer) (whole bool, err error) {
	if d := w.c.core.Net.Directory(); d == nil || d.Params.Losses() == 0 {
		return true, nil
	}
	after := core.Load(w.c.core, func(tx *store.Tx) envelope.Seq {
		g, _ := tx.Group(w.Group)
		return g.HeadSeq
	})
	err = w.FetchSlotSets(ctx, key, [][]byte{e.Body}, after, e.Seq, func(int, []envelope.Slot) error {
		whole = true
		return nil
	})
	if err != nil || whole {
		return whole, err
	}
	if err := w.c.core.CheckRestore(ctx); err != nil {
		return false, err
	}
	if w.c.core.NowMS().Sub(core.Load(w.c.core, w.c.core.SuspectedAt)) < refillTime {
		return false, fault.New(fault.Unavailable, "follow group", "a damaged disk has lost keys, which another member has to store again")
	}
	return false, nil
}

// provesRemoval reports whether an error of State.Resume shows that the account was removed. Another device may have newer leaf
// keys.
func (w *worker) provesRemoval(err error) bool {
	return errors.Is(err, fault.Denied) && !w.c.core.Keys.ManyDevices()
}

// endsForGood reports whether a log ends with a disband, and no sibling can still fetch messages of the group. A sibling erases
// its keys when it learns of the end, and this device could not give it those messages.
func (w *worker) endsForGood(old *groups.State, log []envelope.Envelope) bool {
	if !old.DisbandedIn(member.Bodies(log)) {
		return false
	}
	expired := w.c.core.NowMS().Sub(log[len(log)-1].StoredAt) > w.c.core.LongKeep()
	return expired || !w.c.core.Keys.ManyDevices()
}

// errDisbanded means that there is no slot to resume with, and no admin left to ask for keys.
var errDisbanded = errors.New("the group was disbanded")

// resume skips to the oldest generation of which the nodes still have a slot for this account. Errors: errDisbanded, and
// those of State.Resume and of requests.
func (w *worker) resume(ctx context.Context, key account.Signer) error {
	var old *groups.State
	var head envelope.Seq
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.member.Get(tx, w.Group)
		if err == nil && g.State != nil {
			old, head = g.State.Clone(), g.HeadSeq
		}
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if old == nil {
		return nil
	}
	slots, err := w.FetchAll(ctx, key, envelope.GroupSlots, head, 0)
	if err != nil {
		return err
	}
	log, err := w.FetchLog(ctx, key, 0, head)
	if err != nil {
		return err
	}
	s, err := old.Resume(w.c.core.Net.Now(), w.c.core.Cluster.ID, member.Bodies(log), slots)
	if err != nil && !w.provesRemoval(err) && w.endsForGood(old, log) {
		return errDisbanded
	}
	if err != nil {
		return err
	}
	return w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.member.Get(tx, w.Group)
		if err != nil || g.State == nil || g.HeadSeq != head {
			return err
		}
		if err := s.TakeHandover(g.State.Handover()); err != nil { // leaf keys added in the meantime
			return err
		}
		was, start := member.BeforeOf(g.State), member.GenerationStart(log, s.Generation())
		g.State, g.HeadSeq = s, start.Seq
		w.c.member.SaveState(tx, g)
		member.NotePosters(tx, g, start.Body)
		w.c.member.NoteActive(tx, fx, g, start.StoredAt)
		w.c.member.Changed(tx, fx, g.ID)
		skipped := member.GenerationStart(log, was.Generation+1)
		if skipped.Seq < start.Seq && fx.Now.Sub(start.StoredAt.Time()) < w.c.core.LongKeep() {
			w.c.member.NoticeMissed(tx, fx, g, skipped.StoredAt.Time(), start.StoredAt.Time())
		}
		if g.Leaving {
			return tx.Err()
		}
		return w.c.committed(tx, fx, g, was)
	})
}

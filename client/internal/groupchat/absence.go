package groupchat

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Nodes keep a group's messages for core.LongKeep and its old key slots for longer. A device that was away for
// longer continues with the slots that remain, and tells the user what it may have missed.

// resume skips to the oldest generation of which the nodes still have a slot for this account. Errors: those
// of State.Resume and of requests.
func (w *worker) resume(ctx context.Context, key account.Signer) error {
	var old *groups.State
	var head envelope.Seq
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil && g.state != nil {
			old, head = g.state.Clone(), g.HeadSeq
		}
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if old == nil {
		return nil
	}
	slots, err := w.fetchAll(ctx, key, envelope.GroupSlots, head, 0)
	if err != nil {
		return err
	}
	log, err := w.fetchLog(ctx, key, 0, head)
	if err != nil {
		return err
	}
	s, err := old.Resume(w.c.core.Net.Now(), w.c.core.Cluster.ID, bodies(log), slots)
	if err != nil {
		return err
	}
	return w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil || g.HeadSeq != head {
			return err
		}
		if err := s.TakeHandover(g.state.Handover()); err != nil { // leaf keys added in the meantime
			return err
		}
		was, start := beforeOf(g.state), generationStart(log, s.Generation())
		g.state, g.HeadSeq = s, start.Seq
		w.c.saveState(tx, g)
		w.c.noteActive(tx, fx, g, start.StoredAt)
		w.c.changed(fx, g.ID)
		skipped := generationStart(log, was.Generation+1)
		if skipped.Seq < start.Seq && fx.Now.Sub(start.StoredAt.Time()) < w.c.core.LongKeep() {
			w.c.noticeMissed(fx, g, skipped.StoredAt.Time(), start.StoredAt.Time())
		}
		if g.Leaving {
			return tx.Err()
		}
		return w.c.committed(tx, fx, g, was)
	})
}

// keepUnfetched prepares the newly entered s to replace the state of a device that was away while a sibling rejoined.
// Only the old state decrypts the messages that the device has not fetched, and only s can fetch them, so s gets the
// old day keys and cursor.
func (w *worker) keepUnfetched(ctx context.Context, s *groups.State, place *placed) error {
	var old *groups.State
	var cursor envelope.Seq
	err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil && g.opens() && g.joined() == s.Admission().Replaces {
			old, cursor = g.state.Clone(), g.Cursor
		}
		return orNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if old == nil {
		return nil
	}
	key := seedKey{s.ReadKey()}
	log, err := w.fetchLog(ctx, key, cursor, place.headSeq)
	if err != nil {
		return err
	}
	for _, e := range log {
		wish := slotRequestOf(old, e.Body)
		slot, err := w.slot(ctx, wish, key)
		if err != nil {
			return err
		}
		if wish.fresh && slot == nil || old.Apply(w.c.core.Net.Now(), e.Body, slot) != nil {
			s.KeepDays(old, e.StoredAt.Day())
			place.cursor = min(place.cursor, cursor)
			break
		}
	}
	return nil
}

// lastCurrent returns the note of markerCurrent, or 0.
func lastCurrent(tx *store.Tx, id ident.GroupID) unixms.Time {
	at, _ := markerCurrent.Note(tx, id)
	return at
}

// currentPrecision is the age up to which markerCurrent is kept, so that not every sync writes it.
const currentPrecision = time.Hour

// caughtUp records that this device has read a group's mailbox to its end. If it had not done so for longer
// than the nodes keep messages, it notifies the user.
func (w *worker) caughtUp() error {
	return w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		at, ok := markerCurrent.Note(tx, g.ID)
		last := at.Time()
		if !ok || !g.opens() || fx.Now.Sub(last) < currentPrecision {
			return
		}
		if oldest := fx.Now.Add(-w.c.core.LongKeep()); last.Before(oldest) {
			w.c.noticeMissed(fx, g, last, oldest)
		}
		markerCurrent.SetNote(tx, g.ID, store.Held, unixms.Of(fx.Now))
		w.c.tellAbandoned(tx, fx, g)
	})
}

// noticeMissed notifies the user that the messages of a period cannot be fetched. Nodes keep no trace of them,
// so there may have been none.
func (c *Groups) noticeMissed(fx *core.Effects, g *group, from, to time.Time) {
	c.emitNotice(fx, g, "this device was offline for too long: messages sent "+core.Period(from, to)+
		" have expired and may be missing", reason.Of(reason.GroupMessagesMissed, "from", from, "to", to))
}

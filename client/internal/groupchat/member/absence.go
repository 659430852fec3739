package member

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Nodes keep a group's messages for core.LongKeep and its old key slots for longer. A device that was away for
// longer continues with the slots that remain, and tells the user what it may have missed.

// keepUnfetched prepares the newly entered s to replace the state of a device that was away while a sibling rejoined.
// Only the old state decrypts the messages that the device has not fetched, and only s can fetch them, so s gets the
// old day keys and cursor.
func (box *Mailbox) keepUnfetched(ctx context.Context, s *groups.State, place *Placed) error {
	var old *groups.State
	var cursor envelope.Seq
	err := box.c.Core.View(func(tx *store.Tx) error {
		g, err := box.c.Get(tx, box.Group)
		if err == nil && g.Opens() && g.Joined() == s.Admission().Replaces {
			old, cursor = g.State.Clone(), g.Cursor
		}
		return OrNoGroup(err)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if old == nil {
		return nil
	}
	key := SeedKey{Seed: s.ReadKey()}
	log, err := box.FetchLog(ctx, key, cursor, place.HeadSeq)
	if err != nil {
		return err
	}
	for _, e := range log {
		wish := SlotRequestOf(old, e.Body)
		slot, err := box.Slot(ctx, wish, key)
		if err != nil {
			return err
		}
		if wish.Fresh && slot == nil || old.Apply(box.c.Core.Net.Now(), e.Body, slot) != nil {
			s.KeepDays(old, e.StoredAt.Day())
			place.Cursor = min(place.Cursor, cursor)
			break
		}
	}
	return nil
}

// LastCurrent returns the note of markerCurrent, or 0.
func LastCurrent(tx *store.Tx, id ident.GroupID) unixms.Time {
	at, _ := markerCurrent.Note(tx, id)
	return at
}

// CurrentPrecision is the age up to which markerCurrent is kept, so that not every sync writes it.
const CurrentPrecision = time.Hour

// caughtUp records that this device has read a group's mailbox to its end. If it had not done so for longer
// than the nodes keep messages, it notifies the user.
func (box *Mailbox) caughtUp() error {
	return box.Update(func(tx *store.Tx, fx *core.Effects, g *Group) {
		at, ok := markerCurrent.Note(tx, g.ID)
		last := at.Time()
		if !ok || !g.Opens() || fx.Now.Sub(last) < CurrentPrecision {
			return
		}
		if oldest := fx.Now.Add(-box.c.Core.LongKeep()); last.Before(oldest) {
			box.c.NoticeMissed(tx, fx, g, last, oldest)
		}
		markerCurrent.SetNote(tx, g.ID, store.Held, unixms.Of(fx.Now))
		box.c.TellAbandoned(tx, fx, g)
	})
}

// NoticeMissed notifies the user that the messages of a period cannot be fetched. Nodes keep no trace of them,
// so there may have been none.
func (c *Engine) NoticeMissed(tx *store.Tx, fx *core.Effects, g *Group, from, to time.Time) {
	c.EmitNotice(tx, fx, g, "this device was offline for too long: messages sent "+core.Period(from, to)+
		" have expired and may be missing", reason.Of(reason.GroupMessagesMissed, "from", from, "to", to))
}

// ReadMark is the position up to which a device has read a group's messages, or knows that they are gone.
type ReadMark struct {
	Seq envelope.Seq
	At  unixms.Time
}

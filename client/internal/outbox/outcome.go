package outbox

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// legsDone is for legs to one mailbox that the storage node by acknowledged. Losing this in a power cut
// repeats the same bytes, which changes nothing.
func (c *Outbox) legsDone(path ident.Path, by ident.NodeID, legs ...store.Delivery) error {
	replicas := c.core.Majority(legs[0].Peer)
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		fx.Then(c.Gone.Fire)
		for _, leg := range legs {
			if err := c.legDone(tx, fx, leg, path, by, replicas); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *Outbox) legDone(tx *store.Tx, fx *core.Effects, leg store.Delivery, path ident.Path, by ident.NodeID,
	replicas int) error {
	m, ok := tx.MessageOf(c.core.Me, leg.Message)
	delivered := ok && m.DeliveredAt != 0 && leg.Kind == store.DeliveryMessage // the receipt was faster
	if !delivered {
		c.track(tx, leg, fx.Now)
	}
	if delivered || c.table[leg.Kind].Namespace == 0 || by == (ident.NodeID{}) {
		tx.DropDelivery(leg.ID)
	} else {
		tx.AckDelivery(leg.ID, by, unixms.Of(fx.Now))
	}
	if done := c.table[leg.Kind].Done; done != nil {
		done(tx, leg)
	}
	if !ok && isUnsent(leg) { // it was deleted in the meantime
		if err := c.retract(tx, fx, leg); err != nil {
			return err
		}
	}
	if leg.Kind != store.DeliveryMessage && leg.Kind != store.DeliveryCopy &&
		leg.Kind != store.DeliveryGroup {
		return nil
	}
	note := leg.Kind == store.DeliveryCopy && ok && m.Conversation == c.core.Me.String()
	if ok && (leg.Kind != store.DeliveryCopy || note) && m.Replicas == 0 {
		// The recipient's receipt may have overtaken this.
		if m.Replicas = replicas; m.State < store.StateStored {
			m.State, m.StoredAt, m.Cause = store.StateStored, unixms.Of(fx.Now), ""
		}
		if !note {
			m.Path = path
		}
		c.rows.SaveState(tx, fx, &m)
	}
	due := unixms.Of(fx.Now.Add(retry.Jitter(c.core.Tunables.CopyMin, c.core.Tunables.CopyMax)))
	if leg.Kind == store.DeliveryMessage && tx.ReleaseDeliveries(leg.Message, store.DeliveryCopy, due) {
		fx.Kick(c.core.Me)
	}
	return nil
}

// legFailed gives up on a leg that can never be delivered.
func (c *Outbox) legFailed(leg store.Delivery, cause error) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		tx.DropDelivery(leg.ID)
		fx.Then(c.Gone.Fire)
		fx.Kick(c.core.Me)
		if leg.Kind == store.DeliveryReceipt && c.lost != nil {
			return c.lost(tx, fx, ident.AccountID(leg.Peer), leg.Message)
		}
		if leg.Kind == store.DeliveryMessage || leg.Kind == store.DeliveryGroup {
			c.noteAttempt(tx, fx, leg, store.StateFailed, cause)
			if _, isText := tx.MessageOf(c.core.Me, leg.Message); isText {
				tx.DropHeld(leg.Message)
			} else {
				// What changed a message did so here: other devices follow.
				tx.ReleaseDeliveries(leg.Message, store.DeliveryCopy, unixms.Of(fx.Now))
			}
		}
		return nil
	})
}

// noRoom is the refusal of a mailbox that is full: what is shorter may still find room.
type noRoom struct {
	cause *fault.Error
	size  int // of the body that was refused
}

func (e *noRoom) Error() string { return e.cause.Error() }

func (e *noRoom) Unwrap() error { return e.cause }

// refusedRoom returns the refusal of a full mailbox in err. A node that is busy says Limited, too, but not
// when to come again.
func refusedRoom(err error, leg store.Delivery) (*noRoom, bool) {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || f.Kind != fault.Limited || f.RetryAfter == 0 {
		return nil, false
	}
	return &noRoom{f, len(leg.Body)}, true
}

// legDelayed records why an attempt failed and returns the cause, for the worker's back-off. What finds no
// room waits by itself, and the cause is a noRoom.
func (c *Outbox) legDelayed(leg store.Delivery, cause error) error {
	due := leg.Due
	full, isFull := refusedRoom(cause, leg)
	switch {
	case isFull:
		due, cause = unixms.Of(c.core.Net.Now().Add(retry.NextDelay(0, cause))), full
	case errors.Is(cause, fault.Limited):
		cause = fault.Wrap(fault.Unavailable, "", cause)
	}
	err := c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		tx.DelayDelivery(leg.ID, due)
		if leg.Kind != store.DeliveryMessage && leg.Kind != store.DeliveryGroup {
			return nil
		}
		c.noteAttempt(tx, fx, leg, store.StateQueued, cause)
		if tx.ReleaseDeliveries(leg.Message, store.DeliveryCopy, unixms.Of(fx.Now.Add(copyPatience))) {
			fx.Kick(c.core.Me)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return cause
}

func (c *Outbox) noteAttempt(tx *store.Tx, fx *core.Effects, leg store.Delivery, state store.State,
	cause error) {
	m, ok := tx.MessageOf(c.core.Me, leg.Message)
	if !ok || m.State >= store.StateStored {
		return
	}
	m.State, m.Cause = state, causeText(cause)
	if state == store.StateFailed && m.MailboxSeq != 0 {
		// it came back from the group's mailbox: only the acknowledgement was lost
		m.State, m.StoredAt, m.Cause = store.StateStored, unixms.Of(fx.Now), ""
	}
	c.rows.SaveState(tx, fx, &m)
}

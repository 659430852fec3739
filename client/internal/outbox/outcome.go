package outbox

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// An attempt describes one try at storing deliveries in a mailbox.
type attempt struct {
	path ident.Path
	by   ident.NodeID // the storage node that was tried last
	// lives has the TTL that mail was last sent with, by delivery. A directory with another keep-days can arrive at any
	// point of the attempt, as when the program starts.
	lives map[int64]uint32
}

type attemptKey struct{}

// record returns a context with which requests fill in a.
func (a *attempt) record(ctx context.Context) context.Context {
	a.lives = make(map[int64]uint32)
	return context.WithValue(core.NoteStorage(ctx, &a.by), attemptKey{}, a)
}

// markAllStored records that a storage node acknowledged deliveries to one mailbox. The write is lazy:
// after a power loss the same bytes are sent again, which is idempotent.
func (o *Outbox) markAllStored(a attempt, deliveries ...store.Delivery) error {
	replicas := o.core.Majority(deliveries[0].Peer)
	return o.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		fx.Then(o.Removed.Fire)
		for _, delivery := range deliveries {
			if err := o.markStored(tx, fx, delivery, a, replicas); err != nil {
				return err
			}
		}
		o.FailLate(tx, fx) // the device may have learned of its removal during the attempt
		return nil
	})
}

func (o *Outbox) markStored(tx *store.Tx, fx *core.Effects, delivery store.Delivery, a attempt, replicas int) error {
	if tx.Redirected(delivery) { // the members may not read the group that has it
		return nil
	}
	m, ok := tx.MessageOf(o.core.Me, delivery.Message)
	delivered := ok && m.DeliveredAt != 0 && delivery.Kind == store.DeliveryMessage // the receipt arrived first
	// The user may have withdrawn it during the attempt.
	withdrawn := !ok && isUnsent(delivery) && tx.NeverAcked(delivery.ID) && o.convs.IsWithdrawn(tx, delivery.Message)
	if !delivered {
		o.track(tx, delivery, a, fx.Now)
	}
	if delivered || o.Hooks.Deliveries[delivery.Kind].Namespace == 0 || a.by == (ident.NodeID{}) {
		tx.DropDelivery(delivery.ID)
	} else {
		tx.AckDelivery(delivery.ID, a.by, unixms.Of(fx.Now))
	}
	if done := o.Hooks.Deliveries[delivery.Kind].Done; done != nil {
		done(tx, delivery)
	}
	if withdrawn {
		if err := o.retract(tx, fx, delivery); err != nil {
			return err
		}
	}
	if delivery.Kind != store.DeliveryMessage && delivery.Kind != store.DeliveryCopy &&
		delivery.Kind != store.DeliveryGroup {
		return nil
	}
	note := delivery.Kind == store.DeliveryCopy && ok && m.Conversation == o.core.Me.String()
	if ok && (delivery.Kind != store.DeliveryCopy || note) && m.Replicas == 0 {
		// The recipient's receipt may have arrived before the acknowledgement.
		m.Replicas = replicas
		if m.State < store.StateStored {
			m.State, m.StoredAt, m.Cause = store.StateStored, unixms.Of(fx.Now), ""
		}
		if !note {
			m.Path = a.path
		}
		o.convs.SaveState(tx, fx, &m)
	}
	due := o.core.CopyDue(tx, unixms.Of(fx.Now))
	switch {
	case delivery.Kind != store.DeliveryMessage:
	case tx.ReleaseDeliveries(delivery.Message, store.DeliveryCopy, due):
		fx.Kick(o.core.Me)
	case ok && delivery.Attempts > 0 && o.core.Keys.ManyDevices(): // a device that was linked meanwhile shows it as queued
		o.core.Doubt(tx, fx)
	}
	return nil
}

// ErrAudienceGrown fails a message to a group that must be stored again, which later members could then read.
var ErrAudienceGrown = fault.New(fault.Denied, "send to group", reason.TextAudienceGrown+
	", and a repetition could reach later members: resend it if they may read it").Because(reason.AudienceGrown)

// markFailed drops a delivery that has failed permanently.
func (o *Outbox) markFailed(delivery store.Delivery, cause error) error {
	return o.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		tx.DropDelivery(delivery.ID)
		fx.Then(o.Removed.Fire)
		fx.Kick(o.core.Me)
		if delivery.Kind == store.DeliveryReceipt {
			return o.Hooks.HiddenFailure(tx, fx, ident.AccountID(delivery.Peer), delivery.Message)
		}
		if delivery.Kind == store.DeliveryMessage || delivery.Kind == store.DeliveryGroup || delivery.Kind == store.DeliveryCopy {
			o.noteAttempt(tx, fx, delivery, store.StateFailed, cause)
			o.failEdited(tx, fx, delivery, cause)
			o.core.Doubt(tx, fx)
			if _, isText := tx.MessageOf(o.core.Me, delivery.Message); isText {
				tx.DropHeld(delivery.Message)
			} else {
				// The change is already applied locally, so the other devices must apply it too.
				tx.ReleaseDeliveries(delivery.Message, store.DeliveryCopy, unixms.Of(fx.Now))
			}
		}
		return nil
	})
}

// failEdited fails the message of an edit that the present members must not read, because some may show its former text.
func (o *Outbox) failEdited(tx *store.Tx, fx *core.Effects, delivery store.Delivery, cause error) {
	body, _ := content.DecodeBody(delivery.Body)
	withheld := errors.Is(cause, ErrAudienceGrown) || fault.HasReason(cause, reason.RemovedIsBack)
	if body.GetEdit() == nil || !withheld {
		return
	}
	m, ok := tx.MessageOf(o.core.Me, ident.MessageID(body.GetEdit().GetMessageId()))
	if !ok || m.Deleted || m.State != store.StateStored {
		return
	}
	m.State = store.StateFailed
	m.Cause = conv.EncodeCause(cause)
	m.StoredAt = unixms.Of(fx.Now) // see conv.Merge
	o.convs.SaveState(tx, fx, &m)
}

// mailboxFull is the error of a full mailbox. A smaller message may still fit.
type mailboxFull struct {
	cause *fault.Error
	size  int // of the body that was refused
}

func (e *mailboxFull) Error() string { return e.cause.Error() }

func (e *mailboxFull) Unwrap() error { return e.cause }

// asMailboxFull converts err to a mailboxFull. A busy node also returns Limited, but without a retry-after.
func asMailboxFull(err error, delivery store.Delivery) (*mailboxFull, bool) {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || f.Kind != fault.Limited || f.RetryAfter == 0 {
		return nil, false
	}
	return &mailboxFull{f, len(delivery.Body)}, true
}

// markDelayed records why an attempt failed and returns the cause, for the worker's backoff. If the mailbox is
// full, only this delivery is postponed and the cause is a mailboxFull.
func (o *Outbox) markDelayed(delivery store.Delivery, cause error) error {
	due := delivery.Due
	full, isFull := asMailboxFull(cause, delivery)
	switch {
	case isFull:
		due, cause = unixms.Of(o.core.Net.Now().Add(retry.NextDelay(0, cause))), full
	case errors.Is(cause, fault.Limited):
		cause = fault.Wrap(fault.Unavailable, "", cause)
	}
	err := o.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		tx.DelayDelivery(delivery.ID, due)
		o.explainAbsence(tx, fx, delivery.Peer, cause)
		if delivery.Kind != store.DeliveryMessage && delivery.Kind != store.DeliveryGroup {
			return nil
		}
		o.noteDelay(tx, fx, delivery, cause)
		if delivery.Attempts == stuckAttempts {
			o.core.Doubt(tx, fx)
		}
		if delivery.Kind == store.DeliveryGroup && delivery.Attempts >= stuckAttempts {
			o.dateRepetitions(tx, fx, delivery.Peer, store.DeliveryGroup)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return cause
}

// noteDelay records why a message stays queued. An attempt that was canceled, as by the end of a command, has found no cause.
func (o *Outbox) noteDelay(tx *store.Tx, fx *core.Effects, delivery store.Delivery, cause error) {
	if errors.Is(cause, context.Canceled) {
		_, cause = o.core.Link.Get()
	}
	if cause == nil {
		if m, _ := tx.MessageOf(o.core.Me, delivery.Message); m.Cause != "" {
			return
		}
		cause = fault.New(fault.Unavailable, "", "the cluster has not answered yet")
	}
	o.noteAttempt(tx, fx, delivery, store.StateQueued, cause)
}

func (o *Outbox) noteAttempt(tx *store.Tx, fx *core.Effects, delivery store.Delivery, state store.State,
	cause error) {
	m, ok := tx.MessageOf(o.core.Me, delivery.Message)
	if !ok || m.State >= store.StateStored {
		return
	}
	m.State, m.Cause = state, conv.EncodeCause(cause)
	switch readBack := m.MailboxSeq != 0; {
	case state != store.StateFailed || !readBack:
	case delivery.AckedBy == (ident.NodeID{}): // only the acknowledgement was lost
		m.State, m.StoredAt, m.Cause = store.StateStored, unixms.Of(fx.Now), ""
	case errors.Is(cause, ErrAudienceGrown):
		m.StoredAt = unixms.Of(fx.Now) // see conv.Merge
	default:
		m.StoredAt = unixms.Of(fx.Now)
		m.Cause = conv.EncodeCause(fault.New(fault.KindOf(cause), "send message "+m.ID.Short(),
			reason.TextLostByCluster+", so members who were offline lack it, and it cannot be sent again: %v", cause))
	}
	o.convs.SaveState(tx, fx, &m)
}

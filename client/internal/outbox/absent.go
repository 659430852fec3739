package outbox

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// errAbsent is the cause of a delay that only the recipient can end.
var errAbsent = errors.New(reason.TextRecipientAbsent + "; the message stays queued until they come online")

// errKeyless is the cause of the error for a recipient without a valid day key.
var errKeyless = errors.New(reason.TextRecipientKeyless +
	"; the message stays queued: ask them to open Starling on the device that they used last")

// ErrHeld is the cause of the error for a group whose messages wait for a user's decision. Those that content.PassesHold
// accepts are still tried.
var ErrHeld = errors.New("the message stays queued until an admin answers, or you send anyway")

// An absence is the reason why only a peer can end the delay of its deliveries.
type absence int

const (
	notArrived  absence = iota // it has yet to come to a continued cluster
	keylessOnce                // one replica has no day key of it, and may be withholding that
	keyless                    // the next attempt has found none either
	unwilling                  // it would reject the mail of this device, which is behind
	held                       // it is a group with a member who was removed
)

// noteAbsence records whether the last attempt found that a peer is absent.
func (o *Outbox) noteAbsence(peer ident.PeerKey, outcome error) {
	_, before := o.absent.Load(peer)
	switch {
	case errors.Is(outcome, errAbsent) && o.core.ContinuedAt() != 0:
		o.absent.Store(peer, notArrived)
	case errors.Is(outcome, core.ErrBehind), errors.Is(outcome, core.ErrBranched):
		o.absent.Store(peer, unwilling)
	case errors.Is(outcome, ErrHeld):
		o.absent.Store(peer, held)
	case errors.Is(outcome, errKeyless) && before:
		o.absent.Store(peer, keyless)
	case errors.Is(outcome, errKeyless):
		o.absent.Store(peer, keylessOnce)
	default:
		o.absent.Delete(peer)
		return
	}
	o.Removed.Fire()
}

// explainAbsence gives all messages that wait for an absent peer the cause of an attempt. Only the oldest delivery has attempts, and
// that may be one which the user does not see.
func (o *Outbox) explainAbsence(tx *store.Tx, fx *core.Effects, peer ident.PeerKey, cause error) {
	if !errors.Is(cause, errKeyless) && !errors.Is(cause, errAbsent) {
		return
	}
	o.dateRepetitions(tx, fx, peer, store.DeliveryMessage)
	encoded := conv.EncodeCause(cause)
	for _, m := range tx.OwnInState(ident.AccountID(peer).String(), store.StateQueued, 0) {
		if m.Cause != encoded && tx.Sending(&m) {
			m.Cause = encoded
			o.convs.SaveState(tx, fx, &m)
		}
	}
}

// dateRepetitions gives the messages that wait to be stored again a later date than that of their delivery. The other devices would
// otherwise keep showing them as stored: see conv.Merge.
func (o *Outbox) dateRepetitions(tx *store.Tx, fx *core.Effects, peer ident.PeerKey, kind store.DeliveryKind) {
	if !o.core.Keys.ManyDevices() {
		return
	}
	for _, delivery := range tx.DeliveriesTo(peer, kind) {
		if delivery.AckedBy.IsZero() {
			continue
		}
		if m, ok := tx.MessageOf(o.core.Me, delivery.Message); ok && m.State == store.StateQueued && m.SentAt <= delivery.SentAt {
			if kind == store.DeliveryGroup { // this outweighs its position in the mailbox
				m.StoredAt = delivery.SentAt
				tx.SaveMessage(&m)
			}
			tx.RedateMessage(&m, delivery.SentAt+1)
			o.core.Doubt(tx, fx)
		}
	}
}

// CountAbsent returns how many of the deliveries that are due by a time wait for absent peers. They can take weeks, or for ever.
func (o *Outbox) CountAbsent(tx *store.Tx, due unixms.Time) (n int) {
	for key, why := range o.absent.Range {
		if why == keylessOnce {
			continue
		}
		peer := key.(ident.PeerKey)
		n += tx.CountDeliveriesTo(peer, due)
		if due == store.Held {
			n += tx.CountHeldCopies(peer)
		}
	}
	return n
}

// CheckPresent returns an Unavailable error for the conversation with a peer that has not arrived, and nil for any other.
func (o *Outbox) CheckPresent(conversation string) error {
	if peer, err := ident.ParseAccountID(conversation); err == nil {
		if why, _ := o.absent.Load(peer.Key()); why == notArrived {
			return fault.Wrap(fault.Unavailable, "", errAbsent)
		}
	}
	return nil
}

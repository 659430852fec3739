package outbox

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Every attempt at a delivery to another mailbox is checked first. Since it was queued, the user may have
// blocked the peer, deleted the message or cleared the conversation, on this device or another. Nothing is sent
// to a contested account until it is verified, or by a device that was revoked or is behind.

const (
	// longWait is the age from which a delivery requires a sync with the account's other devices.
	longWait = 10 * time.Second
	// syncTries is how many attempts wait for that sync. The recipient's mailbox may be reachable even if the
	// account's own is not.
	syncTries = 5
)

// checkSendable reports whether a delivery may be sent. If not, it has delayed, failed, withdrawn or changed it.
func (o *Outbox) checkSendable(ctx context.Context, delivery store.Delivery) (bool, error) {
	if err := o.core.EnsureExclusive(ctx); err != nil {
		return false, o.markDelayed(delivery, err)
	}
	if err := o.core.ConfirmTime(ctx); err != nil {
		return false, o.markDelayed(delivery, err)
	}
	if conv.IsAhead(delivery.SentAt, o.core.NowMS()) {
		if kept, err := o.keepsDate(ctx, delivery); !kept {
			return false, err
		}
	}
	if delivery.Peer != o.core.Me.Key() && o.core.Keys.CheckActive("") == nil {
		if err := o.catchUp(ctx, delivery); err != nil {
			return false, o.markDelayed(delivery, err)
		}
	}
	if err := o.core.Keys.CheckActive("send message " + delivery.Message.Short()); err != nil {
		return false, o.refuse(delivery, err)
	}
	if delivery.Peer == o.core.Me.Key() {
		held, err := o.holdForFiles(delivery)
		return !held && err == nil, err
	}
	if delivery.Peer[0] == ident.AccountType {
		if err := o.people.DecideContest(ctx, ident.AccountID(delivery.Peer)); err != nil {
			return false, o.markDelayed(delivery, err)
		}
	}
	var blocked, contested, deleted, gone bool
	var behind error
	err := o.core.View(func(tx *store.Tx) error {
		behind = o.core.BehindFor(tx, delivery.Peer)
		if delivery.Peer[0] == ident.AccountType {
			p, _ := o.people.Get(tx, ident.AccountID(delivery.Peer)) // the attempt reports any error
			blocked, contested = o.people.Blocked(tx, p.Account), o.people.Contested(tx, &p.Peer)
			deleted = p.Certs.Deleted()
		}
		if isUnsent(delivery) {
			m, ok := tx.MessageOf(o.core.Me, delivery.Message)
			gone = !ok || m.Deleted
		}
		return tx.Err()
	})
	switch {
	case err != nil:
		return false, err
	case gone:
		return false, o.withdraw(delivery)
	case blocked && !passesBlock(delivery.Body):
		return false, o.markFailed(delivery, people.ErrBlocked("send message "+delivery.Message.Short(),
			ident.AccountID(delivery.Peer)))
	case deleted:
		return false, o.markFailed(delivery,
			people.ErrDeleted("send message "+delivery.Message.Short(), ident.AccountID(delivery.Peer)))
	case contested:
		return false, o.markDelayed(delivery, people.ErrContested(ident.AccountID(delivery.Peer)))
	case behind != nil && !isGreeting(delivery.Body):
		return false, o.markDelayed(delivery, behind)
	}
	held, err := o.holdForFiles(delivery)
	return !held && err == nil, err
}

// CorrectDates repairs what a clock that was ahead has left. Errors: Unavailable.
func (o *Outbox) CorrectDates(ctx context.Context) error {
	if err := o.core.ConfirmTime(ctx); err != nil {
		return err
	}
	return o.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		if err := o.convs.CorrectDocuments(tx, fx); err != nil {
			return err
		}
		if o.convs.CorrectDates(tx, fx) {
			fx.Then(o.KickAll)
		}
		return tx.Err()
	})
}

// keepsDate calls CorrectDates, and reports whether a delivery still has the date with which it was read.
func (o *Outbox) keepsDate(ctx context.Context, delivery store.Delivery) (kept bool, err error) {
	if err := o.CorrectDates(ctx); err != nil {
		return false, err
	}
	err = o.core.View(func(tx *store.Tx) error {
		kept = len(tx.DeliveriesDated(delivery.Message, delivery.SentAt)) > 0
		return tx.Err()
	})
	return kept && err == nil, err
}

// refuse handles a delivery of a device that is no longer active. If it was revoked, a text fails, so that the user
// sees that it was not sent. Other deliveries wait until the device is linked again.
func (o *Outbox) refuse(delivery store.Delivery, cause error) error {
	text := isUnsent(delivery)
	if delivery.Kind == store.DeliveryCopy {
		sent, err := account.DecodeSentCopy(delivery.Body)
		text = err == nil && sent.To == o.core.Me.Key() && isText(sent.Body)
	}
	if text && !o.core.Keys.Copied() {
		return o.markFailed(delivery, cause)
	}
	return o.markDelayed(delivery, cause)
}

func passesBlock(raw []byte) bool {
	body, _ := content.DecodeBody(raw)
	return content.PassesBlock(body)
}

// isGreeting reports whether a body is the empty message with which a device asks whether it is behind.
func isGreeting(raw []byte) bool {
	body, _ := content.DecodeBody(raw)
	return body.GetRequestResponse() != nil
}

func isText(raw []byte) bool {
	body, _ := content.DecodeBody(raw)
	return body.GetText() != nil
}

// catchUp applies the changes of the account's other devices if a delivery has been queued for long, for example
// while offline.
func (o *Outbox) catchUp(ctx context.Context, delivery store.Delivery) error {
	now := o.core.Net.Now()
	if now.Sub(delivery.SentAt.Time()) < longWait || !o.core.Keys.ManyDevices() {
		return nil
	}
	select {
	case o.synced <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-o.synced }()
	if o.core.Net.Now().Sub(o.syncedAt) < longWait {
		return nil
	}
	if err := o.in.Sync(ctx); err != nil {
		if delivery.Attempts < syncTries || ctx.Err() != nil {
			return err
		}
		o.core.Log.Debug("sending without syncing other devices' changes", "error", err)
		return nil
	}
	o.syncedAt = now
	return nil
}

// isUnsent reports whether a delivery carries a text that nobody has acknowledged yet. After an
// acknowledgement, the text's row may be missing just because it has expired.
func isUnsent(delivery store.Delivery) bool {
	if delivery.Kind != store.DeliveryMessage && delivery.Kind != store.DeliveryGroup ||
		delivery.AckedBy != (ident.NodeID{}) {
		return false
	}
	return isText(delivery.Body)
}

// withdraw drops the delivery of a message that is gone from its conversation, and the queued changes to it. If the user
// has withdrawn it and an earlier attempt may have stored it, the recipients are sent a deletion.
func (o *Outbox) withdraw(delivery store.Delivery) error {
	return o.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if !tx.NeverAcked(delivery.ID) { // a receipt has arrived since delivery was read
			return tx.Err()
		}
		tried := delivery.Attempts != 0
		tx.DropDelivery(delivery.ID)
		fx.Then(o.Removed.Fire)
		for _, l := range tx.DeliveriesTo(delivery.Peer, delivery.Kind) {
			body, _ := content.DecodeBody(l.Body)
			if about(body, delivery.Message) && (body.GetEdit() != nil || !tried) {
				tx.DropDelivery(l.ID)
				tx.DropHeld(l.Message)
			}
		}
		tx.DropHeld(delivery.Message)
		m, marked := tx.MessageOf(o.core.Me, delivery.Message)
		switch {
		case marked:
			tx.RemoveForGood(&m, unixms.Of(fx.Now))
			o.core.Doubt(tx, fx) // the other devices may show it as queued
		case tried && o.convs.IsWithdrawn(tx, delivery.Message):
			return o.retract(tx, fx, delivery)
		}
		return tx.Err()
	})
}

// about reports whether a body edits, deletes or reacts to a message.
func about(body *bodyv1.Body, id ident.MessageID) bool {
	ids := append(body.GetDeletion().GetMessageIds(), body.GetEdit().GetMessageId(),
		body.GetReaction().GetMessageId())
	return slices.ContainsFunc(ids, func(b []byte) bool { return string(b) == string(id[:]) })
}

// retract queues a deletion for a message that was deleted locally but may already have been sent.
func (o *Outbox) retract(tx *store.Tx, fx *core.Effects, delivery store.Delivery) error {
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Deletion{
		Deletion: &bodyv1.Deletion{MessageIds: [][]byte{delivery.Message[:]}}}})
	if err != nil {
		return fault.Wrap(fault.Internal, "encode deletion", err)
	}
	l := store.Delivery{Kind: delivery.Kind, Peer: delivery.Peer, SentAt: unixms.Of(fx.Now), Body: body}
	rand.Read(l.Message[:])
	tx.AddDelivery(&l)
	return tx.Err()
}

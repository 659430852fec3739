package outbox

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A stored message can still be lost: it expires, a stranger's is evicted, or the cluster is restored from a
// backup. The outbox therefore tracks each until a receipt arrives or it expires.

// track records a message that the cluster has acknowledged. Texts are not copied: a deleted or disappeared
// message must leave nothing behind, so they are read from the conversation when needed.
func (o *Outbox) track(tx *store.Tx, delivery store.Delivery, a attempt, now time.Time) {
	ns := o.Hooks.Deliveries[delivery.Kind].Namespace
	if ns != envelope.Inbox && ns != envelope.GroupMail {
		return
	}
	body, _ := content.DecodeBody(delivery.Body)
	mailbox, err := o.core.MailboxOf(delivery.Peer)
	if err != nil || body.GetKind() == nil || body.GetReceipt() != nil || body.GetTyping() != nil ||
		body.GetCallSignal() != nil || body.GetNotice() != nil {
		return
	}
	if body.GetText() != nil {
		body = &bodyv1.Body{Kind: &bodyv1.Body_Text{Text: &bodyv1.Text{}}, Expire: body.GetExpire()}
	} else if edit := body.GetEdit(); edit != nil {
		edit.Text = &bodyv1.Text{}
	}
	life, ok := a.lives[delivery.ID]
	if !ok {
		life = o.life(delivery)
	}
	u := store.Undelivered{Delivery: delivery, Expires: unixms.Of(now).Add(time.Duration(life) * time.Second)}
	if u.Body, err = proto.Marshal(body); err == nil {
		u.Hash = envelope.HashOf(mailbox, ns, [envelope.KeySize]byte{}, tx.DeliverySealed(delivery.ID))
		u.Audience = tx.DeliveryAudience(delivery.ID)
		tx.PutUndelivered(u)
	}
}

// QueueRecheck schedules the resending of those messages to peer that its mailbox no longer has.
func (o *Outbox) QueueRecheck(tx *store.Tx, fx *core.Effects, peer ident.PeerKey) {
	if now := unixms.Of(fx.Now); len(tx.UndeliveredTo(peer, now)) > 0 {
		tx.AddDelivery(&store.Delivery{Kind: store.DeliveryRecheck, Peer: peer, SentAt: now})
		fx.Then(func() { o.Kick(peer) })
	}
}

// Recheck is the Deliverer of store.DeliveryRecheck.
func (o *Outbox) Recheck(ctx context.Context, delivery store.Delivery) (path ident.Path, err error) {
	mailbox, err := o.core.MailboxOf(delivery.Peer)
	if err != nil {
		return path, err
	}
	var all []store.Undelivered
	if err := o.core.View(func(tx *store.Tx) error {
		all = tx.UndeliveredTo(delivery.Peer, o.core.NowMS())
		return tx.Err()
	}); err != nil {
		return path, err
	}
	// Nodes drop the oldest mail and a restore the newest, so every message has to be checked.
	for batch := range slices.Chunk(all, envelope.MaxOps) {
		hashes := make([]envelope.Hash, len(batch))
		for i := range batch {
			hashes[i] = batch[i].Hash
		}
		have, err := o.core.Have(ctx, core.PurposeSend, mailbox, o.Hooks.Deliveries[batch[0].Kind].Namespace,
			hashes...)
		if err == nil {
			err = o.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
				for i, u := range batch {
					if !have[i] && tx.DropUndelivered(u.Peer, u.Message) {
						o.requeue(tx, fx, u.Delivery)
					}
				}
				return tx.Err()
			})
		}
		if err != nil {
			return path, err
		}
	}
	return path, nil
}

// earlierNode stands for the node that acknowledged a tracked message, which is not recorded.
var earlierNode = ident.NodeID{1}

// fillInText gives a tracked text or edit the present text of its message, and reports whether it is still to be sent.
func (o *Outbox) fillInText(tx *store.Tx, delivery *store.Delivery) bool {
	body, _ := content.DecodeBody(delivery.Body)
	id := delivery.Message
	if edit := body.GetEdit(); edit != nil {
		id = ident.MessageID(edit.GetMessageId())
	} else if body.GetText() == nil {
		return true
	}
	m, ok := tx.MessageOf(o.core.Me, id)
	if !ok || m.Deleted {
		return false
	}
	if last, edited := tx.LastEdit(id, o.core.Me); edited && delivery.Kind == store.DeliveryGroup && last.Change != delivery.Message {
		if body.GetEdit() != nil && tx.Repeats(last.Change) { // another device might never repeat its own
			return false
		}
		delivery.Audience = tx.NarrowAudience(delivery.Audience, last.Change)
	}
	switch current, _ := content.DecodeBody(m.Body); {
	case body.GetText() != nil && current.GetEdit() != nil:
		body.Kind = &bodyv1.Body_Text{Text: current.GetEdit().GetText()}
	case body.GetEdit() != nil && current.GetText() != nil: // the message was resent since
		body.GetEdit().Text = current.GetText()
	default:
		delivery.Body = m.Body
		return true
	}
	delivery.Body, _ = proto.Marshal(body) // it was decoded, so it encodes
	return true
}

// requeue queues a tracked message again under its ID, by which recipients drop duplicates. It skips a text
// or an edit whose message is gone from the conversation.
func (o *Outbox) requeue(tx *store.Tx, fx *core.Effects, delivery store.Delivery) {
	if !o.fillInText(tx, &delivery) {
		return
	}
	delivery.SentAt++ // asks a recipient that has the message for another receipt
	delivery.Due = conv.Due(tx, delivery.Message)
	tx.DropDelivered(delivery.Message)
	tx.AddDelivery(&delivery)
	// Recipients may have the message, so removing it from this device must not withdraw it from them.
	tx.AckDelivery(delivery.ID, earlierNode, 0)
	tx.ResendDelivery(delivery.ID, delivery.Due)
	o.markUnstored(tx, fx, delivery, "the cluster no longer has the message: sending it again")
}

package member

import (
	"bytes"
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// SendGroupControl is SendControl for a rejoin request or its answer.
func (c *Engine) SendGroupControl(tx *store.Tx, to ident.AccountID, r *bodyv1.GroupReturn) error {
	return c.SendControl(tx, to, &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: r}})
}

// SendControl queues a direct message that no conversation shows.
func (c *Engine) SendControl(tx *store.Tx, to ident.AccountID, b *bodyv1.Body) error {
	return c.QueueControl(tx, to, b, c.Core.NowMS(), c.Core.NowMS())
}

// QueueControl is SendControl with the message's timestamp and the time of its first attempt.
func (c *Engine) QueueControl(tx *store.Tx, to ident.AccountID, b *bodyv1.Body, sentAt, due unixms.Time) error {
	body, err := proto.Marshal(b)
	if err != nil {
		return err
	}
	delivery := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: sentAt, Body: body, Due: due}
	rand.Read(delivery.Message[:])
	tx.AddDelivery(&delivery)
	c.Core.Kick(to)
	return tx.Err()
}

// dropControls drops the queued direct messages to accounts that obsolete accepts.
func dropControls(tx *store.Tx, to []ident.AccountID, obsolete func(*bodyv1.Body) bool) {
	for _, id := range to {
		for _, delivery := range tx.DeliveriesTo(id.Key(), store.DeliveryReceipt) {
			if body := new(bodyv1.Body); proto.Unmarshal(delivery.Body, body) == nil && obsolete(body) {
				tx.DropDelivery(delivery.ID)
			}
		}
	}
}

// dropRequests drops the queued requests for a group's keys. An admin who got one later would replace the keys in use.
func (c *Engine) dropRequests(tx *store.Tx, id ident.GroupID) {
	dropControls(tx, c.Admins(tx, id), func(b *bodyv1.Body) bool {
		return len(b.GetGroupReturn().GetRequest()) > 0 && bytes.Equal(b.GetGroupReturn().GetGroupId(), id[:])
	})
}

// dropInvitations drops the queued invitations to a group.
func dropInvitations(tx *store.Tx, g *Group) {
	dropControls(tx, g.State.Invited(), func(b *bodyv1.Body) bool { return bytes.Equal(b.GetGroupInvitation().GetGroupId(), g.ID[:]) })
}

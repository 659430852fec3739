package member

import (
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
	leg := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: sentAt, Body: body, Due: due}
	rand.Read(leg.Message[:])
	tx.AddDelivery(&leg)
	c.Core.Kick(to)
	return tx.Err()
}

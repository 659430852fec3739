package client

import (
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// SendToGroup queues any body, as a modified client can.
func (c *Client) SendToGroup(id ident.GroupID, body *bodyv1.Body) error {
	stamp := store.Stamp{At: c.core.NowMS()}
	rand.Read(stamp.Change[:])
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		raw, err := c.groups.QueueChange(tx, id, stamp, body)
		if body.GetText() != nil { // the outbox sends no text without a row
			tx.AddMessage(&store.Message{ID: stamp.Change, Sender: c.core.Me, Conversation: id.String(), Mine: true, Body: raw,
				SentAt: stamp.At, ReceivedAt: stamp.At, State: store.StateQueued})
		}
		return err
	})
}

// InventName makes this device believe that an account has chosen a name. An admin's device then lists it.
func (c *Client) InventName(id ident.AccountID, name string) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		c.people.SetName(tx, fx, &p, name, c.core.NowMS())
		return tx.Err()
	})
}

package client

import (
	"context"
	"crypto/rand"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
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

// InventName makes this device believe that an account has chosen a name at a time. An admin's device then lists it.
func (c *Client) InventName(id ident.AccountID, name string, at unixms.Time) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		p, err := c.people.Get(tx, id)
		if err != nil {
			return err
		}
		c.people.SetName(tx, fx, &p, name, at)
		return tx.Err()
	})
}

// Post stores a body in the group whose keys l has, even if that has a successor.
func (l Loot) Post(ctx context.Context, c *Client, body *bodyv1.Body) error {
	raw, err := proto.Marshal(body)
	if err != nil {
		return err
	}
	var id ident.MessageID
	rand.Read(id[:])
	blob, err := l.keys.Seal(rand.Reader, time.Now(), id, raw)
	if err != nil {
		return err
	}
	_, err = c.groupRequest(ctx, l.id, l.keys.WriteKey(),
		envelope.Store{Namespace: envelope.GroupMail, TTL: 7 * 24 * 3600, Body: blob, IfGeneration: new(l.keys.Generation())})
	return err
}

package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
)

// Quoted returns the message that m answers. It is in the same conversation, unless m is a private reply: a direct message can
// answer one that its recipient wrote in a group. Errors: NotFound (m answers none, or this device does not have it).
func (c *Client) Quoted(ctx context.Context, m Message) (quoted Message, err error) {
	if err := ctx.Err(); err != nil {
		return quoted, err
	}
	if m.ReplyTo == nil {
		return quoted, fault.New(fault.NotFound, "find quoted message", "message %s is no reply", m.ID.Short())
	}
	recipient := m.Conversation
	if !m.Mine {
		recipient = c.core.Me.String()
	}
	err = c.core.View(func(tx *store.Tx) error {
		row, err := conv.Quoted(tx, m.Conversation, recipient, *m.ReplyTo, m.ReplyToAuthor)
		if err != nil {
			return err
		}
		if row.ExpiresAt != 0 && row.ExpiresAt <= c.core.HidingTime() {
			return fault.New(fault.NotFound, "find quoted message", "message %s has disappeared", row.ID.Short())
		}
		quoted = c.message(tx, row)
		return nil
	})
	return quoted, err
}

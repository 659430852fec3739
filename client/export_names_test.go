package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/username"
)

// NameKeys returns the keys of a username that this device knows.
func (c *Client) NameKeys(name username.Name) (keys []private.SigningKey) {
	c.core.View(func(tx *store.Tx) error {
		for _, b := range c.core.Docs(tx).Elements(devicesync.NameKeys, name.Skeleton()) {
			keys = append(keys, private.KeyOf([private.Size]byte(b[len(b)-private.Size:])).Signing())
		}
		return nil
	})
	return keys
}

// DeleteName reports whether one of the keys deleted a username's record.
func (c *Client) DeleteName(ctx context.Context, name username.Name, keys []private.SigningKey) bool {
	for _, key := range keys {
		if _, _, err := c.core.Request(ctx, core.PurposeSend, &envelope.Request{
			Mailbox: name.Keys(c.core.Cluster.ID).Mailbox,
			Ops:     []envelope.Op{envelope.DeleteBefore{Before: 1 << 46}}}, key); err == nil {
			return true
		}
	}
	return false
}

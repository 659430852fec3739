package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
)

const maxPreference = 64 << 10 // bytes

// Preference returns what a program keeps in this profile under a name of its own choice, such as how it
// shows pictures; "" if there is nothing. Other devices of the account do not know it.
func (c *Client) Preference(ctx context.Context, name string) (value string, err error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	err = c.core.View(func(tx *store.Tx) error {
		value = string(tx.Meta(store.MetaPreference + name))
		return tx.Err()
	})
	return value, err
}

// SetPreference keeps value, at most 64 KiB, for Preference; "" keeps nothing. Errors: Invalid.
func (c *Client) SetPreference(ctx context.Context, name, value string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(value) > maxPreference {
		return fault.New(fault.Invalid, "keep preference", "%d bytes, want at most %d", len(value), maxPreference)
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.SetMeta(store.MetaPreference+name, []byte(value))
		return tx.Err()
	})
}

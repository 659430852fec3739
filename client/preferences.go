package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
)

const maxPreference = 64 << 10 // bytes

// Preference returns the value that a program has stored in this profile under name, or "". Preferences are
// not shared with other devices.
func (c *Client) Preference(ctx context.Context, name string) (value string, err error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	err = c.core.View(func(tx *store.Tx) error {
		value = string(metaPreference.For(name).Get(tx))
		return tx.Err()
	})
	return value, err
}

// SetPreference stores a value of at most 64 KiB for Preference; "" removes it. Errors: Invalid.
func (c *Client) SetPreference(ctx context.Context, name, value string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if len(value) > maxPreference {
		return fault.New(fault.Invalid, "keep preference", "%d bytes, want at most %d", len(value), maxPreference)
	}
	defer c.preferred.Fire()
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaPreference.For(name).Set(tx, []byte(value))
		return tx.Err()
	})
}

// PreferencesChanged returns a channel that is closed at the next call of SetPreference. Obtain it before reading the
// preferences.
func (c *Client) PreferencesChanged() <-chan struct{} { return c.preferred.Watch() }

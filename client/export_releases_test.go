package client

import (
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
)

// StatedProtocol returns the protocol that a device has stated in the shared documents, or 0.
func (c *Client) StatedProtocol(id ident.DeviceID) uint64 {
	return core.Load(c.core, func(tx *store.Tx) uint64 {
		raw, _ := c.core.Docs(tx).Get(devicesync.DeviceSpeaks, string(id[:]))
		return devicesync.AsUint(raw)
	})
}

// Restate replaces one of a device's statements about its release.
func (c *Client) Restate(id ident.DeviceID, f devicesync.Field, value []byte) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		return c.core.Docs(tx).Set(c.core.NowMS(), f, string(id[:]), value)
	})
}

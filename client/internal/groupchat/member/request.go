package member

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/stall"
)

// SeedKey signs with an Ed25519 key that is kept as its seed.
type SeedKey struct{ Seed private.Key }

// Public returns the key's public half.
func (k SeedKey) Public() [32]byte { return k.Seed.Signing().Public() }

// Sign signs msg.
func (k SeedKey) Sign(msg []byte) [64]byte { return k.Seed.Signing().Sign(msg) }

// Request sends operations to a group's mailbox over the circuit of its subscription.
func (c *Engine) Request(ctx context.Context, id ident.GroupID, key account.Signer,
	ops ...envelope.Op) (*envelope.Response, ident.Path, error) {
	if c.IsStranded(id) {
		return nil, ident.Path{}, ErrStranded
	}
	mailbox, err := account.GroupMailboxOf(id, c.Core.Cluster.ID)
	if err != nil {
		return nil, ident.Path{}, err
	}
	ctx, stop := stall.WithTimeout(ctx, RequestTimeout)
	defer stop()
	r := &envelope.Request{Mailbox: mailbox, Ops: ops}
	if r.Stores() {
		if err := c.CheckMayStore(ctx); err != nil {
			return nil, ident.Path{}, err
		}
	}
	return c.Core.Request(ctx, core.PurposeInbox, r, key)
}

// CheckMayStore fails if this device is out of its account. The nodes accept its keys of a group until another device
// has replaced them, and a generation that it began meanwhile would make a sole admin's spare keys useless.
func (c *Engine) CheckMayStore(ctx context.Context) error {
	if err := c.Core.EnsureExclusive(ctx); err != nil { // which reveals a removal to a device that was offline
		return err
	}
	return c.Core.Keys.CheckActive("change group")
}

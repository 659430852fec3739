package docsync

import (
	"bytes"
	"context"
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// RenewAccess replaces the access key, so that a holder of the old one is a stranger to the nodes after PublishAccess.
// Contacts receive the new key with the next message.
func (c *Syncer) RenewAccess(tx *store.Tx, fx *core.Effects) error {
	var seed [private.Size]byte
	rand.Read(seed[:])
	if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), devicesync.ProfileAccess, "", seed[:]); err != nil {
		return err
	}
	fx.Then(c.core.Wake)
	return c.core.SaveDocuments(tx)
}

// AccessDue reports whether PublishAccess has work.
func (c *Syncer) AccessDue(tx *store.Tx) bool {
	seed, _, ok := c.people.OwnAccess(tx)
	if !ok {
		return true
	}
	want := seed.Signing().Public()
	return !bytes.Equal(MetaAccess.Get(tx), want[:])
}

// PublishAccess makes the current access key the only one in the mailbox. It remembers the last published key
// and sends nothing if that is unchanged.
func (c *Syncer) PublishAccess(ctx context.Context) error {
	select {
	case c.publishing <- struct{}{}: // an earlier call would otherwise bring its older key back
		defer func() { <-c.publishing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var want [32]byte
	known := false
	err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		seed, _, ok := c.people.OwnAccess(tx)
		if !ok {
			if err := c.RenewAccess(tx, fx); err != nil {
				return err
			}
			seed, _, _ = c.people.OwnAccess(tx)
		}
		want = seed.Signing().Public()
		known = string(MetaAccess.Get(tx)) == string(want[:])
		return nil
	})
	if err != nil || known {
		return err
	}
	put := envelope.Store{Namespace: envelope.Access, Key: envelope.AccessEntry(want), Body: want[:]}
	_, err = c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		old := envelope.Delete{Namespace: envelope.Access}
		stored := false
		err := c.core.OwnRead(ctx, func(page []envelope.Envelope) error {
			for i := range page {
				if page[i].Key != put.Key {
					old.Hashes = append(old.Hashes, c.hashOf(&page[i]))
				} else {
					stored = bytes.Equal(page[i].Body, put.Body)
				}
			}
			return nil
		}, envelope.Access)
		if err != nil {
			return nil, err
		}
		if len(old.Hashes) == 0 && stored { // by another device, or by a command that ended before the confirmation
			return nil, nil
		}
		if len(old.Hashes) == 0 {
			return &envelope.Request{Ops: []envelope.Op{put}}, nil
		}
		return &envelope.Request{Ops: []envelope.Op{old, put}}, nil
	})
	if err != nil {
		return err
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		MetaAccess.Set(tx, want[:])
		return nil
	})
}

package docsync

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

// AllowRenewal reports whether the documents are under the newest data key, and no device has a release before 0.6, which
// would take a renewal for a removal.
func (c *Syncer) AllowRenewal() (ok bool, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		ok = c.allowsRenewal(tx)
		return tx.Err()
	})
	return ok, err
}

func (c *Syncer) allowsRenewal(tx *store.Tx) (ok bool) {
	if c.underOldKey(tx) || lacksShared(tx) || core.MetaRestore.Get(tx) != 0 {
		return false
	}
	renewing := c.core.RenewingDevices(tx)
	c.core.Keys.Read(func(s *account.State) { ok = len(renewing) == len(s.Devices()) })
	return ok
}

// HasSpentKeys reports whether DropSpentKeys has work.
func (c *Syncer) HasSpentKeys(tx *store.Tx) (spent bool) {
	c.core.Keys.Read(func(s *account.State) { _, spent = s.SpentDataKeys() })
	return spent && c.allowsRenewal(tx)
}

// DropSpentKeys erases the data keys that renewals have superseded, once a snapshot under the newest one is confirmed. It
// first deletes their wraps, and the parts of snapshots that were abandoned under them.
func (c *Syncer) DropSpentKeys(ctx context.Context) error {
	var before ident.Generation
	var spent bool
	c.core.Keys.Read(func(s *account.State) { before, spent = s.SpentDataKeys() })
	if !spent {
		return nil
	}
	if ok, err := c.AllowRenewal(); err != nil || !ok {
		return err
	}
	// The nodes may have lost the snapshot that this device remembers.
	manifest, err := c.core.OwnKey(ctx, envelope.Vault, devicesync.ManifestKey(), nil)
	if err != nil {
		return err
	}
	if manifest == nil || olderGen(before, manifest.Body) < before {
		return c.WriteSnapshot(ctx)
	}
	partKind := devicesync.PartKey([8]byte{}, 0)[0]
	err = c.Sweep(ctx, func(e *envelope.Envelope) bool {
		if e.Key[0] == partKind {
			return olderGen(before, e.Body) == before
		}
		return !generationOf(e.Key, account.WrapKey, 1, before-1)
	}, envelope.Vault)
	if err != nil {
		return err
	}
	return c.core.Keys.Change(func(s *account.State) error {
		s.DropDataKeys(before)
		return nil
	})
}

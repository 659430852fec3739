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
		renewing := c.core.RenewingDevices(tx)
		stored := ident.Generation(max(metaSnapshotGen.Get(tx), 1))
		c.core.Keys.Read(func(s *account.State) { ok = stored >= s.VaultGen() && len(renewing) == len(s.Devices()) })
		return tx.Err()
	})
	return ok && !c.lacksShared() && core.Load(c.core, core.MetaRestore.Get) == 0, err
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
	manifest, err := c.core.OwnKey(ctx, envelope.Vault, devicesync.ManifestKey(), func(*envelope.Envelope) bool { return false })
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

package docsync

import (
	"context"
	"errors"
	"math"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Load reads the shared documents: the newest snapshot and the deltas after it.
func (c *Syncer) Load(ctx context.Context, root *account.Root) error {
	return c.LoadUpTo(ctx, root, math.MaxUint64)
}

// besideDeltas returns the read of the manifest that accompanies each page of deltas. Another device may have replaced
// them by a new snapshot since this one looked.
func besideDeltas() []envelope.Op {
	return []envelope.Op{envelope.RetrieveKey{Namespace: envelope.Vault, Key: devicesync.ManifestKey()}}
}

// errLoaded ends the reading of deltas.
var errLoaded = errors.New("loaded")

// LoadUpTo is Load for a device whose cursor will begin at last. It can leave later deltas to the inbox.
func (c *Syncer) LoadUpTo(ctx context.Context, root *account.Root, last envelope.Seq) error {
	// The deltas are read at the same time as the snapshot, and merged after it.
	var manifest []envelope.Result
	var oldest ident.Generation
	merged := make(chan struct{})
	g, reading := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		if oldest, err = c.mergeSnapshot(reading, root, false); err == nil {
			close(merged)
		}
		return err
	})
	g.Go(func() (err error) {
		manifest, err = c.core.OwnReadWith(reading, besideDeltas(), func(page []envelope.Envelope) error {
			select {
			case <-merged:
			case <-reading.Done():
				return reading.Err()
			}
			for _, e := range page {
				if e.Expiry == 0 { // a delta; copies expire
					oldest = olderGen(oldest, e.Body)
				}
			}
			if err := c.mergeDeltas(reading, root, page); err != nil || page[len(page)-1].Seq < last {
				return err
			}
			return errLoaded
		}, envelope.Sync)
		if err == errLoaded {
			return nil
		}
		return err
	})
	if err := g.Wait(); err != nil {
		return err
	}
	if c.mayLackSnapshot(ctx, manifest[0]) {
		newer, err := c.mergeSnapshot(ctx, root, true)
		if err != nil {
			return err
		}
		oldest = min(oldest, newer)
	}
	if oldest == math.MaxUint32 { // there are no documents
		c.core.Keys.Read(func(s *account.State) { oldest = s.VaultGen() })
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaSnapshotGen.Set(tx, uint64(oldest))
		return nil
	})
}

// FetchSnapshotIfNew applies the newest snapshot, which may contain deltas that were deleted while this device was
// offline. manifest is the result of a recent read. It sends no request if there is no snapshot, or if this device has
// applied it.
func (c *Syncer) FetchSnapshotIfNew(ctx context.Context, manifest envelope.Result) error {
	if !c.mayLackSnapshot(ctx, manifest) {
		return nil
	}
	_, err := c.mergeSnapshot(ctx, nil, true)
	return err
}

// mayLackSnapshot reports whether the result of reading the manifest leaves open that there is a snapshot to apply.
func (c *Syncer) mayLackSnapshot(ctx context.Context, manifest envelope.Result) bool {
	if manifest.Err != nil && manifest.Err.Kind == fault.NotFound {
		return false
	}
	if manifest.Err == nil && len(manifest.Envelopes) == 1 {
		if plain, err := c.openDocument(ctx, nil, manifest.Envelopes[0].Body); err == nil {
			if m, err := devicesync.DecodeManifest(plain); err == nil && c.hasSnapshot(m) {
				return false
			}
		}
	}
	return true
}

// mergeDeltas applies the deltas among envelopes of the mailbox.
func (c *Syncer) mergeDeltas(ctx context.Context, root *account.Root, page []envelope.Envelope) error {
	for _, e := range page {
		if e.Expiry != 0 || c.core.Disowns(e.Body, e.StoredAt) {
			continue
		}
		plain, err := c.openDocument(ctx, root, e.Body)
		if err != nil {
			c.core.Log.Debug("delta not opened", "error", err)
			continue
		}
		err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
			return c.ApplyDelta(tx, fx, plain,
				e)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ReadAhead applies other devices' deltas that are beyond this device's cursor.
func (c *Syncer) ReadAhead(ctx context.Context) error {
	if _, err := c.mergeSnapshot(ctx, nil, false); err != nil {
		return err
	}
	key, err := c.core.Keys.Authority()
	if err != nil {
		return err
	}
	manifest, err := c.core.Read(ctx, core.Range{Purpose: core.PurposeInbox, Mailbox: c.core.Mailbox,
		Namespaces: []envelope.Namespace{envelope.Sync}, After: c.core.Cursor(), Key: key, Extra: besideDeltas()},
		func(page []envelope.Envelope) error { return c.mergeDeltas(ctx, nil, page) })
	if err != nil {
		return err
	}
	return c.FetchSnapshotIfNew(ctx, manifest[0])
}

// RestoreDeletions applies the deletions in the loaded documents after a recovery. It returns only store errors.
func (c *Syncer) RestoreDeletions() error { return c.core.Update(c.convs.RestoreDeletions) }

package docsync

import (
	"context"
	"errors"
	"math"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// CatchUp applies a snapshot that another device wrote while this one was offline.
func (c *Syncer) CatchUp(ctx context.Context) error {
	_, err := c.mergeSnapshot(ctx, nil, false)
	return err
}

// readManifest returns the current manifest and its envelope, or nil. root, if not nil, decrypts data keys
// from before a recovery. Two replicas must confirm a new manifest, because its time dates all its entries.
// After a recovery they must also confirm its absence, because a sole device never looks again. If a new one is
// expected, they must confirm any answer, because a replica may lag behind the one that has shown it.
func (c *Syncer) readManifest(ctx context.Context, root *account.Root,
	expected bool) (*devicesync.Manifest, *envelope.Envelope, error) {
	read := func(e *envelope.Envelope) (*devicesync.Manifest, error) {
		if c.core.Disowns(e.Body, e.StoredAt) {
			return nil, fault.New(fault.Corrupt, "read snapshot", "a removed device may have written it")
		}
		plain, err := c.openDocument(ctx, root, e.Body)
		if err != nil {
			return nil, err
		}
		return devicesync.DecodeManifest(plain)
	}
	e, err := c.core.OwnKey(ctx, envelope.Vault, devicesync.ManifestKey(), func(e *envelope.Envelope) bool {
		if root != nil || expected {
			return false
		}
		if e == nil {
			return true
		}
		m, err := read(e)
		return err == nil && c.hasSnapshot(m)
	})
	if err != nil || e == nil {
		return nil, nil, err
	}
	m, err := read(e)
	return m, e, err
}

// openDocument decrypts a document. With root it also unwraps data keys from the vault.
func (c *Syncer) openDocument(ctx context.Context, root *account.Root,
	blob []byte) (plain []byte, err error) {
	c.core.Keys.Read(func(s *account.State) { plain, err = s.OpenDocument(blob) })
	if !errors.Is(err, fault.NotFound) || root == nil {
		return plain, err
	}
	gen, gerr := account.DocumentGen(blob)
	if gerr != nil {
		return nil, gerr
	}
	wrap, werr := c.core.OwnKey(ctx, envelope.Vault, account.WrapKey(gen),
		func(e *envelope.Envelope) bool { return e != nil })
	if werr != nil || wrap == nil {
		return nil, errors.Join(err, werr)
	}
	err = c.core.Keys.Change(func(s *account.State) (err error) {
		if err = s.LearnVault(root, wrap.Body); err == nil {
			plain, err = s.OpenDocument(blob)
		}
		return err
	})
	return plain, err
}

// mergeSnapshot applies the newest snapshot unless it is already applied. It returns the generation of the
// oldest data key that a part uses. root and expected are as for readManifest.
func (c *Syncer) mergeSnapshot(ctx context.Context, root *account.Root,
	expected bool) (oldest ident.Generation, err error) {
	var last *devicesync.Manifest
	for range 4 {
		m, e, rerr := c.readManifest(ctx, root, expected)
		if unreadable(rerr) {
			// From before a recovery, or written by a malicious device.
			c.core.Log.Debug("snapshot not opened", "error", rerr)
			return math.MaxUint32, nil
		}
		if rerr != nil || m == nil {
			return math.MaxUint32, rerr
		}
		if c.hasSnapshot(m) {
			return math.MaxUint32, nil
		}
		oldest, err = c.mergeParts(ctx, root, m, e)
		switch {
		case errors.Is(err, fault.Stale): // replaced while it was read, or parts are missing
			last = m
		case unreadable(err) && !core.Load(c.core, lacksShared):
			return math.MaxUint32, c.skipSnapshot(m, err)
		default:
			return oldest, err
		}
	}
	return math.MaxUint32, c.skipSnapshot(last, err)
}

// hasSnapshot reports whether the snapshot that m names was applied.
func (c *Syncer) hasSnapshot(m *devicesync.Manifest) (has bool) {
	c.core.View(func(tx *store.Tx) error {
		has = string(MetaSnapshot.Get(tx)) == string(m.ID[:])
		return nil
	})
	return has
}

func (c *Syncer) mergeParts(ctx context.Context, root *account.Root, m *devicesync.Manifest,
	e *envelope.Envelope) (ident.Generation, error) {
	oldest := ident.Generation(math.MaxUint32)
	var parts [][]byte
	for i, want := range m.Parts {
		key := devicesync.PartKey(m.ID, i)
		named := func(e *envelope.Envelope) bool {
			return e != nil && envelope.HashOf(c.core.Mailbox, envelope.Vault, key, e.Body) == want
		}
		part, err := c.core.OwnKey(ctx, envelope.Vault, key, named)
		if err != nil {
			return oldest, err
		}
		if !named(part) {
			return oldest, fault.New(fault.Stale, "read snapshot",
				"part %d is not the one that the manifest names", i)
		}
		oldest = olderGen(oldest, part.Body)
		plain, err := c.openDocument(ctx, root, part.Body)
		if err != nil {
			return oldest, err
		}
		parts = append(parts, plain)
	}
	err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, part := range parts {
			touched, err := c.core.Docs(tx).MergeSnapshot(part, e.StoredAt)
			if err != nil {
				return err
			}
			if err := c.ApplyMerged(tx, fx, touched); err != nil {
				return err
			}
		}
		MetaSnapshot.Set(tx, m.ID[:])
		tx.DropDeltas(min(m.UpTo, e.Seq))
		if oldest != math.MaxUint32 {
			metaSnapshotGen.Advance(tx, uint64(oldest)) // another device wrote it under the newer data key
		}
		return nil
	})
	return oldest, err
}

// olderGen returns the lower of g and the generation of a document's data key.
func olderGen(g ident.Generation, blob []byte) ident.Generation {
	if gen, err := account.DocumentGen(blob); err == nil {
		return min(g, gen)
	}
	return g
}

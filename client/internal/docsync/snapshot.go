package docsync

import (
	"context"
	"crypto/rand"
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

// A snapshot replaces accumulated deltas. Its parts are first stored in the vault; one atomic request then
// replaces the manifest and deletes those deltas and the previous parts. Manifest.Parts holds the parts'
// envelope hashes, which serve to verify and to delete them.

// CatchUp applies a snapshot that another device wrote while this one was offline.
func (c *Syncer) CatchUp(ctx context.Context) error {
	_, err := c.mergeSnapshot(ctx, nil, false)
	return err
}

// SnapshotDue reports whether there are many deltas, or documents that are encrypted with an old data key.
func (c *Syncer) SnapshotDue(tx *store.Tx) bool { return c.manyDeltas(tx) || c.underOldKey(tx) }

func (c *Syncer) manyDeltas(tx *store.Tx) bool {
	n, size := tx.CountDeltas()
	return n >= c.core.Tunables.SnapshotDeltas || size >= c.core.Tunables.SnapshotBytes
}

// underOldKey reports whether the last snapshot predates the newest data key.
func (c *Syncer) underOldKey(tx *store.Tx) (old bool) {
	stored := ident.Generation(max(metaSnapshotGen.Get(tx), 1))
	c.core.Keys.Read(func(s *account.State) { old = stored < s.VaultGen() })
	return old
}

// SnapshotIfDue writes a snapshot if SnapshotDue says so.
func (c *Syncer) SnapshotIfDue(ctx context.Context) error {
	if !core.Load(c.core, c.SnapshotDue) {
		return nil
	}
	if core.Load(c.core, c.underOldKey) {
		// The snapshot must replace every delta under the old key, unless another device's has done so.
		if err := c.readOldDeltas(ctx); err != nil || !core.Load(c.core, c.underOldKey) {
			return err
		}
	}
	return ignoreOvertaken(c.writeSnapshot(ctx, c.SnapshotDue))
}

// readOldDeltas applies the deltas from before the newest data key. They precede its certificate in the mailbox.
func (c *Syncer) readOldDeltas(ctx context.Context) error {
	var keyedAt envelope.Seq
	c.core.Keys.Read(func(s *account.State) { keyedAt = s.VaultCert() })
	if keyedAt != 0 && c.core.Cursor() >= keyedAt {
		return nil
	}
	return c.in.Sync(ctx)
}

// WriteSnapshot writes a snapshot of all acknowledged state. It merges the newest snapshot first, which may
// hold entries that this device lacks.
func (c *Syncer) WriteSnapshot(ctx context.Context) error {
	return ignoreOvertaken(c.writeSnapshot(ctx, always))
}

func always(*store.Tx) bool { return true }

func ignoreOvertaken(err error) error {
	if errors.Is(err, errOvertaken) {
		return nil // the other snapshot is equivalent, or the job decides again
	}
	return err
}

var (
	errOvertaken = fault.New(fault.Unavailable, "write snapshot", "another device wrote one meanwhile")
	errRekeyed   = fault.New(fault.Unavailable, "write snapshot", "the data key changed meanwhile: try again")
)

// StoreAgain is WriteSnapshot after a restore of the cluster. Another device's snapshot is no substitute then, because only
// this one may have some entries.
func (c *Syncer) StoreAgain(ctx context.Context) (err error) {
	if err := c.sweepDisowned(ctx); err != nil {
		return err
	}
	for range account.MaxDevices {
		if err = c.writeSnapshot(ctx, always); !errors.Is(err, errOvertaken) {
			break
		}
	}
	return err
}

// writeSnapshot writes a snapshot, unless it finds a new one after which needed reports false.
func (c *Syncer) writeSnapshot(ctx context.Context, needed func(*store.Tx) bool) error {
	var vaultGen ident.Generation
	var keyedAt envelope.Seq
	c.core.Keys.Read(func(s *account.State) { vaultGen, keyedAt = s.VaultGen(), s.VaultCert() })
	// A snapshot covers only confirmed deltas, and the next one may not be due for a long time.
	var confirming errgroup.Group
	confirming.Go(func() error { return core.RetryAsking(ctx, c.in.Confirm) })
	old, was, err := c.readManifest(ctx, nil, false)
	if err := confirming.Wait(); err != nil {
		return err
	}
	if unreadable(err) || (old != nil && !c.hasSnapshot(old)) {
		if _, err := c.mergeSnapshot(ctx, nil, false); err != nil || !core.Load(c.core, needed) {
			return err
		}
		old, was, err = c.readManifest(ctx, nil, false)
	}
	switch {
	case unreadable(err) && !core.Load(c.core, lacksShared):
		old = nil // no device can read it
	case err != nil:
		return err
	case old != nil && !c.hasSnapshot(old):
		return errOvertaken
	}
	head := envelope.Seq(0)
	if was != nil {
		head = was.Seq
	}
	if err := c.sweepVault(ctx, old, keyedAt); err != nil {
		return err
	}
	var parts [][]byte
	var deltas []store.Delta
	m := &devicesync.Manifest{}
	rand.Read(m.ID[:])
	err = c.core.View(func(tx *store.Tx) error {
		parts = c.core.Docs(tx).Snapshot()
		t, _ := core.UnconfirmedOf(tx)
		m.UpTo = t.From
		deltas = tx.Deltas(m.UpTo)
		return nil
	})
	if err != nil || len(parts) == 0 {
		return err
	}
	if len(parts) > devicesync.MaxParts {
		return fault.New(fault.Limited, "write snapshot", "%d parts, want at most %d: remove contacts",
			len(parts), devicesync.MaxParts)
	}
	for i, part := range parts {
		hash, err := c.stagePart(ctx, devicesync.PartKey(m.ID, i), part)
		if errors.Is(err, fault.Limited) && c.sweepDue() {
			// A removed device has filled the vault with its snapshot.
			if err = c.sweepVault(ctx, m, keyedAt); err == nil {
				hash, err = c.stagePart(ctx, devicesync.PartKey(m.ID, i), part)
			}
		}
		if err != nil {
			return err
		}
		m.Parts = append(m.Parts, hash)
	}
	_, err = c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		var body []byte
		var err error
		c.core.Keys.Read(func(s *account.State) {
			if s.VaultGen() != vaultGen { // the device that changed it may have swept the parts
				err = errRekeyed
				return
			}
			body, err = s.SealDocument(rand.Reader, m.Encode())
		})
		ops := []envelope.Op{envelope.Store{Namespace: envelope.Vault, Key: devicesync.ManifestKey(),
			IfHead: &head, Body: body}}
		return &envelope.Request{Ops: append(ops, deletes(deltas, old)...)}, err
	})
	if errors.Is(err, fault.Stale) {
		return errOvertaken
	}
	if err != nil {
		return err
	}
	err = c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for _, d := range deltas {
			tx.DropDelta(d.Seq)
		}
		MetaSnapshot.Set(tx, m.ID[:])
		metaSnapshotGen.Set(tx, uint64(vaultGen))
		return nil
	})
	if err != nil {
		return err
	}
	return c.sweepRest(ctx, m.UpTo)
}

// maxDeletes keeps a batch within one message of a circuit.
const maxDeletes = 3_000

func deletes(deltas []store.Delta, old *devicesync.Manifest) (ops []envelope.Op) {
	var hashes []envelope.Hash
	for _, d := range deltas[:min(len(deltas), maxDeletes)] {
		hashes = append(hashes, d.Hash)
	}
	if len(hashes) > 0 {
		ops = append(ops, envelope.Delete{Namespace: envelope.Sync, Hashes: hashes})
	}
	if old != nil && len(old.Parts) > 0 {
		hashes = nil
		for _, p := range old.Parts[:min(len(old.Parts), maxDeletes/10)] {
			hashes = append(hashes, p)
		}
		ops = append(ops, envelope.Delete{Namespace: envelope.Vault, Hashes: hashes})
	}
	return ops
}

func (c *Syncer) stagePart(ctx context.Context, key [envelope.KeySize]byte,
	part []byte) (hash [32]byte, err error) {
	_, err = c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		var body []byte
		var err error
		c.core.Keys.Read(func(s *account.State) { body, err = s.SealDocument(rand.Reader, part) })
		hash = envelope.HashOf(c.core.Mailbox, envelope.Vault, key, body)
		return &envelope.Request{Ops: []envelope.Op{envelope.Store{Namespace: envelope.Vault, Key: key,
			Body: body}}}, err
	})
	return hash, err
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

package docsync

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// A snapshot replaces accumulated deltas. All its parts but the last are first stored in the vault; one atomic request then
// stores that one, replaces the manifest, and deletes those deltas and the previous parts. Manifest.Parts holds the parts'
// envelope hashes, which serve to verify and to delete them.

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
	err := c.writeSnapshot(ctx, c.SnapshotDue)
	if fault.HasReason(err, reason.MailboxFull) {
		// Drop RetryAfter, so that this job can sweep the mailbox as soon as a device is removed.
		return fault.New(fault.Limited, "write snapshot", "%v", err).WithReason(fault.ReasonOf(err))
	}
	return ignoreOvertaken(err)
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
	finish := func(whole *devicesync.Manifest) ([]envelope.Op, error) {
		put := envelope.Store{Namespace: envelope.Vault, Key: devicesync.ManifestKey(), IfHead: &head}
		var err error
		c.core.Keys.Read(func(s *account.State) {
			if s.VaultGen() != vaultGen { // the device that changed it may have swept the parts
				err = errRekeyed
				return
			}
			put.Body, err = s.SealDocument(rand.Reader, whole.Encode())
		})
		return append([]envelope.Op{put}, deletes(deltas, old)...), err
	}
	err = c.storeParts(ctx, m, parts, keyedAt, finish)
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

// A finisher returns the operations that make a manifest the current one.
type finisher func(*devicesync.Manifest) ([]envelope.Op, error)

// storeParts stores the parts of m, and the operations of finish with the last one. Most snapshots thus take one request.
func (c *Syncer) storeParts(ctx context.Context, m *devicesync.Manifest, parts [][]byte, keyedAt envelope.Seq, finish finisher) error {
	for i, part := range parts {
		var with finisher
		if i == len(parts)-1 {
			with = finish
		}
		err := c.storePart(ctx, m, part, with)
		if errors.Is(err, fault.Limited) && c.sweepDue() {
			// A removed device has filled the vault with its snapshot.
			if err = c.sweepVault(ctx, m, keyedAt); err == nil {
				err = c.storePart(ctx, m, part, with)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// storePart stores the next part of m and adds its hash. finish may be nil.
func (c *Syncer) storePart(ctx context.Context, m *devicesync.Manifest, part []byte, finish finisher) error {
	next := *m
	_, err := c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		put := envelope.Store{Namespace: envelope.Vault, Key: devicesync.PartKey(m.ID, len(m.Parts))}
		var err error
		c.core.Keys.Read(func(s *account.State) { put.Body, err = s.SealDocument(rand.Reader, part) })
		next.Parts = append(slices.Clone(m.Parts), envelope.HashOf(c.core.Mailbox, envelope.Vault, put.Key, put.Body))
		var rest []envelope.Op
		if err == nil && finish != nil {
			rest, err = finish(&next)
		}
		return &envelope.Request{Ops: append([]envelope.Op{put}, rest...)}, err
	})
	if err == nil {
		m.Parts = next.Parts
	}
	return err
}

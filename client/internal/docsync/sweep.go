package docsync

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A malicious device can fill the account's mailbox with junk. The device that removes it deletes everything
// that the other devices do not use: part of the vault before it writes the next snapshot, and the rest
// afterwards.

// wrapSize is an upper bound on the size of a wrapped data key.
const wrapSize = 2 << 10

// groupsKept returns the number of generations whose device groups are kept for offline devices: one for every six
// days of an absence, and some for changes of the devices.
func (c *Syncer) groupsKept() ident.Generation {
	return ident.Generation(9 + c.core.Memory()/(6*core.Day))
}

// NoteRemoval schedules a sweep if this device removed others or recovered the account.
func (c *Syncer) NoteRemoval(tx *store.Tx, a *account.Adoption) {
	if a.By == c.core.Keys.Device() && (len(a.Removed) > 0 || c.core.Keys.WasRecovered()) {
		metaSweep.Set(tx, true)
	}
}

func (c *Syncer) sweepDue() bool { return core.Load(c.core, metaSweep.Get) }

// lacksShared reports whether this device has yet to load the shared documents.
func lacksShared(tx *store.Tx) bool { return MetaUnshared.Get(tx) || MetaMend.Get(tx) }

// sweepVault makes room for a snapshot. It keeps the previous snapshot, the wrapped data keys and the backup record.
// It also keeps everything after keyedAt, the certificate of the data key, because another device may be about to store a
// manifest that names those parts.
func (c *Syncer) sweepVault(ctx context.Context, old *devicesync.Manifest, keyedAt envelope.Seq) error {
	if !c.sweepDue() {
		return nil
	}
	parts := map[envelope.Hash]bool{}
	if old != nil {
		for _, p := range old.Parts {
			parts[p] = true
		}
	}
	g, _ := c.newest()
	return c.Sweep(ctx, func(e *envelope.Envelope) bool {
		if e.Seq > keyedAt || e.Key == devicesync.ManifestKey() || e.Key == account.BackupKey() || parts[c.hashOf(e)] {
			return true
		}
		return len(e.Body) < wrapSize && generationOf(e.Key, account.WrapKey, 1, g)
	}, envelope.Vault)
}

// newest returns the newest known generation and the sequence number of its certificate. Later envelopes are
// not from a removed device, and may belong to a generation that starts during the sweep.
func (c *Syncer) newest() (g ident.Generation, last envelope.Seq) {
	c.core.Keys.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			g, last = chain.G(), s.LastCert()
		}
	})
	return g, last
}

// sweepRest sweeps the other namespaces once a snapshot contains all deltas up to upTo. Copies of sent
// messages are kept for offline devices, unless the mailbox is still nearly full.
func (c *Syncer) sweepRest(ctx context.Context, upTo envelope.Seq) error {
	if !c.sweepDue() {
		return nil
	}
	if err := c.Sweep(ctx, c.KeepAfterSnapshot(upTo), envelope.Devices, envelope.Days,
		envelope.Sync); err != nil {
		return err
	}
	resp, _, err := c.core.OwnRequest(ctx, &envelope.Request{Ops: []envelope.Op{envelope.Info{}}})
	if err != nil {
		return err
	}
	if info := resp.Results[0].Info; info != nil && info.Filled >= core.NearlyFull {
		err = c.Sweep(ctx, func(e *envelope.Envelope) bool { return e.Seq > upTo }, envelope.Sync)
		if err != nil {
			return err
		}
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaSweep.Set(tx, false)
		return nil
	})
}

// sweepDisowned deletes the deltas and copies that a removed device may have stored on a restored cluster. A device that
// recovers the account later could not recognize them.
func (c *Syncer) sweepDisowned(ctx context.Context) error {
	var undone account.Removals
	err := c.core.View(func(tx *store.Tx) error {
		undone = c.core.UndoneRemovals(tx)
		return tx.Err()
	})
	if err != nil || len(undone) == 0 {
		return err
	}
	// The snapshot that follows has only stored changes, and must include those that undo what was disowned.
	if _, err := c.Push(ctx); err != nil {
		return err
	}
	return c.Sweep(ctx, func(e *envelope.Envelope) bool { return !undone.DisownBlob(e.Body, e.StoredAt) }, envelope.Sync)
}

// KeepAfterSnapshot returns the predicate for the envelopes that sweepRest keeps.
func (c *Syncer) KeepAfterSnapshot(upTo envelope.Seq) func(*envelope.Envelope) bool {
	g, last := c.newest()
	first := max(g, c.groupsKept()) - c.groupsKept() + 1
	return func(e *envelope.Envelope) bool {
		switch e.Namespace {
		case envelope.Devices:
			return e.Seq > last || generationOf(e.Key, account.GroupKey, first, g)
		case envelope.Days:
			r, err := account.OpenRecord(c.core.Me, *e)
			return e.Seq > last || err == nil && r.G == g
		}
		return e.Expiry != 0 || e.Seq > upTo
	}
}

// generationOf reports whether k is the key of a generation from first to last.
func generationOf(k [envelope.KeySize]byte, key func(ident.Generation) [envelope.KeySize]byte,
	first, last ident.Generation) bool {
	g := ident.Generation(binary.BigEndian.Uint32(k[len(k)-4:]))
	return k == key(g) && first <= g && g <= last
}

func (c *Syncer) hashOf(e *envelope.Envelope) envelope.Hash {
	return envelope.HashOf(c.core.Mailbox, e.Namespace, e.Key, e.Body)
}

// Sweep deletes the envelopes in namespaces of the own mailbox for which keep returns false.
func (c *Syncer) Sweep(ctx context.Context, keep func(*envelope.Envelope) bool,
	namespaces ...envelope.Namespace) error {
	junk := map[envelope.Namespace][]envelope.Hash{}
	err := c.core.OwnRead(ctx, func(page []envelope.Envelope) error {
		for i := range page {
			if e := &page[i]; !keep(e) {
				junk[e.Namespace] = append(junk[e.Namespace], c.hashOf(e))
			}
		}
		return nil
	}, namespaces...)
	for ns, hashes := range junk {
		for len(hashes) > 0 && err == nil {
			n := min(len(hashes), maxDeletes)
			_, err = c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
				return &envelope.Request{Ops: []envelope.Op{envelope.Delete{Namespace: ns,
					Hashes: hashes[:n]}}}, nil
			})
			hashes = hashes[n:]
		}
	}
	return err
}

// unreadable reports whether a document is malformed or uses a data key that this device lacks.
func unreadable(err error) bool {
	return errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt)
}

// skipSnapshot marks an unreadable snapshot as applied, so that the next one replaces it.
func (c *Syncer) skipSnapshot(m *devicesync.Manifest, why error) error {
	c.core.Log.Debug("snapshot passed over", "error", why)
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		MetaSnapshot.Set(tx, m.ID[:])
		return nil
	})
}

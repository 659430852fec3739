package docsync

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A device of the account may store in its mailbox whatever it likes, until there is room for nothing else.
// Once it is removed the one that did so sweeps out what no other device would look for: a little before it
// writes the snapshot that the removal makes due, the rest after it.

// wrapSize is more than a data key takes that is wrapped to the phrase.
const wrapSize = 2 << 10

// groupsKept is how many generations' device groups stay, for devices that were away.
const groupsKept = 16

// NoteRemoval notes that this device removed others, or recovered the account. Only inside a transaction.
func (c *Syncer) NoteRemoval(tx *store.Tx, a *account.Adoption) {
	if a.By == c.core.Keys.Device() && (len(a.Removed) > 0 || c.core.Keys.WasRecovered()) {
		tx.SetNumber(store.MetaSweep, 1)
	}
}

func (c *Syncer) sweepDue() bool { return c.core.Number(store.MetaSweep) > 0 }

// lacksShared reports whether this device has not read yet what the account's devices share.
func (c *Syncer) lacksShared() bool {
	return c.core.Number(store.MetaUnshared)+c.core.Number(store.MetaMend) > 0
}

// sweepVault makes room for a snapshot: of the vault the one before stays, and the keys that open it.
func (c *Syncer) sweepVault(ctx context.Context, old *devicesync.Manifest) error {
	if !c.sweepDue() {
		return nil
	}
	parts := map[envelope.Hash]bool{}
	if old != nil {
		for _, p := range old.Parts {
			parts[p] = true
		}
	}
	g, last := c.newest()
	return c.Sweep(ctx, func(e *envelope.Envelope) bool {
		return e.Key == devicesync.ManifestKey() || parts[c.hashOf(e)] ||
			len(e.Body) < wrapSize && (e.Seq > last || generationOf(e.Key, account.WrapKey, 1, g))
	}, envelope.Vault)
}

// newest returns the newest generation that is known, and where its certificate lies. What came after that is
// not of a device that was removed: it may belong to a generation that begins while this device sweeps.
func (c *Syncer) newest() (g ident.Generation, last envelope.Seq) {
	c.core.Keys.Read(func(s *account.State) {
		if chain, ok := s.Chain(); ok {
			g, last = chain.G(), s.LastCert()
		}
	})
	return g, last
}

// sweepRest clears the rest once a snapshot contains all deltas up to a number. Copies of what was sent stay
// for devices that are away, unless there is no room even so.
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
		tx.SetNumber(store.MetaSweep, 0)
		return nil
	})
}

// KeepAfterSnapshot says what sweepRest leaves, as this device knows the account now.
func (c *Syncer) KeepAfterSnapshot(upTo envelope.Seq) func(*envelope.Envelope) bool {
	g, last := c.newest()
	first := max(g, groupsKept) - groupsKept + 1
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
	for g := first; g <= last; g++ {
		if k == key(g) {
			return true
		}
	}
	return false
}

func (c *Syncer) hashOf(e *envelope.Envelope) envelope.Hash {
	return envelope.HashOf(c.core.Mailbox, e.Namespace, e.Key, e.Body)
}

// Sweep deletes from namespaces of the own mailbox what is not to be kept.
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

// unreadable reports whether a document is none, or lies under a data key that this device does not have.
func unreadable(err error) bool {
	return errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt)
}

// skipSnapshot takes note of a snapshot that nobody can read: the next one takes its place.
func (c *Syncer) skipSnapshot(m *devicesync.Manifest, why error) error {
	c.core.Log.Debug("snapshot passed over", "error", why)
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		tx.SetMeta(store.MetaSnapshot, m.ID[:])
		return nil
	})
}

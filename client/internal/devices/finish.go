package devices

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A command that changes the devices can end after the nodes have stored its generation, and without learning of that. So it
// first stores what must follow: a link (provision.go), an audit (review.go) or a recovery. NoteChange makes these due in the
// transaction that adopts the generation, in whichever process that happens, and FinishChange carries them out.
//
// The cluster's list of devices, the access key, the holders of the backup and the keys of usernames need no such record. Each
// is compared with what was last published.

// NoteChange makes the work due that must follow a generation, and replaces the access key that a revoked device knows.
func (c *Manager) NoteChange(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	c.noteLinks(tx, a)
	c.dropFailedAudit(tx, a)
	c.noteRecovered(tx, a)
	if len(a.Removed) > 0 && a.By == c.core.Keys.Device() && c.core.CarriesNotes() {
		c.greetAll(tx, fx, ForPreviews) // until then, the device can write and read previews
	}
	if c.hasRevoked(a) {
		return c.docs.RenewAccess(tx, fx)
	}
	return tx.Err()
}

// hasRevoked reports whether this device made a generation to revoke another without the phrase.
func (c *Manager) hasRevoked(a *account.Adoption) (has bool) {
	me := c.core.Keys.Device()
	c.core.Keys.Read(func(s *account.State) {
		has = slices.ContainsFunc(s.Tombstones(), func(t account.Tombstone) bool {
			return t.By == me && t.Reason == account.TombRevoked && slices.Contains(a.Removed, t.ID)
		})
	})
	return has
}

// ChangeDue reports whether FinishChange has work.
func (c *Manager) ChangeDue(tx *store.Tx) bool {
	if metaRecovery.Get(tx).Adopted || slices.ContainsFunc(storedLinks(tx), func(l link) bool { return l.Adopted }) {
		return true
	}
	a, ok := metaAudit.Lookup(tx)
	return ok && !c.Auditing() && !c.awaitsRemoval(tx, a)
}

// FinishChange does what must follow an interrupted change of the devices. Errors: Unavailable.
func (c *Manager) FinishChange(ctx context.Context) error {
	if !core.Load(c.core, c.ChangeDue) {
		return nil
	}
	return errors.Join(c.finishRecovery(), c.finishIdleAudit(), c.finishLinks(ctx))
}

// A recovery holds the steps that must follow a generation in which the phrase keeps this device in the account.
type recovery struct {
	G        ident.Generation `json:"g"`
	Cert     [32]byte         `json:"cert"`     // the hash of its certificate
	Reclaim  []byte           `json:"reclaim"`  // for metaReclaim; it cannot be signed without the phrase
	Announce bool             `json:"announce"` // the contacts are to be told

	Adopted bool `json:"adopted"`
}

// storeRecovery is storeChange for a generation from account.State.ExpelAbove, which removes some devices.
func (c *Manager) storeRecovery(ctx context.Context, root *account.Root, change *account.Change, key account.Signer,
	removed []ident.DeviceID, announce bool) error {
	put, _ := change.Request.Ops[0].(envelope.Store)
	certs := account.OpenCerts(c.core.Me, []envelope.Envelope{{Namespace: put.Namespace, Key: put.Key, Body: put.Body}})
	if len(certs) != 1 {
		return fault.New(fault.Internal, "store generation", "it has no certificate")
	}
	list := c.listing(admission.Reclaim, true, removed...)
	list.Time = certs[0].Cert.Created
	r := recovery{G: change.G, Cert: certs[0].Cert.Hash(), Reclaim: list.Sign(root.KeeperKey(c.core.Cluster.ID)), Announce: announce}
	if err := errors.Join(c.finishRecovery(), c.noteKeeper(root)); err != nil {
		return err
	}
	if err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaRecovery.Set(tx, r)
		return tx.Err()
	}); err != nil {
		return err
	}
	if err := c.storeChange(ctx, change, key); err != nil {
		return err
	}
	return c.finishRecovery()
}

// noteRecovered marks the stored recovery if a is its generation, and drops it if another has taken its place.
func (c *Manager) noteRecovered(tx *store.Tx, a *account.Adoption) {
	r, ok := metaRecovery.Lookup(tx)
	if !ok || r.Adopted {
		return
	}
	c.core.Keys.Read(func(s *account.State) {
		cert, ok := s.Cert()
		r.Adopted = ok && cert.Hash() == r.Cert
	})
	switch {
	case r.Adopted:
		metaRecovery.Set(tx, r)
		metaReclaim.Set(tx, r.Reclaim)
	case a.G >= r.G:
		metaRecovery.Drop(tx)
	}
}

// finishRecovery carries out the stored recovery, if its generation is adopted.
func (c *Manager) finishRecovery() error {
	c.recovering.Lock()
	defer c.recovering.Unlock()
	r := core.Load(c.core, metaRecovery.Get)
	if !r.Adopted {
		return nil
	}
	if err := c.noteRecovery(); err != nil {
		return err
	}
	if r.Announce {
		if err := c.scheduleAnnouncements(); err != nil {
			return err
		}
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaRecovery.Drop(tx)
		return tx.Err()
	})
}

package devices

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
)

// An absent device announces no keys, so one key opens its slots in all generations that begin meanwhile, and with them
// all their mail. When it has caught up, it starts a generation to replace that key.

const (
	// maxReuse is about the life of a day key. It must not be zero: a rotation makes the siblings that miss it reuse
	// their keys, so devices would take turns without end.
	maxReuse = 2 * core.Day
)

// NoteSlotKey maintains metaSlotKeyReused when a generation is adopted.
func (c *Manager) NoteSlotKey(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	reused := false
	since := unixms.Time(1) // if a recovery has replaced the certificate, its age is unknown
	c.core.Keys.Read(func(s *account.State) {
		reused = s.ReusesSlotKey()
		chain, _ := s.Chain() // a member has one
		if cert, ok := chain.Cert(a.G); ok {
			since = min(cert.Created, unixms.Of(fx.Now))
		}
	})
	switch {
	case !reused:
		metaSlotKeyReused.Drop(tx)
	case metaSlotKeyReused.Get(tx) == 0:
		metaSlotKeyReused.Set(tx, since)
	}
	if reused {
		fx.Then(c.core.Wake)
	}
	return tx.Err()
}

// slotKeyIsOld reports whether this device's slot key opens a generation that began more than maxReuse before t.
func slotKeyIsOld(tx *store.Tx, t time.Time) bool {
	since := metaSlotKeyReused.Get(tx)
	return since != 0 && t.Sub(since.Time()) > maxReuse
}

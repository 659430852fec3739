package core

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// A device is behind if it has brought its account to a continued cluster without the last generations, which another device
// began on the lost one. Contacts who know those cannot tell it from a removed device, and reject its mail. Nothing on the
// cluster shows that, so they send it the first certificate that it lacks. Only the account's keys can have signed that.

// ErrBehind is why the mail of a device that is behind stays queued.
var ErrBehind = fault.New(fault.Unavailable, "send", reason.TextKeysBehind+": move your other device to the new server too, "+
	`or run "sessionctl restore --no-wait" here with the recovery phrase, which keeps the history`).Because(reason.KeysBehind)

// ErrBranched is ErrBehind for a device that has since begun generations of its own, so that no other can help it.
var ErrBranched = fault.New(fault.Unavailable, "send", reason.TextKeysBehind+", and has changed the keys since: "+
	`run "sessionctl restore --no-wait" here with the recovery phrase, which keeps the history`).Because(reason.KeysBranched)

// Behind returns ErrBehind, ErrBranched or nil.
func (c *Core) Behind(tx *store.Tx) error {
	if c.shows(metaMissed.Get(tx)) == ErrBehind {
		return ErrBehind
	}
	for _, text := range metaRejects.Suffixes(tx) {
		if id, err := ident.ParseAccountID(text); err == nil && c.rejects(tx, id) {
			return ErrBranched
		}
	}
	return nil
}

// BehindFor is Behind for the mail to one peer. Any removed device can sign a branch, so a contact who shows one speaks only for
// itself.
func (c *Core) BehindFor(tx *store.Tx, peer ident.PeerKey) error {
	switch {
	case c.shows(metaMissed.Get(tx)) == ErrBehind:
		return ErrBehind
	case peer[0] == ident.AccountType && c.rejects(tx, ident.AccountID(peer)):
		return ErrBranched
	}
	return nil
}

// rejects reports whether a contact who is not blocked has shown a branch of this account's chain.
func (c *Core) rejects(tx *store.Tx, id ident.AccountID) bool {
	if c.shows(metaRejects.For(id.String()).Get(tx)) != ErrBranched {
		return false
	}
	block, _ := c.Docs(tx).Get(devicesync.ContactBlocked, string(id[:]))
	return !devicesync.UnpackBlock(block).Holds()
}

// shows returns what an encoded certificate shows about this device's chain, or nil.
func (c *Core) shows(raw []byte) (why *fault.Error) {
	if len(raw) == 0 {
		return nil
	}
	cert, err := account.DecodeCert(raw)
	if err != nil {
		return nil // a contact sends it again
	}
	c.Keys.Read(func(s *account.State) {
		own, ok := s.Chain()
		if !ok || s.Revoked() || !own.Lacks(cert) {
			return
		}
		rival, branched := own.Cert(cert.G)
		before, _ := own.Cert(cert.G - 1)
		switch began := c.ContinuedAt(); {
		case !branched:
			why = ErrBehind
		case rival.Created >= began && (cert.Kind == account.CertRecover || before.Created < began):
			why = ErrBranched // the chains part at the move
		}
	})
	return why
}

// MayBeBehind is Core.Behind for a store that has no Core yet.
func MayBeBehind(db *store.DB) (may bool) {
	db.View(func(tx *store.Tx) error {
		may = hasMissed(tx)
		return nil
	})
	return may
}

func hasMissed(tx *store.Tx) bool {
	return len(metaMissed.Get(tx)) > 0 || len(metaRejects.Suffixes(tx)) > 0
}

// NoteMissed applies a certificate of this account that another has sent, and reports whether that holds back mail that was
// sendable. trusted is set for the verified mail of a contact.
func (c *Core) NoteMissed(tx *store.Tx, fx *Effects, cert *account.Cert, from ident.AccountID, trusted bool) bool {
	why := c.shows(cert.Bytes())
	if why == nil || c.ContinuedAt() == 0 || (why == ErrBranched && !trusted) {
		return false
	}
	known, held := c.Behind(tx) != nil, c.BehindFor(tx, from.Key()) != nil
	if why == ErrBehind {
		metaMissed.Set(tx, cert.Bytes())
	}
	if trusted { // also for the case that this device branches later
		metaRejects.For(from.String()).Set(tx, cert.Bytes())
	}
	if !known {
		fx.Emit(Event{Kind: EventNotice, Text: "your messages stay queued, because " + why.Detail, Reason: why.Reason})
		fx.Emit(Event{Kind: EventAccount, Text: "devices"})
	}
	return !held
}

// ForgetMissed drops the certificates that show nothing any more, and reports whether there were any. Call it after adopting a
// generation.
func (c *Core) ForgetMissed(tx *store.Tx, fx *Effects) bool {
	if !hasMissed(tx) {
		return false
	}
	if c.shows(metaMissed.Get(tx)) != ErrBehind {
		metaMissed.Drop(tx)
	}
	for _, text := range metaRejects.Suffixes(tx) {
		if key := metaRejects.For(text); c.shows(key.Get(tx)) == nil {
			key.Drop(tx)
		}
	}
	fx.Emit(Event{Kind: EventAccount, Text: "devices"})
	return true
}

package core

import (
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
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
	raw := metaMissed.Get(tx)
	if len(raw) == 0 {
		return nil
	}
	missed, err := account.DecodeCert(raw)
	if err != nil {
		return nil //nolint:nilerr // a contact sends it again
	}
	if why := c.lacks(missed); why != nil {
		return why
	}
	return nil
}

// lacks returns what a certificate shows about this device's chain, or nil.
func (c *Core) lacks(cert *account.Cert) (why *fault.Error) {
	c.Keys.Read(func(s *account.State) {
		own, ok := s.Chain()
		if !ok || s.Revoked() || !own.Lacks(cert) {
			return
		}
		switch rival, branched := own.Cert(cert.G); {
		case !branched:
			why = ErrBehind
		case rival.Created >= c.ContinuedAt(): // contacts have seen an earlier one win
			why = ErrBranched
		}
	})
	return why
}

// MayBeBehind is Core.Behind for a store that has no Core yet.
func MayBeBehind(db *store.DB) (may bool) {
	db.View(func(tx *store.Tx) error {
		may = len(metaMissed.Get(tx)) > 0
		return nil
	})
	return may
}

// NoteMissed applies a certificate of this account that another has sent, and reports whether it shows for the first time that
// this device is behind. Any removed device can sign a branch, so that counts only from a trusted sender.
func (c *Core) NoteMissed(tx *store.Tx, fx *Effects, cert *account.Cert, trusted bool) bool {
	why := c.lacks(cert)
	if why == nil || c.ContinuedAt() == 0 || c.Behind(tx) != nil || (why == ErrBranched && !trusted) {
		return false
	}
	metaMissed.Set(tx, cert.Bytes())
	fx.Emit(Event{Kind: EventNotice, Text: "your messages stay queued, because " + why.Detail, Reason: why.Reason})
	fx.Emit(Event{Kind: EventAccount, Text: "devices"})
	return true
}

// ForgetMissed reports whether this device was behind, and is no longer. Call it after adopting a generation.
func (c *Core) ForgetMissed(tx *store.Tx, fx *Effects) bool {
	if len(metaMissed.Get(tx)) == 0 {
		return false
	}
	fx.Emit(Event{Kind: EventAccount, Text: "devices"})
	if c.Behind(tx) != nil {
		return false
	}
	metaMissed.Drop(tx)
	return true
}

package outbox

import (
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

var causeLate = conv.EncodeCause(fault.New(fault.Denied, "",
	reason.TextDeviceRemoved+" before the message was stored, so its recipient rejects it: send it from another device"))

// FailLate fails the direct messages without a receipt that a removed device has stored since its removal. Nodes do not know
// who stores mail, so they acknowledge it. It does nothing on a device that is in its account.
func (o *Outbox) FailLate(tx *store.Tx, fx *core.Effects) {
	var since []account.Event
	o.core.Keys.Read(func(s *account.State) {
		chain, ok := s.Chain()
		if !ok || !s.Revoked() {
			return
		}
		for g := s.G() + 1; g <= chain.Head().G; g++ {
			if cert, ok := chain.Cert(g); ok {
				since = append(since, cert.Event())
			}
		}
	})
	if len(since) == 0 {
		return
	}
	deadline := account.Deadline(since)
	for _, peer := range undeliveredAccounts(tx) {
		var late []store.Message
		for _, u := range tx.UndeliveredTo(peer, deadline) {
			if m, ok := tx.MessageOf(o.core.Me, u.Message); ok && m.State == store.StateStored && m.StoredAt > deadline {
				late = append(late, m)
			}
		}
		o.failAll(tx, fx, ident.AccountID(peer), late, causeLate)
	}
}

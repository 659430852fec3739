package account

import (
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
)

// RecoveredAt returns when the phrase last changed the account's devices, or 0.
func (s *State) RecoveredAt() unixms.Time {
	if s.chain == nil || s.chain.certs[0].Kind != CertRecover {
		return 0
	}
	return s.chain.certs[0].Created
}

// LastRemoval returns the sequence number of the last certificate that removed a device or recovered the account, or 0.
// Only current devices have written to the mailbox since.
func (s *State) LastRemoval() (seq envelope.Seq) {
	var previous unixms.Time
	for _, l := range s.log {
		// A removal has the time of its tombstone, or that of its predecessor if that is later.
		removal := len(s.tombs) > 0 && l.Cert.Created == max(s.tombs[0].At, previous)
		if removal || l.Cert.Kind == CertRecover {
			seq = l.Seq
		}
		previous = l.Cert.Created
	}
	return seq
}

package account

import (
	"io"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// unknownPrev stands for the predecessor of a recover whose author has no certificate. Only a genesis may name none.
var unknownPrev = [32]byte{31: 1}

// MissingCerts returns the stores that complete this device's chain, if the certificate log has none or only its
// beginning. The caller sets IfHead. Errors: Internal (rng failed).
func (s *State) MissingCerts(rng io.Reader, log []envelope.Envelope) (stores []envelope.Store, err error) {
	if s.chain == nil || s.gen == nil {
		return nil, nil
	}
	missing := s.chain.certs
	if stored, err := ChainOfLog(s.account, OpenCerts(s.account, log)); err == nil {
		if !s.chain.Holds(stored.Head()) {
			return nil, nil
		}
		missing = missing[stored.G()-missing[0].G+1:]
	}
	for _, cert := range missing {
		if cert.G > s.gen.g {
			break // without its device group and its change of authority, it would lock all devices out
		}
		body, err := wrapRecord(rng, s.account, envelope.Certs, [envelope.KeySize]byte{}, cert.raw)
		if err != nil {
			return nil, err
		}
		stores = append(stores, envelope.Store{Namespace: envelope.Certs, Body: body})
	}
	return stores, nil
}

// RecoverWithoutCerts is RecoverAbove for a new device and a mailbox that has lost its certificates. head is the
// sequence number of the last one. Errors: Denied (another account's phrase), Exists (the device is not new), Internal
// (rng failed).
func (s *State) RecoverWithoutCerts(rng io.Reader, root *Root, lost ident.Generation, head envelope.Seq,
	now time.Time) error {
	if root.ID() != s.account {
		return fault.New(fault.Denied, "recover account", "the phrase belongs to another account")
	}
	if s.gen != nil {
		return fault.New(fault.Exists, "recover account", "this device is part of generation %d", s.gen.g)
	}
	if err := s.begin(rng, root, changePlan{kind: CertRecover, g: lost + 1, change: envelope.Recover}, now); err != nil {
		return err
	}
	s.pending.Change.Rebase(head, true)
	s.seen = lost
	return nil
}

package account

import (
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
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

// Removals holds certificates that removed devices. Each came with a new data key.
type Removals []*Cert

// RemovalsBefore returns the adopted removals that were made before a time.
func (s *State) RemovalsBefore(t unixms.Time) (out Removals) {
	tombs := s.Tombstones()
	var previous unixms.Time
	for _, l := range s.log {
		cert, unmatched := l.Cert, len(tombs)
		tombs = slices.DeleteFunc(tombs, func(t Tombstone) bool { return cert.Created == max(t.At, previous) })
		// A recovery by a new device excludes all others, but has no tombstones.
		removes := len(tombs) < unmatched || cert.Kind == CertRecover && len(cert.sigPrev) == 0
		if removes && cert.Created < t && cert.G <= s.VaultGen() {
			out = append(out, cert)
		}
		previous = cert.Created
	}
	return out
}

// Find returns the removal that began generation g, or nil.
func (r Removals) Find(g ident.Generation) *Cert {
	for _, cert := range r {
		if cert.G == g {
			return cert
		}
	}
	return nil
}

// Disown reports whether a device that had been removed at a time may have the keys of generation g.
func (r Removals) Disown(g ident.Generation, at unixms.Time) bool {
	return slices.ContainsFunc(r, func(c *Cert) bool { return g < c.G && c.Created < at })
}

// DisownBlob is Disown for the key of a document or a copy, whose headers begin alike.
func (r Removals) DisownBlob(blob []byte, storedAt unixms.Time) bool {
	g, err := DocumentGen(blob)
	return err == nil && r.Disown(g, storedAt)
}

package account

import (
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// VouchSize is the length of a vouch.
const VouchSize = 1 + 4 + 64

// Vouch signs a statement on behalf of the account. Anyone with its certificates can verify it with
// Chain.CheckVouch. The statement must include its purpose and everything it is bound to. Errors: Denied (this
// device is not part of the account).
func (s *State) Vouch(statement []byte) ([]byte, error) {
	if s.gen == nil || s.revoked {
		return nil, fault.New(fault.Denied, "vouch", "this device is not part of the account")
	}
	return s.gen.vouch(statement), nil
}

func (g *generation) vouch(statement []byte) []byte {
	var b cryptobyte.Builder
	b.AddUint8(formatVersion)
	b.AddUint32(uint32(g.g))
	head := b.BytesOrPanic()
	sig := g.ask.sign(labelVouch, head, statement)
	return append(head, sig[:]...)
}

// VouchGeneration returns the generation that made a vouch. Errors: Corrupt (malformed).
func VouchGeneration(vouch []byte) (g ident.Generation, err error) {
	s := cryptobyte.String(vouch)
	var version uint8
	if len(vouch) != VouchSize || !s.ReadUint8(&version) || version != formatVersion ||
		!s.ReadUint32((*uint32)(&g)) ||
		g == 0 {
		return 0, fault.New(fault.Corrupt, "read vouch", "malformed, or of a later version")
	}
	return g, nil
}

// CheckVouch verifies that a generation of the chain signed a statement.
//
// Errors: Corrupt (malformed), Unauthenticated (its generation did not sign it), NotFound (its generation is
// newer than the chain: read the certificates again), Stale (its generation precedes a recovery, and is no
// longer trusted).
func (c *Chain) CheckVouch(statement, vouch []byte) error {
	const op = "check vouch"
	g, err := VouchGeneration(vouch)
	if err != nil {
		return err
	}
	if g > c.G() {
		return fault.New(fault.NotFound, op, "generation %d is not known, have %d", g, c.G())
	}
	cert, ok := c.Cert(g)
	if !ok {
		return fault.New(fault.Stale, op, "generation %d was before the account's last recovery", g)
	}
	if !verify(cert.Ask, vouch[5:], labelVouch, vouch[:5], statement) {
		return fault.New(fault.Unauthenticated, op, "generation %d of the account did not sign it", g)
	}
	return nil
}

// VouchedAt reports whether a vouch for a statement is by a generation that had not been superseded at a time. certs is
// the account's whole certificate log. The result does not change as that grows.
func VouchedAt(id ident.AccountID, certs []envelope.Envelope, statement, vouch []byte, at unixms.Time) bool {
	g, err := VouchGeneration(vouch)
	if err != nil {
		return false
	}
	earlier := slices.DeleteFunc(slices.Clone(certs), func(e envelope.Envelope) bool { return e.StoredAt > at })
	if then, err := ChainOfLog(id, OpenCerts(id, earlier)); err == nil && then.G() > g {
		return false
	}
	chains, _ := Log{}.Follow(id, OpenCerts(id, certs))
	return slices.ContainsFunc(chains, func(c *Chain) bool { return c.CheckVouch(statement, vouch) == nil })
}

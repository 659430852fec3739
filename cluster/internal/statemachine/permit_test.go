package statemachine_test

import (
	"crypto/ed25519"
	"fmt"
	"testing"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// permitted returns an unsigned recover to generation g, permitted by signer to replace all earlier ones.
func (s *swarm) permitted(signer ed25519.PrivateKey, g int, head envelope.Seq) *envelope.Request {
	public := func(g int) [32]byte { return [32]byte(s.acc.Authority(g)[32:]) }
	p := new(envelope.Permit)
	for old := 1; old < g; old++ {
		p.Replaces = append(p.Replaces, public(old))
	}
	cert := envelope.Store{Namespace: envelope.Certs, IfHead: new(envelope.Seq),
		Body: fmt.Append(nil, "cert ", g)}
	r := s.acc.Request(nil, cert, envelope.SetAuthority{Change: envelope.Recover, Key: public(g), Permit: p})
	p.Signature = [64]byte(ed25519.Sign(signer, r.PermitBytes()))
	*cert.IfHead = head // not covered by the signature
	return r
}

func TestPermitRepeatsARecoverAndUndoesNone(t *testing.T) {
	s := newSwarm(t, statemachine.Config{})
	key := s.acc.MailboxKey()
	s.want(s.do(s.permitted(s.acc.Authority(1), 1, 0), -1), fault.Unauthenticated)
	altered := s.permitted(key, 1, 0)
	altered.Ops = append(altered.Ops, envelope.Store{Namespace: envelope.Vault, Body: []byte("junk")})
	s.want(s.do(altered, -1), fault.Unauthenticated)

	created := s.do(s.permitted(key, 1, 0), -1)
	s.want(created, 0)
	recovered := s.do(s.permitted(key, 3, created.CertsHead), -1)
	s.want(recovered, 0)
	// Generation 2 never was an authority here, so only the permit's list keeps it out.
	s.want(s.do(s.permitted(key, 2, recovered.CertsHead), -1), fault.Stale)
}

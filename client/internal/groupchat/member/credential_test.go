package member

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

func TestCredentialIsVerifiedOnceForEachCertificate(t *testing.T) {
	statement := []byte("statement")
	// Each call makes another first certificate of one account.
	create := func() (*account.Chain, []byte) {
		root := account.NewRoot(private.KeyOf([private.Size]byte{1}))
		state, err := account.Create(rand.Reader, root, ident.ClusterID{1}, "device", time.Now(), nil)
		if err != nil {
			t.Fatal(err)
		}
		pending, _ := state.Pending()
		cert := pending.Change.Request.Ops[0].(envelope.Store)
		state.LearnCerts([]envelope.Envelope{{Namespace: envelope.Certs, Seq: 1, Body: cert.Body}})
		if _, err := state.Adopt(rand.Reader, pending.Change.Group); err != nil {
			t.Fatal(err)
		}
		vouch, err := state.Vouch(statement)
		if err != nil {
			t.Fatal(err)
		}
		chain, _ := state.Chain()
		return chain, vouch
	}
	chain, vouch := create()
	other, _ := create()

	var check VouchCheck
	if err := check.verify(chain, statement, vouch); err != nil {
		t.Fatal(err)
	}
	// A verification would fail without the statement.
	if err := check.verify(chain.UpTo(chain.G()), nil, vouch); err != nil {
		t.Errorf("the same certificate: got %v, want the result of the first verification", err)
	}
	for range 2 {
		if err := check.verify(other, statement, vouch); !errors.Is(err, fault.Unauthenticated) {
			t.Errorf("another certificate: got %v, want unauthenticated", err)
		}
	}
}

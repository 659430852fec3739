package groups

import (
	"bytes"
	"crypto/rand"
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func echo(statement []byte) ([]byte, error) { return statement[len(statement)-40:], nil }

func TestSuccessionLogIsClosedToRemovedMembers(t *testing.T) {
	b, alice := found(t, 1)
	bob, mallory := b.add(t, alice, 2), b.add(t, alice, 3)
	b.mustSync(t, alice, bob, mallory)
	b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, mallory.id)})
	b.mustSync(t, alice, bob)
	key, last := alice.SuccessionKey(), b.log[len(b.log)-1]
	if !bytes.Equal(key.Encode(), bob.SuccessionKey().Encode()) || key.Mailbox() == mallory.SuccessionKey().Mailbox() {
		t.Fatal("want one log for the members, and another for the removed one")
	}
	successor := ident.GroupID{ident.GroupType, 7}
	sealed, err := bob.SealSuccession(rand.Reader, successor, echo)
	if err != nil {
		t.Fatal(err)
	}
	if e, err := key.Open(sealed); err != nil || e.By != bob.id || e.Successor != successor || !e.Follows(last) {
		t.Errorf("a member's record: got %v, want it to open and verify", err)
	}
	if _, err := mallory.SuccessionKey().Open(sealed); !errors.Is(err, fault.Denied) {
		t.Errorf("open with the removed member's key: got %v, want denied", err)
	}
	deposit, _ := key.SealDeposit(rand.Reader, bob.id, []byte("inner"))
	if got, err := bob.SuccessionKey().OpenDeposit(bob.id, deposit); err != nil || string(got) != "inner" {
		t.Errorf("a member's deposit: got %q, %v, want its contents", got, err)
	}
	if _, err := mallory.SuccessionKey().OpenDeposit(bob.id, deposit); !errors.Is(err, fault.Denied) {
		t.Errorf("open a deposit with the removed member's key: got %v, want denied", err)
	}
	forged, _ := mallory.SealSuccession(rand.Reader, successor, echo)
	if e, err := mallory.SuccessionKey().Open(forged); err != nil || e.Follows(last) {
		t.Errorf("the removed member's record: got %v, want one that does not follow the last commit", err)
	}
	if got := alice.Former(); len(got) != 1 || got[0] != mallory.id || alice.MemberIn(mallory.id, key.Generation) {
		t.Errorf("got the former members %v, want only the removed one", got)
	}
}

// The key in the groups document opens entries, so it must not be enough to make one.
func TestSuccessionKeyCannotSign(t *testing.T) {
	b, alice := found(t, 1)
	sealed, _ := alice.SealSuccession(rand.Reader, ident.GroupID{ident.GroupType, 7}, echo)
	e, err := alice.SuccessionKey().Open(sealed)
	if err != nil {
		t.Fatal(err)
	}
	e.By = accountOf(9)
	if e.Follows(b.log[0]) {
		t.Error("an entry verifies with another author")
	}
}

func FuzzSuccession(f *testing.F) {
	_, alice := found(f, 1)
	key := alice.SuccessionKey()
	f.Add(key.Encode())
	f.Add(append([]byte{ident.AccountType}, make([]byte, 200)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		if k, err := DecodeSuccessionKey(b); err == nil && !bytes.Equal(k.Encode(), b) {
			t.Errorf("key %x does not encode to itself", b)
		}
		cipher := key.cipherKey()
		box, _ := cipher.seal(rand.Reader, context(key.Group, key.Generation), b)
		if e, err := key.Open(append([]byte{formatVersion}, box...)); err == nil && len(e.Vouch) > MaxCredential {
			t.Errorf("got a vouch of %d bytes", len(e.Vouch))
		}
	})
}

package account

import (
	"crypto/rand"
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

func deletedPerson(t testing.TB) (alice *person, mark []byte) {
	t.Helper()
	alice = newPerson(t, 1, testStart)
	s := alice.devices[0]
	change, key, err := s.Deletion(rand.Reader, alice.root(), testStart)
	if err != nil {
		t.Fatal(err)
	}
	if err := alice.box.do(change.Request, key, testStart).Err(); err != nil {
		t.Fatal(err)
	}
	s.LearnCerts(alice.box.in(envelope.Certs))
	return alice, s.chain.Head().Bytes()
}

func TestMarkOfADeletedAccountIsFinal(t *testing.T) {
	alice, mark := deletedPerson(t)
	bob := newPerson(t, 2, testStart)
	if !reload(t, alice.devices[0]).Deleted() || bob.devices[0].Deleted() {
		t.Error("only the deleted account must know itself as deleted")
	}
	if chain, ok := DecodeMark(alice.id, mark); !ok || !chain.Deleted() {
		t.Error("the mark is not accepted")
	}
	if _, ok := DecodeMark(bob.id, mark); ok {
		t.Error("the mark is accepted for another account")
	}
	if _, ok := DecodeMark(bob.id, bob.devices[0].chain.Head().Bytes()); ok {
		t.Error("a genesis is accepted as a mark")
	}
	if _, _, err := bob.devices[0].Deletion(rand.Reader, alice.root(), testStart); !errors.Is(err, fault.Denied) {
		t.Errorf("delete with another phrase: got %v, want denied", err)
	}
	later, err := NewDevice(rand.Reader, alice.id, testCluster, "later", testStart)
	if err != nil {
		t.Fatal(err)
	}
	later.LearnCerts(alice.box.in(envelope.Certs))
	if err := later.Recover(rand.Reader, alice.root(), testStart); err == nil {
		t.Error("the deleted account was recovered")
	}
}

func FuzzDecodeMark(f *testing.F) {
	alice, mark := deletedPerson(f)
	f.Add(mark)
	f.Fuzz(func(t *testing.T, b []byte) {
		if chain, ok := DecodeMark(alice.id, b); ok && !chain.Deleted() {
			t.Error("a mark does not end its chain")
		}
	})
}

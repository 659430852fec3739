package groups

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestOnlyAPresentAdminProvesARefusal(t *testing.T) {
	b, alice := found(t, 1)
	bob, carol := b.add(t, alice, 2), b.add(t, alice, 3)
	if proof := alice.ProveRefusal(carol.id, 1); proof != nil {
		t.Error("the first generation has a proof, whose key would fetch its messages")
	}
	b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, carol.id)})
	b.mustSync(t, bob)
	if proof := bob.ProveRefusal(carol.id, 5); proof != nil {
		t.Error("a plain member has a proof")
	}
	b.commit(t, alice, Change{Kind: KindRole, Targets: target(alice, bob.id), Role: Admin})
	b.mustSync(t, bob)
	proof := bob.ProveRefusal(carol.id, 5)
	verify := func(id ident.AccountID, ended uint64, log [][]byte) error {
		r, err := DecodeRefusal(b.group, id, ended, proof)
		if err != nil {
			t.Fatal(err)
		}
		if !r.ReadKey().Equal(carol.ReadKey()) {
			t.Error("the proof's key is not that of the previous generation")
		}
		return r.Verify(testCluster, log)
	}
	if err := verify(carol.id, 5, b.log); err != nil {
		t.Errorf("the refusal of an admin: %v", err)
	}
	if err := verify(alice.id, 5, b.log); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("for another account: got %v, want Unauthenticated", err)
	}
	if err := verify(carol.id, 6, b.log); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("for another membership: got %v, want Unauthenticated", err)
	}
	if err := verify(carol.id, 5, nil); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("with an empty log: got %v, want Unauthenticated", err)
	}
	if other, _ := found(t, 2); verify(carol.id, 5, other.log) == nil {
		t.Error("another group's log proves the refusal")
	}
	b.commit(t, alice, Change{Kind: KindRole, Targets: target(alice, bob.id), Role: Plain})
	if err := verify(carol.id, 5, b.log); !errors.Is(err, fault.Stale) {
		t.Errorf("after its author's demotion: got %v, want Stale", err)
	}
}

func FuzzRefusal(f *testing.F) {
	b, alice := found(f, 1)
	b.commit(f, alice, Change{Kind: KindRekey})
	f.Add(alice.ProveRefusal(accountOf(2), 1))
	f.Fuzz(func(t *testing.T, proof []byte) {
		if r, err := DecodeRefusal(b.group, accountOf(3), 1, proof); err == nil && r.Verify(testCluster, b.log) == nil {
			t.Error("got a refusal that no admin has made")
		}
	})
}

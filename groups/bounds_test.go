package groups

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestOldestFormerMemberIsForgotten(t *testing.T) {
	b, alice := found(t, 1)
	bob := b.add(t, alice, 2)
	carol := b.add(t, alice, 3)
	b.mustSync(t, bob)
	full := alice.core.clone()
	for i := range maxGone {
		full.gone = append(full.gone, gone{account: accountOf(1000 + i), joined: 1, joinedGen: 1, removedGen: 1})
	}
	alice.core = full
	bob.core = full

	b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, carol.id)})
	b.mustSync(t, bob)
	if got := len(bob.core.gone); got != maxGone {
		t.Errorf("got %d former members, want %d", got, maxGone)
	}
	if bob.core.lastStay(accountOf(1000)) != nil || bob.core.lastStay(carol.id) == nil {
		t.Error("want the oldest former member forgotten, and the newest known")
	}
	if _, err := bob.Open(say(t, b, alice, "hello")); err != nil {
		t.Errorf("a message after the removal: %v", err)
	}
}

func TestKeysOfTheOldestGenerationGiveWay(t *testing.T) {
	testenv.Slow(t)
	b, alice := found(t, 1)
	first := say(t, b, alice, "in the first generation")
	b.commit(t, alice, Change{Kind: KindRekey})
	second := say(t, b, alice, "in the second generation")
	for range maxChains - 1 {
		b.commit(t, alice, Change{Kind: KindRekey})
	}
	if _, err := alice.Open(first); !errors.Is(err, fault.Denied) {
		t.Errorf("the generation that gave way: got %v, want Denied", err)
	}
	if _, err := alice.Open(second); err != nil {
		t.Errorf("the oldest generation that is kept: %v", err)
	}
}

func TestErasureRevivesAChainThatIsTooFarBehind(t *testing.T) {
	b, alice := found(t, 1)
	bob := b.add(t, alice, 2)
	b.now = b.now.Add((maxAhead + 1) * 24 * time.Hour)
	alice.Erase(Day(b.now), b.now)
	message := say(t, b, alice, "hello")
	if _, err := bob.Open(message); !errors.Is(err, fault.Denied) {
		t.Errorf("before the erasure: got %v, want Denied", err)
	}
	bob.Erase(Day(b.now), b.now)
	if _, err := bob.Open(message); err != nil {
		t.Errorf("after the erasure: %v", err)
	}
}

package account

import (
	"errors"
	"testing"

	"github.com/starling-swarm/starling/internal/fault"
)

func TestDepositOpensOnlyInItsGeneration(t *testing.T) {
	f, other := newForge(t, 1), newForge(t, 2)
	first := f.genesis()
	sealed, err := f.chainOf(first, f.rotate(first)).SealDeposit([]byte("invitation"))
	if err != nil {
		t.Fatal(err)
	}
	current := &State{gen: new(f.gen(2))}
	if got, err := current.OpenDeposit(sealed); err != nil || string(got) != "invitation" {
		t.Errorf("got %q, %v, want the invitation", got, err)
	}
	for name, gen := range map[string]*generation{"revoked before": new(f.gen(1)), "stolen later": new(f.gen(3)),
		"another account": new(other.gen(2)), "without keys": nil} {
		if _, err := (&State{gen: gen}).OpenDeposit(sealed); !errors.Is(err, fault.Denied) {
			t.Errorf("%s: got %v, want denied", name, err)
		}
	}
	for n := range sealed {
		if _, err := current.OpenDeposit(sealed[:n]); !errors.Is(err, fault.Denied) {
			t.Errorf("%d bytes: got %v, want denied", n, err)
		}
	}
}

package circuit

import (
	"crypto/rand"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/onionrouter/onion"
)

func TestCreatePacketsAreMadeInTurns(t *testing.T) {
	const circuits = 32
	var yields, yielding atomic.Int32
	n := &Network{cfg: Config{Yield: func() {
		yields.Add(1)
		if got := yielding.Add(1); got > 1 {
			t.Errorf("got %d callers that yield together, want 1", got)
		}
		runtime.Gosched()
		yielding.Add(-1)
	}}}
	_, public, err := onion.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	key, err := onion.ParsePublic(public[:])
	if err != nil {
		t.Fatal(err)
	}
	params := onion.Params{Class: onion.MSG}
	for i := range params.Hops {
		params.Hops[i].Key = key
	}
	var building sync.WaitGroup
	for range circuits {
		building.Go(func() {
			if _, _, err := n.createPacket(params); err != nil {
				t.Error(err)
			}
		})
	}
	building.Wait()
	if got := yields.Load(); got != circuits {
		t.Errorf("got %d yields, want one for each of the %d circuits", got, circuits)
	}
}

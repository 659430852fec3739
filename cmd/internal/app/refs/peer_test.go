package refs

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
)

// The Finder has no client, so any lookup would panic.
func TestLongNameIsRefusedBeforeAnyLookup(t *testing.T) {
	var f Finder
	ctx, long := t.Context(), strings.Repeat("a,", maxReference)
	errOf := func(_ any, err error) error { return err }
	for i, err := range []error{errOf(f.Peer(ctx, long)), errOf(f.AnyPeer(ctx, long)), errOf(f.Group(ctx, long)),
		errOf(f.Account(ctx, long)), errOf(f.Requester(ctx, long)), errOf(f.Member(ctx, client.Group{}, long)),
		errOf(List(ctx, f, []string{long}, f.Peer))} {
		if err == nil || !strings.Contains(err.Error(), "want at most") {
			t.Errorf("lookup %d: got %v, want a limit", i, err)
		}
	}
}

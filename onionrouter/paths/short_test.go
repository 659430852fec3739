package paths

import (
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

func TestPathIsOnlyAsShortAsTheDirectoryPermits(t *testing.T) {
	for _, tt := range []struct {
		grows              bool
		nodes, signers, up int
		want               int // distinct relays; 0: no path
	}{
		{true, 1, 1, 1, 1},
		{true, 2, 1, 2, 2},
		{true, 3, 3, 3, 3},
		{true, 3, 3, 2, 2},
		{true, 3, 3, 1, 0},
		{true, 4, 3, 3, 3},
		{true, 4, 3, 2, 0},
		{true, 5, 5, 2, 0},
		{false, 3, 3, 2, 0},
		{false, 3, 1, 1, 0},
	} {
		// Nodes that are down are dead in the directory, as an attacker who blocks them can arrange.
		d, swarm := cluster(tt.nodes, min(tt.nodes, 3), func(i int, n *directory.Node) {
			if i < tt.signers {
				n.Roles |= directory.RoleDirectory
			}
			if i >= tt.up {
				n.State = directory.Dead
			}
		})
		if tt.grows {
			d.Params.Options = directory.GrowingOptions()
		}
		q := Query{Directory: d, Period: period, Guard: d.Nodes[0].ID, Swarm: swarm}
		p, err := Choose(generator(1), q)
		got := 0
		if err == nil {
			got = len(slices.Compact([]ident.NodeID{p.Guard, p.Middle, p.Exit}))
		}
		if got != tt.want || (p.Broken&TwoRelays != 0) != (got == 1 || got == 2) ||
			(p.Broken&GuardIsStorage != 0) != (got == 1) {
			t.Errorf("%+v: got %d relays, %v, with the warnings %q", tt, got, err, p.Broken.Words())
		}
	}
}

// A client that cannot reach the second of two nodes blames it as a relay, which is its first place in the path.
func TestShortPathAvoidsARelayThatFailed(t *testing.T) {
	d, swarm := cluster(2, 2, func(int, *directory.Node) {})
	d.Params.Options = directory.GrowingOptions()
	guard, failed := d.Nodes[0].ID, d.Nodes[1].ID
	p, err := Choose(generator(1), Query{Directory: d, Period: period, Guard: guard, Swarm: swarm,
		Avoid: func(id ident.NodeID, as directory.Role) bool { return id == failed && as == directory.RoleRelay }})
	if hops := p.Hops(); err != nil || slices.Contains(hops[:], failed) {
		t.Errorf("got %v, %v, want a path without node %s", p, err, failed.Short())
	}
}

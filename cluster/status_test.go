package cluster

import (
	"testing"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

func TestStatusNamesReplicasThatDiffer(t *testing.T) {
	a, b := ident.NodeID{1}, ident.NodeID{2}
	at := func(index uint64, digest byte) *wire.SnapshotStatus {
		return &wire.SnapshotStatus{Index: index, Term: 1, Size: 9, Digest: [32]byte{digest}}
	}
	for name, test := range map[string]struct {
		a, b *wire.SnapshotStatus
		want bool
	}{
		"the same":              {at(5, 1), at(5, 1), false},
		"another state":         {at(5, 1), at(5, 2), true},
		"one is behind":         {at(5, 1), at(4, 2), false},
		"none yet":              {at(0, 0), at(5, 1), false},
		"one reports none":      {at(5, 1), nil, false},
		"one has no digest yet": {at(5, 1), at(5, 0), false},
	} {
		answer := func(s *wire.SnapshotStatus) *wire.NodeStatus {
			return &wire.NodeStatus{Groups: []wire.GroupStatus{{Group: 1, Snapshot: s}}}
		}
		got := groupStatus(1, []ident.NodeID{a, b},
			map[ident.NodeID]*wire.NodeStatus{a: answer(test.a), b: answer(test.b)})
		if got.Differ != test.want {
			t.Errorf("%s: got %t, want %t", name, got.Differ, test.want)
		}
	}
}

func TestSnapshotsWithoutDigestsAreComparedByChecksum(t *testing.T) {
	with := func(checksum uint64) wire.GroupStatus {
		return wire.GroupStatus{Snapshot: &wire.SnapshotStatus{Index: 5, Term: 1, Size: 9}, SnapshotChecksum: checksum}
	}
	if same, other := differ(with(1), with(1)), differ(with(1), with(2)); same || !other {
		t.Errorf("got a difference of %t for equal checksums and %t for others", same, other)
	}
}

// TestIdleReplicasAreNotBehind: Raft also commits entries that hold no command.
func TestIdleReplicasAreNotBehind(t *testing.T) {
	a, b := ident.NodeID{1}, ident.NodeID{2}
	answer := func(applied, committed uint64) *wire.NodeStatus {
		return &wire.NodeStatus{Groups: []wire.GroupStatus{{Group: 1, Applied: applied,
			Committed: committed}}}
	}
	got := groupStatus(1, []ident.NodeID{a, b},
		map[ident.NodeID]*wire.NodeStatus{a: answer(10, 14), b: answer(7, 14)})
	if got.Replicas[0].Lag != 0 || got.Replicas[1].Lag != 3 {
		t.Errorf("got lags %d and %d, want 0 and 3", got.Replicas[0].Lag, got.Replicas[1].Lag)
	}
}

package dirstate

import (
	"fmt"
	"slices"
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRemovedNodesFillTheDirectory(t *testing.T) {
	w := newTown(t, 3, 3)
	for i := len(w.nodes); i < directory.MaxNodes-1; i++ {
		removed := entry(i, func(n *directory.Node) { n.State = directory.Removed })
		at, _ := w.find(removed.ID)
		w.nodes = slices.Insert(w.nodes, at, member{node: removed, serial: 1})
	}
	if r := w.joins(directory.MaxNodes-1, nil); r.Err != nil {
		t.Fatalf("the last node: %v", r.Err)
	}
	if r := w.joins(directory.MaxNodes, nil); r.Err == nil || r.Err.Kind != fault.Limited {
		t.Errorf("one more node: got %v, want Limited", r.Err)
	}
}

func TestAdminKeysStopChangingAtTheLastCharter(t *testing.T) {
	testenv.Slow(t)
	w := upgradedTown(t)
	recoverAs := func(name string) Result {
		if r := w.amends(0, nodeKey(0), name); r.Err != nil {
			return r
		}
		return w.amends(1, nodeKey(1), name)
	}
	for i := range directory.MaxCharters {
		if r := recoverAs(fmt.Sprint("key", i)); r.Err != nil {
			t.Fatalf("change %d: %v", i+1, r.Err)
		}
	}
	if r := recoverAs("carol"); r.Err == nil || r.Err.Kind != fault.Limited {
		t.Errorf("one more change: got %v, want Limited", r.Err)
	}
	if !w.obeys(fmt.Sprint("key", directory.MaxCharters-1)) {
		t.Error("the last admin key does not count")
	}
}

func TestNodeWithAFullListOfRebuiltReplicasGetsNoMore(t *testing.T) {
	for rebuilt, want := range map[int]bool{directory.MaxRebuilt - 1: true, directory.MaxRebuilt: false} {
		node := entry(0, func(n *directory.Node) { n.Rebuilt = make([]directory.Rebuilt, rebuilt) })
		if got := new(layout).canHost(&candidate{node: &node}, new(directory.Swarm)); got != want {
			t.Errorf("with %d rebuilt replicas: got %t, want %t", rebuilt, got, want)
		}
	}
}

package dirstate

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func upgraded(n *directory.Node) { n.Announce(directory.ShrinkProtocol) }

// Earlier releases refuse the verbs, so all replicas must while one of them remains.
func TestShrinkingWaitsForAllNodesButTheLost(t *testing.T) {
	w := newTown(t, 1, 3)
	apply(t, w.State, register(w.f, 0, 2, upgraded))
	before := w.Snapshot()
	for _, o := range []Order{
		{Verb: Lost, Node: idOf(1)},
		{Verb: Shrink, Node: idOf(1), Others: []ident.NodeID{idOf(2)}},
	} {
		if r := w.order(o); r.Err == nil || !errors.Is(r.Err, fault.ErrVersion) || !bytes.Equal(w.Snapshot(), before) {
			t.Errorf("verb %d: got %v, want it refused for the version", o.Verb, r.Err)
		}
	}
	r := w.order(Order{Verb: Lost, Node: idOf(1), Others: []ident.NodeID{idOf(2)}})
	if r.Err != nil || w.state(1) != directory.Removed || w.state(2) != directory.Removed {
		t.Errorf("got %v and the states %v and %v, want both removed", r.Err, w.state(1), w.state(2))
	}
}

func TestNodeCanOrderOnlyItsOwnRemoval(t *testing.T) {
	w := newTown(t, 1, 3)
	serial := w.serial + 1000
	byNode := func(o Order) error {
		o.Cluster, o.Serial = w.f.ID, serial
		c := NewOperate(nodeKey(1), &o)
		c.Now = begin
		if r := w.Apply(Encode(c)); r.Err != nil {
			return r.Err
		}
		return nil
	}
	own := Order{Verb: Remove, Node: idOf(1)}
	if err := byNode(own); !errors.Is(err, fault.Unauthenticated) {
		t.Errorf("among earlier releases, which refuse it: got %v, want Unauthenticated", err)
	}
	for i := range 3 {
		apply(t, w.State, register(w.f, i, 2, func(n *directory.Node) { n.Announce(directory.WithdrawalProtocol) }))
	}
	for _, o := range []Order{{Verb: Remove, Node: idOf(2)}, {Verb: Undrain, Node: idOf(1)}, {Verb: Lost, Node: idOf(1)},
		{Verb: Shrink, Node: idOf(1), Others: []ident.NodeID{idOf(2)}}} {
		if err := byNode(o); !errors.Is(err, fault.Unauthenticated) {
			t.Errorf("%+v: got %v, want Unauthenticated", o, err)
		}
	}
	if err := byNode(own); err != nil || w.state(1) != directory.Draining {
		t.Errorf("got %v and state %v, want the node draining", err, w.state(1))
	}
	if r := w.order(Order{Verb: Undrain, Node: idOf(1)}); r.Err != nil {
		t.Errorf("the admin's order with an earlier serial: %v", r.Err)
	}
}

// Orders arrive at any step of the moves that earlier ones and new nodes have started.
func TestRemovalsKeepTheDirectoryValid(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		nodes := rapid.IntRange(2, 6).Draw(r, "nodes")
		w := newTown(t, 1, nodes)
		for i := range nodes {
			apply(t, w.State, register(w.f, i, 2, upgraded))
		}
		r.Repeat(map[string]func(*rapid.T){
			"join": func(r *rapid.T) {
				if nodes < 10 {
					w.joins(nodes, upgraded)
					nodes++
				}
			},
			"report": func(r *rapid.T) {
				swarm := rapid.SampledFrom(w.swarms).Draw(r, "swarm")
				w.reports(&swarm)
			},
			"remove": func(r *rapid.T) {
				var ids []ident.NodeID
				for _, i := range rapid.SliceOfN(rapid.IntRange(0, nodes-1), 1, MaxOrderNodes).Draw(r, "gone") {
					ids = append(ids, idOf(i))
				}
				verb, before := rapid.SampledFrom([]Verb{Shrink, Lost}).Draw(r, "verb"), w.Snapshot()
				switch err := w.order(Order{Verb: verb, Node: ids[0], Others: ids[1:]}).Err; {
				case err != nil && (err.Kind != fault.Denied || !bytes.Equal(w.Snapshot(), before)):
					r.Fatalf("got %v, want at most a refusal that changes nothing", err)
				case err == nil && verb == Lost && len(Without(ids, w.Removed())) > 0:
					r.Fatal("a lost node is not removed")
				}
			},
			"": func(r *rapid.T) {
				d, err := directory.Decode(w.recent[len(w.recent)-1].body)
				if err != nil || len(d.Swarms) != len(w.swarms) {
					r.Fatalf("the newest version is not the state's: %v", err)
				}
				for _, swarm := range d.Swarms {
					if !slices.Equal(Without(swarm.Members(), w.Removed()), swarm.Members()) {
						r.Fatalf("swarm %s has a member that was removed", swarm.ID)
					}
				}
			},
		})
	})
}

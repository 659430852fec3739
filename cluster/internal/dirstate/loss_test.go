package dirstate

import (
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// lossOfFirstSwarm returns a new cluster, and the statement of its first swarm's first replica.
func lossOfFirstSwarm(t *testing.T, nodes int, replicas uint8, release func(*directory.Node), rollback bool) (*State, *Loss) {
	f := testFile(t, 1)
	s := New(f)
	apply(t, s, Encode(&Found{Now: begin, Expect: uint16(nodes), Swarms: 4, Replication: replicas}))
	for i := range nodes {
		apply(t, s, register(f, i, 1, release))
	}
	d := current(t, s)
	i := 0
	for idOf(i) != d.Swarms[0].Replicas[0] {
		i++
	}
	c := NewLoss(nodeKey(i), d, d.Swarms[0].ID, rollback)
	c.Now = begin + 1000
	return s, c
}

func TestLossCountsOnceAndIsARestoreOnlyOfAWholeCluster(t *testing.T) {
	for name, c := range map[string]struct {
		nodes              int
		rollback, restored bool
	}{
		"envelopes":             {1, false, false},
		"rollback":              {1, true, true},
		"rollback of one swarm": {3, true, false},
	} {
		s, loss := lossOfFirstSwarm(t, c.nodes, 1, ofThisRelease, c.rollback)
		apply(t, s, Encode(loss))
		if r := s.Apply(Encode(loss)); r.Err == nil || r.Err.Kind != fault.Stale {
			t.Errorf("%s: replay: got %v, want Stale", name, r.Err)
		}
		p := directory.Params{}.Replacing(current(t, s).Params, directory.CurrentProtocol, loss.Now) // as a change of limits does
		if p.Losses() != 1 || (p.RestoredAt() == loss.Now) != c.restored {
			t.Errorf("%s: got %d losses, restored at %d, want 1, restored %v", name, p.Losses(), p.RestoredAt(), c.restored)
		}
	}
}

func TestOnlyALastCopyStatesALoss(t *testing.T) {
	for name, c := range map[string]struct {
		replicas uint8
		release  func(*directory.Node)
		change   func(*Loss)
		want     fault.Kind
	}{
		"one of two":    {2, ofThisRelease, func(*Loss) {}, fault.Denied},
		"one of three":  {3, ofThisRelease, func(*Loss) {}, fault.Denied},
		"one twice":     {2, ofThisRelease, func(c *Loss) { c.Witnesses = append(c.Witnesses, c.Witnesses...) }, fault.Denied},
		"another node":  {1, ofThisRelease, func(c *Loss) { c.Witnesses[0].Key = nodeKey(9).Public() }, fault.Denied},
		"altered":       {1, ofThisRelease, func(c *Loss) { c.Rollback = true }, fault.Unauthenticated},
		"unknown swarm": {1, ofThisRelease, func(c *Loss) { c.Swarm = 99 }, fault.NotFound},
		"protocol 5":    {1, upgraded, func(*Loss) {}, fault.Invalid},
	} {
		s, loss := lossOfFirstSwarm(t, 3, c.replicas, c.release, false)
		c.change(loss)
		if r := s.Apply(Encode(loss)); r.Err == nil || r.Err.Kind != c.want || s.params.Losses() != 0 {
			t.Errorf("%s: got %v and %d losses, want %v and none", name, r.Err, s.params.Losses(), c.want)
		}
	}
}

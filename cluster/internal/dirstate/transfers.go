package dirstate

import (
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// halt cancels all transfers and reports whether a step was in progress.
func (s *State) halt() bool {
	moved := s.moving != nil
	s.transfers, s.moving, s.votes = nil, nil, nil
	return moved
}

// count returns the number of slots at or above from that a swarm owns.
func (s *State) count(id ident.SwarmID, from ident.Slot) (n int) {
	for _, r := range s.slots {
		if r.Swarm == id && r.Last >= from {
			n += int(r.Last-max(r.First, from)) + 1
		}
	}
	return n
}

// transfer queues the slot transfer of an order. Repeating the order changes nothing.
func (s *State) transfer(o *Order) (t Transfer, err error) {
	t = o.Slots
	op := "move slots of swarm " + t.From.String()
	if o.Verb == MoveSlots {
		op, t.From = "move slots to swarm "+t.To.String(), 0
	} else {
		t.First, t.Last = 0, ident.SlotCount-1
	}
	for _, id := range []ident.SwarmID{t.From, t.To} {
		if id != 0 && s.swarm(id).ID == 0 {
			return t, fault.New(fault.NotFound, op, "there is no swarm %s", id)
		}
	}
	switch i := slices.IndexFunc(s.transfers, func(x Transfer) bool { return x.From == t.From }); {
	case o.Verb == Split && t.From != 0 && i >= 0:
		return s.transfers[i], nil // it is being split
	case o.Verb == Split && t.From != 0:
		if t, err = s.split(op, t.From); err == nil {
			s.wantSwarms++
		}
		return t, err
	case o.Verb == Split, t.To == 0, o.Verb == Merge && (t.From == 0 || t.From == t.To), t.First > t.Last:
		return t, fault.New(fault.Invalid, op, "from %s to %s, slots %d to %d: malformed", t.From, t.To,
			t.First, t.Last)
	case slices.Contains(s.transfers, t):
		return t, nil
	case len(s.transfers) == maxTransfers:
		return t, fault.New(fault.Limited, op, "%d transfers are already waiting", maxTransfers)
	}
	s.transfers = append(s.transfers, t)
	return t, nil
}

// split creates a swarm and queues the transfer of the upper half of swarm id's slots to it. The policy chooses
// the replicas, unless they are given.
func (s *State) split(op string, id ident.SwarmID, replicas ...*candidate) (t Transfer, err error) {
	half := s.count(id, 0) / 2
	if half == 0 || len(s.swarms) == directory.MaxSwarms || len(s.transfers) == maxTransfers {
		return t, fault.New(fault.Limited, op, "it has %d slots, and there are %d swarms", s.count(id, 0),
			len(s.swarms))
	}
	next := directory.Swarm{ID: s.lastSwarm + 1, Config: 1}
	for _, c := range replicas {
		next.Replicas = append(next.Replicas, c.node.ID)
	}
	l := s.layout()
	l.size[id] -= int64(half)
	l.size[next.ID] = int64(half)
	for _, c := range l.replicas(s.swarm(id)) {
		c.slots -= int64(half)
	}
	if !s.policy(l).populate(&next) {
		return t, fault.New(fault.Limited, op, "no node can take another replica: add one")
	}
	t = Transfer{Last: ident.SlotCount - 1, From: id, To: next.ID}
	for s.count(id, t.First) > half {
		t.First++
	}
	s.lastSwarm, s.swarms, s.transfers = next.ID, append(slices.Clip(s.swarms), next), append(s.transfers, t)
	return t, nil
}

// startTransfers begins the split and the step of a transfer that are due, and reports whether it has begun any.
func (s *State) startTransfers() bool {
	if !s.allHave(directory.TransfersProtocol) {
		// Replicas of earlier releases leave the rest to a later command, and all must reach the same state.
		return s.grow() || s.nextStep() || s.params.Grows() && s.grow()
	}
	if s.nextStep() { // otherwise it drops a finished transfer, which lets the next split begin
		return true
	}
	if s.anyDown() || !s.grow() { // a new swarm might have no majority
		return false
	}
	s.nextStep()
	return true
}

// anyDown reports whether the signers cannot reach a node that may get replicas.
func (s *State) anyDown() bool {
	return slices.ContainsFunc(s.layout().sorted, func(c *candidate) bool { return c.down && c.acceptsReplicas() })
}

// grow splits the largest swarm if nodes have joined since the cluster was founded. The target is one more
// swarm for each node beyond the number of founders or three, whichever is larger. Before that, it splits a swarm
// if that relieves a node.
func (s *State) grow() bool {
	if len(s.swarms) == 0 || len(s.transfers) > 0 || slices.ContainsFunc(s.swarms,
		func(w directory.Swarm) bool { return moving(&w) }) {
		return false
	}
	p := newPlacer(s.layout())
	if w, replicas := p.relievingSplit(s.swarms); w != nil { // never without confirmed labels
		_, err := s.split("split swarm", w.ID, replicas...)
		return err == nil
	}
	if len(s.swarms) >= int(s.wantSwarms)+len(p.homes)-max(int(s.expect), 3) {
		return false
	}
	largest := s.swarms[0].ID
	for _, w := range s.swarms {
		if s.count(w.ID, 0) > s.count(largest, 0) {
			largest = w.ID
		}
	}
	_, err := s.split("split swarm", largest)
	return err == nil
}

// nextStep starts the next step of a transfer if none is in progress.
func (s *State) nextStep() bool {
	// The size of a step holds only for its transfer: the next may come after the cluster has filled.
	forget := s.allHave(directory.StepsProtocol)
	if s.perStep == 0 || forget && len(s.transfers) == 0 {
		s.perStep = firstStep
	}
	for s.moving == nil && len(s.transfers) > 0 {
		t := &s.transfers[0]
		var m directory.SlotMove
		for _, r := range s.slots {
			first, last := max(r.First, t.First), min(r.Last, t.Last)
			if first > last || r.Swarm == t.To || t.From != 0 && r.Swarm != t.From {
				continue
			}
			if m.ID == 0 {
				m = directory.SlotMove{ID: s.nextVersion(), Number: s.nextVersion(), First: first,
					Last: min(last, first+ident.Slot(s.perStep)-1), From: r.Swarm, To: t.To}
				first = m.Last + 1
			}
			m.Behind += uint16(last + 1 - first)
		}
		if m.ID != 0 && s.swarm(t.To).ID != 0 {
			s.moving, s.votes = &m, nil
			return true
		}
		s.transfers = s.transfers[1:]
		if forget {
			s.perStep = firstStep
		}
	}
	return false
}

// isRetired reports whether a swarm has no slots and will get none.
func (s *State) isRetired(id ident.SwarmID) bool {
	return s.count(id, 0) == 0 &&
		!slices.ContainsFunc(s.transfers, func(t Transfer) bool { return t.To == id })
}

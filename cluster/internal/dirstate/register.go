package dirstate

import (
	"reflect"
	"slices"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

func (s *State) bootstrap(c *Found) Result {
	switch {
	case s.founded:
		return s.unchanged()
	case c.Expect == 0 || c.Expect > directory.MaxNodes || c.Swarms == 0 || c.Swarms > directory.MaxSwarms ||
		c.Replication == 0 || c.Replication > directory.MaxReplicas:
		return s.refuse(fault.New(fault.Invalid, "found cluster",
			"%d nodes, %d swarms of %d replicas: out of range", c.Expect, c.Swarms, c.Replication))
	}
	s.founded, s.expect, s.wantSwarms, s.replication, s.params = true, c.Expect, c.Swarms,
		c.Replication, c.Params
	s.clock = c.Now
	return s.unchanged() // a version without nodes would be useless
}

func (s *State) register(c *Register) Result {
	d, err := c.Open()
	if err != nil {
		return s.refuse(err)
	}
	op := "register node " + d.Node.ID.Short()
	if d.Cluster != s.cluster {
		return s.refuse(fault.New(fault.Denied, op, "descriptor is for cluster %s, want %s",
			d.Cluster, s.cluster))
	}
	i, listed := s.find(d.Node.ID)
	if !listed {
		return s.addNode(op, c, d)
	}
	m := &s.nodes[i]
	switch {
	case m.node.State == directory.Removed:
		return s.refuse(fault.New(fault.Unauthenticated, op,
			"the node was removed from the cluster: its machine can join again after swarmd reset"))
	case d.Serial == m.serial:
		return s.unchanged()
	case d.Serial < m.serial:
		e := fault.New(fault.Stale, op, "serial %d, have %d", d.Serial, m.serial)
		e.Head = m.serial
		return s.refuse(e)
	case d.Node.Incarnation < m.node.Incarnation:
		return s.refuse(fault.New(fault.Denied, op, "incarnation %d, have %d", d.Node.Incarnation,
			m.node.Incarnation))
	}
	for _, r := range m.node.Rebuilt { // it must not vote under a retired identity
		if now, had := d.Node.ReplicaIncarnation(r.Group), m.node.ReplicaIncarnation(r.Group); now < had {
			return s.refuse(fault.New(fault.Denied, op, "its replica of swarm %s has incarnation %d, had %d",
				r.Group, now, had))
		}
	}
	m.serial = d.Serial
	d.Node.State = m.node.State
	relabelled := s.keepConfirmed(&m.node, &d.Node)
	if !relabelled && reflect.DeepEqual(d.Node, m.node) {
		return s.unchanged()
	}
	m.node = d.Node
	return s.reconcile(c.Now, true)
}

// addNode lists a founder, or a node that has a ticket.
func (s *State) addNode(op string, c *Register, d *Descriptor) Result {
	switch protocol := d.Node.Protocol(); {
	case len(s.nodes) == directory.MaxNodes:
		return s.refuse(fault.New(fault.Limited, op, "the directory lists %d nodes already", len(s.nodes)))
	case len(s.signers.charters) > 0 && protocol < directory.CharterProtocol:
		return s.refuse(fault.New(fault.Denied, op, "its release cannot follow the cluster's admin keys: upgrade swarmd"))
	case s.hasConfirmations() && protocol < directory.PlacementProtocol:
		return s.refuse(fault.New(fault.Denied, op, "its release cannot read the cluster's directory: upgrade swarmd"))
	case protocol < s.Roster().Protocol():
		return s.refuse(fault.New(fault.Denied, op, "its release cannot read the cluster's list of users: upgrade swarmd"))
	}
	founds := s.Open()
	var labels directory.Labels
	if founds {
		labels = s.founderLabels(&d.Node, c.Certificate)
	} else {
		ticket, err := s.admit(op, c, max(s.clock, c.Now))
		if err != nil {
			return s.refuse(err)
		}
		labels = ticket.Labels
	}
	at, _ := s.find(d.Node.ID)
	s.nodes = slices.Insert(s.nodes, at, member{node: d.Node, serial: d.Serial, proof: c.Proof})
	if labels != (directory.Labels{}) && s.allHave(directory.PlacementProtocol) {
		s.setLabels(Confirmation{d.Node.ID, labels}, true)
	}
	s.reconsiderMoves()
	if founds && len(s.nodes) >= int(s.expect) {
		s.makeSwarms()
	}
	return s.reconcile(c.Now, true)
}

// makeSwarms places the initial swarms on the storage nodes and divides the slots into equal ranges.
func (s *State) makeSwarms() {
	n := int(s.wantSwarms)
	for i := range n {
		id := ident.SwarmID(i + 1)
		s.swarms = append(s.swarms, directory.Swarm{ID: id, Config: 1})
		s.slots = append(s.slots, directory.SlotRange{
			First: ident.Slot(i * ident.SlotCount / n), Last: ident.Slot((i+1)*ident.SlotCount/n - 1),
			Swarm: id, Config: 1,
		})
	}
	s.lastSwarm = ident.SwarmID(n)
	if !s.allHave(directory.PlacementProtocol) || !s.populateAll() {
		for i, replicas := range place(n, int(s.replication), s.listing().Nodes) {
			s.swarms[i].Replicas = replicas
		}
	}
	for s.move() { // apply now the moves that would start immediately
		for i := range s.swarms {
			if w := &s.swarms[i]; moving(w) {
				promoteJoining(w)
				w.Leaving, w.Config = ident.NodeID{}, 1
			}
		}
	}
}

// populateAll gives the initial swarms their replicas, and reports whether the nodes can host so many.
func (s *State) populateAll() bool {
	p := newPlacer(s.layout())
	for i := range s.swarms {
		if !p.populate(&s.swarms[i]) {
			return false
		}
	}
	return true
}

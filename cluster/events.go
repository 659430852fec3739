package cluster

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
)

// The log has one line for each event that a host would ask about. The lines come from comparing states, so that no
// part of the node has to report, or to wait for the log.

// eventPoll is how often the node compares the states that announce no change.
const eventPoll = 2 * time.Second

// nameOf returns a node's name as status shows it.
func (n *Node) nameOf(id ident.NodeID) string {
	var s Status
	if d, _ := n.view.Current(); d != nil {
		for i := range d.Nodes {
			e := NodeStatus{ID: d.Nodes[i].ID, State: d.Nodes[i].State, Name: n.peerCache.Name(d.Nodes[i].ID)}
			if e.ID == n.id {
				e.Name = n.cfg.Name
			}
			s.Nodes = append(s.Nodes, e)
		}
	}
	s.nameNodes()
	return s.node(id).DisplayName
}

func (n *Node) namesOf(ids []ident.NodeID) string {
	var names []string
	for _, id := range ids {
		names = append(names, n.nameOf(id))
	}
	return strings.Join(names, ",")
}

// logDirectory logs the changes of the directory until ctx ends.
func (n *Node) logDirectory(ctx context.Context) error {
	last, lastSigned := n.view.Current()
	for {
		changed := n.view.Changes()
		d, signed := n.view.Current()
		if last != nil && signed != lastSigned {
			n.logNodes(ctx, last, d)
			n.logReplicaMoves(last, d)
			n.logSlotMoves(last, d)
			n.logAuthority(lastSigned, signed)
		}
		last, lastSigned = d, signed
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// stateEvents has the message for a node that enters a state.
var stateEvents = map[directory.State]string{
	directory.Alive:    "node takes replicas again",
	directory.Draining: "node is being drained",
	directory.Dead:     "node is declared dead",
	directory.Removed:  "node has left the cluster",
}

func (n *Node) logNodes(ctx context.Context, last, d *directory.Directory) {
	for i := range d.Nodes {
		e := &d.Nodes[i]
		if was, listed := last.Node(e.ID); !listed {
			n.peers.Meet(ctx, e.ID, firstContact) // it is admitted before it runs
			n.cfg.Logger.Info("node has joined", "peer", n.nameOf(e.ID), "addr", e.PeerAddr)
		} else if was.State != e.State {
			n.cfg.Logger.Info(stateEvents[e.State], "peer", n.nameOf(e.ID))
		}
	}
}

func (n *Node) logReplicaMoves(last, d *directory.Directory) {
	log := n.cfg.Logger
	for i := range d.Swarms {
		w := &d.Swarms[i]
		was, listed := last.Swarm(w.ID)
		if !listed {
			log.Info("swarm is created", "swarm", w.ID, "replicas", n.namesOf(w.Replicas))
			continue
		}
		if !was.Joining.IsZero() && !w.HasMember(was.Joining) {
			log.Info("replica move is cancelled", "swarm", w.ID, "to", n.nameOf(was.Joining))
		}
		if !slices.Equal(was.Replicas, w.Replicas) {
			log.Info("replica move has ended", "swarm", w.ID, "replicas", n.namesOf(w.Replicas))
		}
		if !w.Joining.IsZero() && w.Joining != was.Joining {
			attrs := []any{"swarm", w.ID, "to", n.nameOf(w.Joining)}
			if !w.Leaving.IsZero() {
				attrs = append(attrs, "from", n.nameOf(w.Leaving))
			}
			log.Info("replica move has started", attrs...)
		}
	}
}

// logSlotMoves logs a transfer between two swarms once, however many steps it takes.
func (n *Node) logSlotMoves(last, d *directory.Directory) {
	was, now := last.Moving, d.Moving
	if was != nil && now != nil && was.From == now.From && was.To == now.To {
		return
	}
	if was != nil {
		event := "slot move is cancelled"
		if owner, ok := d.SwarmOfSlot(was.First); ok && owner.ID == was.To {
			event = "slot move has ended"
		}
		n.cfg.Logger.Info(event, "from_swarm", was.From, "to_swarm", was.To)
	}
	if now != nil {
		n.cfg.Logger.Info("slot move has started", "from_swarm", now.From, "to_swarm", now.To,
			"slots", int(now.Last-now.First)+1+int(now.Behind))
	}
}

// replicaState is what the log last said of one of this node's replicas.
type replicaState struct {
	leader    ident.NodeID
	repairing time.Time // since when; zero: it is not
}

// logReplicas logs the leaders and the repairs of this node's replicas until ctx ends.
func (n *Node) logReplicas(ctx context.Context) error {
	tick := time.NewTicker(eventPoll)
	defer tick.Stop()
	states := make(map[ident.SwarmID]replicaState)
	for {
		changed := n.changed.Watch()
		if d, _ := n.view.Current(); d != nil {
			states[ident.DirectoryGroup] = n.logReplica(ctx, ident.DirectoryGroup, states[ident.DirectoryGroup])
			for i := range d.Swarms {
				if w := &d.Swarms[i]; w.HasMember(n.id) {
					states[w.ID] = n.logReplica(ctx, w.ID, states[w.ID])
				} else {
					delete(states, w.ID)
				}
			}
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// observe returns the state of this node's replica of a group. leader is zero if none is known.
func (n *Node) observe(id ident.SwarmID) (leader ident.NodeID, open, repairing bool) {
	if id == ident.DirectoryGroup {
		g := n.dir.Replica()
		if g != nil {
			leader, _ = g.Raft().Leader()
		}
		return leader, g != nil, n.sup.IsDegraded(supervisor.DirectoryGroup(n.view.SignerSet().Group))
	}
	r := n.swarms.Replica(id)
	if r == nil || r.Closing() {
		return leader, false, n.sup.IsDegraded(id)
	}
	leader, _ = r.Raft().Leader()
	return leader, true, n.sup.IsDegraded(id) || r.Store().Healing() != ""
}

func (n *Node) logReplica(ctx context.Context, id ident.SwarmID, s replicaState) replicaState {
	var title any = id
	if id == ident.DirectoryGroup {
		title = "directory"
	}
	leader, open, repairing := n.observe(id)
	if !leader.IsZero() && leader != s.leader {
		s.leader = leader
		n.peers.Meet(ctx, leader, eventPoll)
		n.cfg.Logger.Info("leader has changed", "swarm", title, "leader", n.nameOf(leader))
	}
	switch {
	case repairing && s.repairing.IsZero():
		s.repairing = time.Now()
		n.cfg.Logger.Warn("repair has started", "swarm", title, "on", n.nameOf(n.id))
	case !repairing && open && !s.repairing.IsZero():
		n.cfg.Logger.Info("repair has ended", "swarm", title, "on", n.nameOf(n.id), "after", since(s.repairing))
		s.repairing = time.Time{}
	}
	return s
}

func since(t time.Time) string { return time.Since(t).Round(time.Second).String() }

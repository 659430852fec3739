package directory

import (
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Check validates n as a directory entry. Errors: Invalid.
func (n *Node) Check() error {
	bad := func(format string, args ...any) error {
		return fault.New(fault.Invalid, "check node "+n.ID.Short(), format, args...)
	}
	switch {
	case n.ID != ident.NodeIDOf(n.Key[:]):
		return bad("ID is not the hash of its key")
	case n.Roles == 0 || n.Roles > RoleDirectory|RoleStorage|RoleRelay:
		return bad("roles %#x are unknown", uint8(n.Roles))
	case n.State < Alive || n.State > Removed:
		return bad("state %d is unknown", n.State)
	case n.Incarnation > MaxIncarnation:
		return bad("incarnation %d, want at most %d", n.Incarnation, MaxIncarnation)
	case len(n.Rebuilt) > MaxRebuilt:
		return bad("%d rebuilt replicas, want at most %d", len(n.Rebuilt), MaxRebuilt)
	case n.PeerAddr == "" || len(n.PeerAddr) > MaxAddr:
		return bad("peer address of %d bytes, want 1 to %d", len(n.PeerAddr), MaxAddr)
	case len(n.ClientAddrs) > MaxClientAddrs:
		return bad("%d client addresses, want at most %d", len(n.ClientAddrs), MaxClientAddrs)
	case len(n.Zone) > MaxLabel || len(n.Operator) > MaxLabel:
		return bad("zone or operator is longer than %d bytes", MaxLabel)
	case len(n.OnionKeys) > MaxOnionKeys:
		return bad("%d onion keys, want at most %d", len(n.OnionKeys), MaxOnionKeys)
	}
	for _, a := range n.ClientAddrs {
		if a == "" || len(a) > MaxAddr {
			return bad("client address of %d bytes, want 1 to %d", len(a), MaxAddr)
		}
	}
	for i := 1; i < len(n.OnionKeys); i++ {
		if n.OnionKeys[i-1].Period >= n.OnionKeys[i].Period {
			return bad("onion key periods do not increase")
		}
	}
	for i, r := range n.Rebuilt {
		if r.Times == 0 || i > 0 && n.Rebuilt[i-1].Group >= r.Group {
			return bad("rebuilt replicas are out of order")
		}
	}
	return nil
}

// check validates the rules that the encoding does not enforce: ordering, references and slot coverage.
func (d *Directory) check() error {
	bad := func(format string, args ...any) error {
		return fault.New(fault.Invalid, "check directory", format, args...)
	}
	if len(d.Nodes) > MaxNodes || len(d.Swarms) > MaxSwarms || len(d.Slots) > ident.SlotCount {
		return bad("%d nodes, %d swarms, %d slot ranges: too many", len(d.Nodes), len(d.Swarms), len(d.Slots))
	}
	if d.IssuedAt < 0 || d.ValidUntil < d.IssuedAt {
		return bad("is valid until %d, issued at %d", d.ValidUntil, d.IssuedAt)
	}
	for i := range d.Nodes {
		if err := d.Nodes[i].Check(); err != nil {
			return err
		}
		if i > 0 && string(d.Nodes[i-1].ID[:]) >= string(d.Nodes[i].ID[:]) {
			return bad("nodes are not in order of their IDs")
		}
	}
	for i := range d.Swarms {
		w := &d.Swarms[i]
		if w.ID == ident.DirectoryGroup || i > 0 && d.Swarms[i-1].ID >= w.ID {
			return bad("swarms are not in order of their numbers, from 1")
		}
		if len(w.Replicas) == 0 || len(w.Replicas) > MaxReplicas {
			return bad("swarm %s has %d replicas, want 1 to %d", w.ID, len(w.Replicas), MaxReplicas)
		}
		for j, id := range w.Replicas {
			if j > 0 && string(w.Replicas[j-1][:]) >= string(id[:]) {
				return bad("swarm %s: replicas are not in order", w.ID)
			}
			if _, ok := d.Node(id); !ok {
				return bad("swarm %s: replica %s is not a node", w.ID, id.Short())
			}
		}
		if !d.validReplicaMove(w) {
			return bad("swarm %s: the move of a replica is malformed", w.ID)
		}
	}
	next := 0
	for _, r := range d.Slots {
		if int(r.First) != next || r.Last < r.First || r.Last >= ident.SlotCount {
			return bad("slots %d to %d follow slot %d", r.First, r.Last, next-1)
		}
		if _, ok := d.Swarm(r.Swarm); !ok {
			return bad("slots %d to %d belong to swarm %s, which is not listed", r.First, r.Last, r.Swarm)
		}
		next = int(r.Last) + 1
	}
	if next != 0 && next != ident.SlotCount {
		return bad("slots end at %d, want %d", next-1, ident.SlotCount-1)
	}
	if n := len(d.Swarms); n > 0 && d.LastSwarm != 0 && d.LastSwarm <= d.Swarms[n-1].ID {
		return bad("swarm %s was made last, and there is swarm %s", d.LastSwarm, d.Swarms[n-1].ID)
	}
	if m := d.Moving; m != nil && !d.validSlotMove(m) {
		return bad("the move of slots %d to %d is malformed", m.First, m.Last)
	}
	return nil
}

// validSlotMove reports whether a move takes slots from their owner to another swarm.
func (d *Directory) validSlotMove(m *SlotMove) bool {
	if _, ok := d.Swarm(m.To); !ok || m.From == m.To || m.ID == 0 || m.Number < m.ID ||
		m.Number > d.Version ||
		m.First > m.Last || m.Last >= ident.SlotCount {
		return false
	}
	for _, r := range d.Slots {
		if r.First <= m.Last && m.First <= r.Last && r.Swarm != m.From {
			return false
		}
	}
	return len(d.Slots) > 0
}

// validReplicaMove reports whether a swarm's joining and leaving nodes are consistent.
func (d *Directory) validReplicaMove(w *Swarm) bool {
	for _, id := range []ident.NodeID{w.Joining, w.Leaving} {
		if _, ok := d.Node(id); !ok && !id.IsZero() {
			return false
		}
	}
	joins, leaves := !w.Joining.IsZero(), !w.Leaving.IsZero()
	return !slices.Contains(w.Replicas, w.Joining) &&
		(!leaves || slices.Contains(w.Replicas, w.Leaving) == joins)
}

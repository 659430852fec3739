package circuit

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/onionrouter/onion"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

// For how long new paths do without a node.
const (
	avoidFailed  = 30 * time.Second // it did not do its part of a circuit
	avoidSilent  = 5 * time.Second  // it was on a path whose guard gave no answer
	avoidStorage = 3 * time.Second  // a replica that did not serve a request
	avoidAsked   = 30 * time.Second // a replica whose answer is to be compared with others
	avoidDoubted = 5 * time.Minute  // a replica that said something that others may not, or do not, say
	avoidMax     = 10 * time.Minute // a relay with which all circuits are lost
)

// nodeRole is a node in one of its two parts behind the guard: as a relay (RoleRelay) or as a storage node
// (RoleStorage). How it does as the one says nothing about the other.
type nodeRole struct {
	node ident.NodeID
	role directory.Role
}

func asRelay(id ident.NodeID) nodeRole   { return nodeRole{id, directory.RoleRelay} }
func asStorage(id ident.NodeID) nodeRole { return nodeRole{id, directory.RoleStorage} }

// rolesAfterGuard returns the posts of a path behind its guard.
func rolesAfterGuard(p paths.Path) []nodeRole {
	return []nodeRole{asRelay(p.Middle), asRelay(p.Exit), asStorage(p.Storage)}
}

// createFailed is the only place where a circuit that did not come to stand decides which nodes the next ones
// use; began is when its create packet was sent. With blame, for circuits that stand, it is all that moves a
// client from its guard or keeps a node off its paths:
//
//	what the client meets                             what it costs
//	------------------------------------------------  -----------------------------------------------------
//	no connection to the guard, nor to other nodes    nothing: it is the client's line (connect.go)
//	no connection to the guard, but to another node   the guard is passed over
//	no answer, or none that the guard has sealed      a strike for the guard
//	the guard did not reach the middle, or the        a strike for the guard, and
//	middle's answer is not its own, or it refuses     the middle is no relay for avoidFailed
//	the same of the middle and the exit               the exit is no relay for avoidFailed; nor is a middle
//	                                                  that says so of a second one meanwhile
//	the same of the exit and the storage node, and    the storage node is no destination for a while: never
//	all that the storage node says or leaves unsaid   more, since whoever stores could steer paths with it
//	silence or noise on a circuit that stands, from   the same, but the guard is believed of one middle at
//	the middle or the exit on                         a time; from the middle on it is a loss for the guard
//
// A guard is passed over after guardStrikes in a row with different middles, and a strike does not count if a
// circuit through the guard came to stand since the one that failed began. So one node that lies, wherever it
// is behind the guard, moves nobody from the guard: it is always the same middle. Losses are counted for each
// purpose, until a circuit of that purpose has served a request: a guard that builds every circuit and then
// spoils those of one kind is passed over as well.
//
// A relay may also keep back what comes, and have the next node blamed each time. So a relay with which
// circuits are lost before two different neighbours, and none served a request between, is avoided too, twice
// as long with each further loss. One neighbour alone cannot bring that about: no storage node for one.
func (n *Network) createFailed(p *plan, began time.Time, err error) {
	missing := 1
	var e *onion.ExtendError
	if errors.As(err, &e) {
		missing = e.Missing()
	}
	if missing == 1 {
		// That is also how a node refuses keys of a directory that is out of date, or another time than its
		// own.
		n.clock.circuitFailed()
		n.refetch()
		// Other nodes on the next path show whether it was the guard.
		n.avoid(asRelay(p.path.Middle), avoidSilent)
		n.avoid(asRelay(p.path.Exit), avoidSilent)
	}
	if missing <= 2 {
		n.strike(p.guard, p.path.Middle, began)
	}
	if missing == 3 {
		n.reportedUnreachable(p.path.Exit, p.path.Middle)
	} else {
		n.blame(p.path, missing, avoidFailed)
	}
}

// reportedUnreachable keeps an exit off new paths that a middle did not reach, by its own word. So is a
// middle that says so of a second one meanwhile: it would have all nodes avoided but itself, and be on every
// path that is left.
func (n *Network) reportedUnreachable(exit, by ident.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p, s := range n.avoided {
		if s.by == by && p.node != exit && time.Now().Before(s.until) {
			n.avoidLocked(asRelay(by), avoidFailed, ident.NodeID{})
			break
		}
	}
	n.avoidLocked(asRelay(exit), avoidFailed, by)
}

// lost keeps a hop off new paths from which nothing came any more that opens, or that the one before it says
// is gone. That one may lie, and must not choose the path with it.
func (n *Network) lost(purpose string, p paths.Path, hop int) {
	switch hop {
	case 2:
		n.guardLost(purpose, p.Guard, p.Middle)
		n.suspect(p.Middle, p.Guard)
		n.mu.Lock()
		defer n.mu.Unlock()
		for q, s := range n.avoided {
			if s.by == p.Guard && q.node != p.Middle && time.Now().Before(s.until) {
				return
			}
		}
		n.avoidLocked(asRelay(p.Middle), avoidFailed, p.Guard)
	case 3:
		n.suspect(p.Middle, p.Exit)
		n.suspect(p.Exit, p.Middle)
		n.reportedUnreachable(p.Exit, p.Middle)
	case onion.Hops:
		n.suspect(p.Exit, p.Storage)
		n.blame(p, onion.Hops, avoidFailed)
	}
}

// losses is what was lost with a relay since a circuit with it served a request.
type losses struct {
	circuits int
	beside   map[ident.NodeID]bool // the neighbours that may be to blame instead
}

// suspect counts a lost circuit against a relay. It, or the neighbour, is to blame.
func (n *Network) suspect(relay, neighbour ident.NodeID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.losses[relay]
	if l == nil {
		l = &losses{beside: map[ident.NodeID]bool{}}
		n.losses[relay] = l
	}
	l.circuits++
	l.beside[neighbour] = true
	if len(l.beside) > 1 {
		n.avoidLocked(asRelay(relay), min(avoidFailed<<min(l.circuits-2, 10), avoidMax), ident.NodeID{})
	}
}

// blame keeps hop 2, 3 or 4 of a path off new ones in the part that it had there. The guard's is in
// createFailed.
func (n *Network) blame(p paths.Path, hop int, d time.Duration) {
	if hop >= 2 && hop <= onion.Hops {
		n.avoid(rolesAfterGuard(p)[hop-2], d)
	}
}

// avoid keeps a node off new paths for a while. Guards are not chosen by it.
func (n *Network) avoid(p nodeRole, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.avoidLocked(p, d, ident.NodeID{})
}

func (n *Network) avoidLocked(p nodeRole, d time.Duration, by ident.NodeID) {
	now := time.Now()
	n.avoided[p] = avoidance{from: now, until: later(n.avoided[p].until, now.Add(d)), by: by}
}

// avoidance is how long a post is kept off new paths.
type avoidance struct {
	from  time.Time // when it was blamed last
	until time.Time
	by    ident.NodeID // the relay by whose word it is; zero: by none
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// avoidedNow returns what is kept off new paths, that first which was blamed longest ago.
func (n *Network) avoidedNow() []nodeRole {
	now := time.Now()
	maps.DeleteFunc(n.avoided, func(_ nodeRole, s avoidance) bool { return now.After(s.until) })
	return slices.SortedFunc(maps.Keys(n.avoided),
		func(a, b nodeRole) int { return n.avoided[a].from.Compare(n.avoided[b].from) })
}

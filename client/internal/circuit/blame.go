package circuit

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/onionrouter/onion"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

// How long new paths avoid a node.
const (
	avoidFailed  = 30 * time.Second // it failed its part of a circuit
	avoidSilent  = 5 * time.Second  // it was on a path whose guard did not respond
	avoidStorage = 3 * time.Second  // a replica that did not serve a request
	avoidAsked   = 30 * time.Second // a replica whose response is to be compared with others
	avoidDoubted = 5 * time.Minute  // a replica whose response others may not, or do not, confirm
	avoidLink    = 2 * time.Minute  // two nodes in a row, while no path is left without avoided ones
	avoidMax     = 10 * time.Minute // upper bound for a relay that keeps losing circuits
)

// nodeRole is a node in one of its two roles after the guard: relay (RoleRelay) or storage node
// (RoleStorage). Failures in one role do not count against the other.
type nodeRole struct {
	node ident.NodeID
	role directory.Role
}

func asRelay(id ident.NodeID) nodeRole   { return nodeRole{id, directory.RoleRelay} }
func asStorage(id ident.NodeID) nodeRole { return nodeRole{id, directory.RoleStorage} }

// rolesAfterGuard returns the hops of a path after its guard, with their roles.
func rolesAfterGuard(p paths.Path) []nodeRole {
	return []nodeRole{asRelay(p.Middle), asRelay(p.Exit), asStorage(p.Storage)}
}

// createFailed assigns blame for a circuit that could not be built; began is when its create packet was sent.
// Together with blame and lost, for established circuits, it decides when a client leaves its guard or avoids
// a node:
//
//	failure                                           consequence
//	------------------------------------------------  ----------------------------------------------------
//	no connection to the guard or to any other node   none: the client's line is down (connect.go)
//	no connection to the guard, but to another node   the guard is penalized, and avoided for avoidSilent
//	no response, or none authenticated by the guard   a strike for the guard
//	the guard did not reach the middle, or the        a strike for the guard, and
//	middle's response is forged or a refusal          the middle is avoided as a relay for avoidFailed
//	the same between middle and exit                  the exit is avoided for avoidFailed, as is a middle
//	                                                  that reports a second exit in that time
//	the same between exit and storage node, or any    it is avoided as a destination for a while, and no
//	bad or missing response from the storage node     more, since storage nodes could then steer paths
//	silence or garbage on an established circuit,     the same, but the guard can blame only one middle at
//	from the middle or the exit on                    a time; from the middle on, a loss for the guard
//
// A guard is penalized after guardStrikes in a row with different middles. A strike does not count if a
// circuit through the guard was built after the failed one began. A single dishonest node after the guard
// thus cannot move a client off its guard, because it is always the same middle. Losses are counted per
// purpose until a circuit of that purpose serves a request, so a guard that builds every circuit and then
// disrupts those of one kind is penalized too.
//
// A relay could also drop traffic and have the next node blamed each time. A relay is therefore avoided,
// twice as long with each further loss, once it has lost circuits next to two different neighbours without
// serving a request in between. A single neighbour, such as a storage node, cannot cause that.
func (n *Network) createFailed(p *plan, began time.Time, err error) {
	missing := 1
	if e, ok := errors.AsType[*onion.ExtendError](err); ok {
		missing = e.Missing()
	}
	if missing == 1 {
		// A node also stays silent if the keys are from an outdated directory or the client's time is wrong.
		n.clock.circuitFailed()
		n.refetch()
		// Use other nodes on the next path, to find out whether the guard is at fault.
		n.avoid(asRelay(p.path.Middle), avoidSilent)
		n.avoid(asRelay(p.path.Exit), avoidSilent)
	}
	if missing > 1 && missing <= onion.Hops {
		hops := p.path.Hops()
		n.noteFailedLink(link{hops[missing-2], hops[missing-1]})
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

// A link is two consecutive nodes of a path.
type link struct{ from, to ident.NodeID }

// noteFailedLink records that a node has not extended a circuit to the next, whichever is to blame.
func (n *Network) noteFailedLink(l link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.failedLinks, func(_ link, at time.Time) bool { return time.Since(at) >= avoidLink })
	if _, known := n.failedLinks[l]; !known {
		n.linksFound.Add(1)
	}
	n.failedLinks[l] = time.Now()
}

func (n *Network) linkFailedLocked(from, to ident.NodeID) bool {
	return time.Since(n.failedLinks[link{from, to}]) < avoidLink
}

// reportedUnreachable avoids an exit that a middle reports as unreachable. A middle that reports a second
// exit in that time is avoided too: otherwise it could have all other nodes avoided and be on every path.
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

// lost avoids a hop of an established circuit that sent no more valid cells, or that the previous hop reports
// as gone. The previous hop may lie, and must not be able to steer paths that way.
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

// losses counts a relay's lost circuits since one of its circuits last served a request.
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
		n.avoidLocked(asRelay(relay), retry.Backoff(l.circuits-2, avoidFailed, avoidMax), ident.NodeID{})
	}
}

// blame avoids hop 2, 3 or 4 of a path for d, in the role that it had there. createFailed handles the guard.
func (n *Network) blame(p paths.Path, hop int, d time.Duration) {
	if hop >= 2 && hop <= onion.Hops {
		n.avoid(rolesAfterGuard(p)[hop-2], d)
	}
}

// avoid keeps a node off new paths for d. It does not affect the choice of guards.
func (n *Network) avoid(p nodeRole, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.avoidLocked(p, d, ident.NodeID{})
}

func (n *Network) avoidLocked(p nodeRole, d time.Duration, by ident.NodeID) {
	now := time.Now()
	n.avoided[p] = avoidance{from: now, until: later(n.avoided[p].until, now.Add(d)), by: by}
}

// avoidance records how long a node is avoided in one role.
type avoidance struct {
	from  time.Time // when it was last blamed
	until time.Time
	by    ident.NodeID // the relay that reported it; zero: none
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// avoidedNow returns the currently avoided nodes, least recently blamed first.
func (n *Network) avoidedNow() []nodeRole {
	now := time.Now()
	maps.DeleteFunc(n.avoided, func(_ nodeRole, s avoidance) bool { return now.After(s.until) })
	return slices.SortedFunc(maps.Keys(n.avoided),
		func(a, b nodeRole) int { return n.avoided[a].from.Compare(n.avoided[b].from) })
}

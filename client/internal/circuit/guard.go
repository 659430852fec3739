package circuit

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Bounds of a failed guard's penalty, which doubles with each consecutive failure.
const (
	guardRetryMin = 10 * time.Second
	guardRetryMax = 10 * time.Minute
	guardIdle     = time.Minute // how long an unused connection to a secondary guard stays open
	// guardStrikes is how many circuits in a row, over different middles, must fail at a reachable guard
	// before it is penalized. A single other node can thus never move a client off its guard.
	guardStrikes = 2
)

// guard is a node that this client connects to. Network.mu guards its fields.
type guard struct {
	id    ident.NodeID
	addrs []string
	ctx   context.Context    // never changes; ends with drop
	drop  context.CancelFunc // ends the connection and the search for one
	used  time.Time          // when it was last picked

	conn    *rpc.Conn     // nil: none yet
	search  chan struct{} // see reconnect; nil: none in progress
	trouble error         // of the last dial that failed
	drops   int           // see guardDrops

	// known is when a circuit through it was last built, or when it was last penalized. Failures of circuits
	// that began earlier are ignored.
	known time.Time

	strikes map[ident.NodeID]bool // middles over which circuits failed, in a row

	// lost holds, per purpose, the middles of established circuits that were lost since one served a request.
	lost map[string]map[ident.NodeID]bool
}

// guardPenalty is how long a failed guard is skipped, whether or not it is connected.
type guardPenalty struct {
	until    time.Time
	failures int    // consecutive; determines the duration
	lost     string // the purpose whose circuits it built and then lost; "": it built none
}

// up reports whether the connection is alive.
func (g *guard) up() bool { return g.conn.Alive() }

// pickGuard returns the first guard in the profile's order that is neither penalized nor in skip. If all are
// penalized, it returns the one whose penalty ends first.
func (n *Network) pickGuard(v *view, own []ident.NodeID, period uint32,
	skip ...ident.NodeID) (*guard, error) {
	var order []ident.NodeID
	err := n.state.update(func(k *savedState) bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		changed := k.Sample.Update(n.rng, v.dir, n.clock.now())
		order = k.Sample.Guarded(v.dir, own, period)
		return changed
	})
	if err != nil {
		return nil, err
	}
	order = dialable(v.dir, order)
	if len(order) == 0 {
		return nil, fault.New(fault.Unavailable, "pick guard",
			"the directory lists no node that accepts clients")
	}
	for _, id := range skip {
		if i := slices.Index(order, id); i >= 0 && len(order) > 1 {
			order = slices.Delete(order, i, i+1)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	best := order[0]
	for _, id := range order {
		until := n.penalties[id].until
		if !time.Now().Before(until) {
			best = id
			break
		}
		if until.Before(n.penalties[best].until) {
			best = id
		}
	}
	return n.guardLocked(v, best)
}

// dialable removes the nodes that this program cannot connect to.
func dialable(d *directory.Directory, nodes []ident.NodeID) []ident.NodeID {
	return slices.DeleteFunc(nodes, func(id ident.NodeID) bool {
		node, _ := d.Node(id)
		return len(rpc.Dialable(node.ClientAddrs)) == 0
	})
}

// connectGuard returns the guard that pickGuard chooses with its connection. While the client's line is down it
// waits. It stops skipping lastResort, which may be zero, once the other guards have proved unreachable: the
// caller can then use it or fail, instead of waiting for a dead node.
func (n *Network) connectGuard(ctx context.Context, lastResort ident.NodeID, skip ...ident.NodeID) (*plan, error) {
	dead := map[ident.NodeID]bool{}
	for pause := time.Duration(0); ; pause = retry.Double(pause, retryMin, retryMax) {
		v, err := n.current(ctx)
		if err != nil {
			return nil, err
		}
		g, err := n.pickGuard(v, n.ownSwarm(v.dir), directory.Period(n.clock.now()), skip...)
		if err != nil {
			n.clock.doubt() // a directory without current keys may mean a wrong clock
			n.refetch()
			return nil, err
		}
		if i := slices.Index(skip, lastResort); dead[g.id] && i >= 0 && !lastResort.IsZero() {
			skip, lastResort = slices.Concat(skip[:i], skip[i+1:]), ident.NodeID{}
			continue
		}
		if conn, err := n.reach(ctx, g); err != errReplan {
			return &plan{view: v, guard: g, main: conn, conn: conn}, err
		}
		n.mu.Lock()
		dead[g.id] = time.Now().Before(n.penalties[g.id].until)
		n.mu.Unlock()
		sleep(ctx, pause) // all guards may be dead
	}
}

// ownSwarm returns the replicas of the account's mailbox.
func (n *Network) ownSwarm(d *directory.Directory) []ident.NodeID {
	if s, ok := d.SwarmOf(n.cfg.Mailbox); ok {
		return s.Replicas
	}
	return nil
}

// guardLocked returns the guard's entry, creating it if necessary.
func (n *Network) guardLocked(v *view, id ident.NodeID) (*guard, error) {
	if n.closed || n.ctx.Err() != nil {
		return nil, errClosed
	}
	node, _ := v.dir.Node(id)
	if g := n.guards[id]; g != nil {
		if slices.Equal(g.addrs, rpc.Dialable(node.ClientAddrs)) {
			g.used = time.Now()
			return g, nil
		}
		g.drop() // its addresses changed
	}
	g := &guard{id: id, addrs: rpc.Dialable(node.ClientAddrs), used: time.Now(),
		strikes: map[ident.NodeID]bool{}, lost: map[string]map[ident.NodeID]bool{}}
	g.ctx, g.drop = context.WithCancel(context.WithoutCancel(n.ctx)) // closeAll drops it
	n.guards[id] = g
	return g, nil
}

// strike records that a circuit started at began could not be built through g and middle. g is also avoided
// as a relay on other guards' paths: a node that reaches no others fails there too, and its neighbours would
// be blamed.
func (n *Network) strike(g *guard, middle ident.NodeID, began time.Time) {
	n.mu.Lock()
	if g.known.After(began) {
		n.mu.Unlock()
		return
	}
	g.strikes[middle] = true
	over := len(g.strikes) >= guardStrikes
	d := avoidSilent
	if over {
		d = n.penalizeGuard(g, "")
	}
	n.mu.Unlock()
	n.avoid(asRelay(g.id), d)
	if over {
		n.savePenalties()
	}
}

// penalizeGuard keeps new circuits off a guard and returns for how long. lost is as in guardPenalty. The
// caller holds mu.
func (n *Network) penalizeGuard(g *guard, lost string) time.Duration {
	clear(g.strikes)
	clear(g.lost)
	g.known = time.Now()
	p := n.penalties[g.id]
	d := retry.Backoff(p.failures, guardRetryMin, guardRetryMax)
	n.penalties[g.id] = guardPenalty{until: time.Now().Add(d), failures: p.failures + 1, lost: lost}
	return d
}

// guardLost records that an established circuit went silent from the middle on. The guard may be dropping or
// corrupting its cells.
func (n *Network) guardLost(purpose string, id, middle ident.NodeID) {
	n.mu.Lock()
	over := false
	if g := n.guards[id]; g != nil {
		if g.lost[purpose] == nil {
			g.lost[purpose] = map[ident.NodeID]bool{}
		}
		g.lost[purpose][middle] = true
		if over = len(g.lost[purpose]) >= guardStrikes; over {
			clear(n.losses) // the guard caused them
			n.avoidLocked(asRelay(id), n.penalizeGuard(g, purpose), ident.NodeID{})
		}
	}
	n.mu.Unlock()
	if over {
		n.savePenalties()
	}
}

// served clears the failures of a circuit's nodes after it has served a request.
func (n *Network) served(c *openCircuit) {
	n.mu.Lock()
	p, failed := n.penalties[c.path.Guard]
	if failed = failed && p.lost == c.purpose; failed {
		delete(n.penalties, c.path.Guard)
	}
	if g := n.guards[c.path.Guard]; g != nil {
		delete(g.lost, c.purpose)
		g.drops = 0
	}
	delete(n.losses, c.path.Middle)
	delete(n.losses, c.path.Exit)
	n.mu.Unlock()
	if failed {
		n.savePenalties()
	}
}

// guardWorked records that a circuit was built through g.
func (n *Network) guardWorked(g *guard) {
	n.mu.Lock()
	clear(g.strikes)
	g.known = time.Now()
	p, failed := n.penalties[g.id]
	if failed = failed && p.lost == ""; failed {
		delete(n.penalties, g.id)
	}
	n.mu.Unlock()
	if failed {
		n.savePenalties()
	}
}

// dropGuards closes the connections that no circuit uses any more: of guards other than keep, or with
// addresses that the directory has changed.
func (n *Network) dropGuards(keep ident.NodeID, d *directory.Directory) {
	n.mu.Lock()
	defer n.mu.Unlock()
	used := map[ident.NodeID]bool{keep: true}
	for _, s := range n.pool {
		if c := s.current(); c != nil {
			used[c.path.Guard] = true
		}
	}
	for id, g := range n.guards {
		node, listed := d.Node(id)
		gone := !listed || node.State == directory.Dead || node.State == directory.Removed
		idle := !used[id] && g.search == nil && time.Since(g.used) > guardIdle
		if gone || idle && time.Now().After(n.penalties[id].until) {
			g.drop()
			delete(n.guards, id)
		}
	}
}

package circuit

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/cellstream"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/onionrouter/onion"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

const (
	createTimeout = 2 * time.Second
	createMax     = 16 * time.Second // upper bound for slow links
	lifetime      = 24 * time.Hour
)

// plan describes a circuit that is to be built.
type plan struct {
	view  *view
	guard *guard
	main  *rpc.Conn // the guard's connection
	conn  *rpc.Conn // the circuit's: main, or one of its own
	path  paths.Path

	early   bool     // the circuit takes early cells
	opening *opening // for those; nil before the create packet is sent

	arrived chan struct{} // closed once the guard is known to have the create packet
	took    time.Duration // time until the response to the create packet
	queued  atomic.Int64  // the part of took that it spent waiting for the line, a time.Duration
}

// follow builds the circuit that p describes.
func (n *Network) follow(ctx context.Context, k key, p *plan) (*openCircuit, error) {
	var hops [onion.Hops]onion.HopKey
	var err error
	now := n.clock.now()
	for i, id := range p.path.Hops() {
		if hops[i], err = p.view.hopKey(id, directory.Period(now)); err != nil {
			return nil, err
		}
	}
	pending, packet, err := n.createPacket(onion.Params{
		Class: k.class(), Bucket: onion.BucketOf(now), Lifetime: uint32(lifetime.Seconds()), Hops: hops,
		Early: p.early,
	})
	if err != nil {
		return nil, err
	}
	c, err := n.create(ctx, k, p, pending, packet)
	if errors.Is(err, fault.ErrBusy) {
		return nil, fault.Wrap(fault.Unavailable, "build circuit", err)
	}
	if err != nil {
		if ctx.Err() == nil {
			n.noteUnbuilt()
		}
		return nil, fault.Wrap(fault.Unavailable, "build circuit", err)
	}
	n.unbuilt.Store(0)
	return c, nil
}

// createPacket is onion.Build. With Config.Yield, its callers take turns: mail to a crowd begins dozens of circuits at once,
// and if all of them yielded together, a browser's next event would still wait for them all.
func (n *Network) createPacket(p onion.Params) (*onion.Pending, []byte, error) {
	if n.cfg.Yield != nil {
		n.packing.Lock()
		defer n.packing.Unlock()
		n.cfg.Yield()
	}
	return onion.Build(rand.Reader, p)
}

// plan waits for a directory and a guard, and chooses a path. It avoids guard and skip if there are
// alternatives.
func (n *Network) plan(ctx context.Context, k key, guard ident.NodeID, skip ...nodeRole) (*plan, error) {
	p, err := n.connectGuard(ctx, k.storage, append([]ident.NodeID{guard, k.storage}, n.refusers()...)...)
	if err != nil {
		return nil, err
	}
	d := p.view.dir
	swarm, ok := k.swarmIn(d)
	if !ok {
		n.refetch()
		return nil, fault.New(fault.Unavailable, "choose path", "the cluster has no swarms yet")
	}
	period := directory.Period(n.clock.now())
	middles := n.state.middles()
	n.mu.Lock()
	defer n.mu.Unlock()
	q := paths.Query{Directory: d, Period: period, Guard: p.guard.id, Swarm: swarm.Replicas, Own: n.ownSwarm(d),
		Middles: middles, Storage: k.storage}
	if k.purpose == PurposeCall {
		q.Swarm = []ident.NodeID{k.storage}
	}
	resumed := false
	if s := n.pool[k]; s != nil && len(skip) == 0 {
		p.path, resumed = s.deferral.resume(q)
	}
	if !resumed {
		p.path, err = n.choose(q, skip)
	}
	if err != nil {
		n.refetch()
		return nil, err
	}
	if s := n.pool[k]; s != nil {
		s.heading = p.path.Storage
		n.planned.Fire()
	}
	p.arrived = make(chan struct{})
	return p, nil
}

// choose chooses a path that avoids skip and the nodes that failed recently. If there is none, it readmits
// them, least recently failed first: in a small cluster a node may have been blamed for a dead neighbour,
// while the dead one keeps failing.
//
// If many nodes are dead, the others are blamed for them as often. Readmitted nodes are therefore not combined in ways
// that have failed, unless nothing else is left.
func (n *Network) choose(q paths.Query, skip []nodeRole) (path paths.Path, err error) {
	all := append(n.avoidedNow(), skip...)
	for _, failed := range []func(from, to ident.NodeID) bool{n.linkFailedLocked, nil} {
		for readmitted := range len(all) + 1 {
			q.Avoid = func(id ident.NodeID, as directory.Role) bool {
				return slices.Contains(all[readmitted:], nodeRole{id, as})
			}
			if readmitted > 0 {
				q.AvoidLink = failed
			}
			if path, err = paths.Choose(n.rng, q); err == nil {
				return path, nil
			}
		}
	}
	return path, err
}

// create sends the packet and waits for the answer.
func (n *Network) create(ctx context.Context, k key, p *plan, pending *onion.Pending,
	packet []byte) (*openCircuit, error) {
	began := time.Now()
	life, cancel := context.WithCancel(n.ctx) // of the circuit, not of the caller
	patience := n.patience()
	stop := context.AfterFunc(ctx, cancel)
	if k.purpose == PurposeFile && n.line.slow() {
		n.connectApart(life, p)
	}
	waiting, answered := context.WithCancel(life)
	defer answered()
	stream, err := cellstream.Open(n.withPass(life, p), p.conn)
	sent := time.Now()
	var created cellstream.Frame
	if err == nil {
		f := cellstream.Get(onion.CreateSize)
		copy(*f, packet)
		err = stream.Send(f)
	}
	endOpening := func() {}
	if err == nil && p.early {
		endOpening = n.beginOpening(k, p, stream, pending.Early())
	}
	measureLine := sync.OnceFunc(func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		p.queued.Store(int64(n.line.noteCreate(time.Since(sent), n.making)))
	})
	n.spawn(func() { // time that the packet spends on the client's line counts against no node
		if n.responds(waiting, p.guard, p.conn) {
			measureLine()
			close(p.arrived)
			if n.timesOut(waiting, p, patience) {
				cancel()
			}
		}
	})
	if stream != nil { // even after a failed Send: Recv gives the more specific error
		created, err = stream.Recv()
	}
	answered()
	endOpening()
	if timely := life.Err() == nil; !stop() || !timely || err != nil {
		defer cancel() // last, since it closes a dedicated connection
		cellstream.Put(created)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if r := refusalOf(p, err); r != nil {
			return nil, r
		}
		if deferred := n.deferred(k, p, err); deferred != nil {
			return nil, deferred
		}
		if err == nil || !timely {
			err = errors.New("no answer in time")
			n.slowCreate(patience)
		}
		if p.conn.Alive() || !timely && p.main.Alive() {
			n.createFailed(p, began, err)
		}
		if !retryable(err) { // callers must not mistake a guard's error for the mailbox's
			err = errors.New(err.Error())
		}
		return nil, err
	}
	circ, answers, err := pending.Finish(*created)
	cellstream.Put(created)
	n.checkDigests(p.view, answers)
	if err != nil {
		cancel()
		n.createFailed(p, began, err)
		return nil, err
	}
	n.clock.fromHops(answers)
	n.recordClocks(p.path, answers)
	n.guardWorked(p.guard)
	measureLine() // if the ping is still queued, the line needs at least this long
	p.took = time.Since(sent)
	n.setPatience(slowness * p.took)
	n.built.Store(int64(max(p.took, 1)))
	return n.newOpenCircuit(life, cancel, k, p, stream, circ)
}

// timesOut reports whether the time for the answer to p's create packet passes before ctx ends, while the guard responds.
func (n *Network) timesOut(ctx context.Context, p *plan, patience time.Duration) bool {
	began := time.Now()
	patience += n.line.delay()
	atNodes := n.nodeDelay()
	for wait := patience; sleep(ctx, wait) && n.responds(ctx, p.guard, p.conn); wait = askEvery {
		atNodes = max(atNodes, n.nodeDelay()) // relays keep waiting when the load has passed
		if time.Since(began) >= patience+atNodes {
			return true
		}
	}
	return false
}

// slowness is the multiple of an earlier response time after which a response times out.
const slowness = 3

// patience returns how long the answer to a create packet may take.
func (n *Network) patience() time.Duration {
	return max(createTimeout, time.Duration(n.createLimit.Load()))
}

func (n *Network) setPatience(d time.Duration) { n.createLimit.Store(int64(min(d, createMax))) }

// slowCreate doubles the create timeout after it has expired, since the link rather than the nodes may be
// slow. Concurrent timeouts count once.
func (n *Network) slowCreate(limit time.Duration) {
	if n.patience() == limit {
		n.setPatience(2 * limit)
	}
}

// checkDigests refetches the directory if a hop uses a different one.
func (n *Network) checkDigests(v *view, answers []onion.Answer) {
	for _, a := range answers {
		if a.Digest != v.digest && a.Digest != [32]byte{} {
			n.refetch()
			return
		}
	}
}

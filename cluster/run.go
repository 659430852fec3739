package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/gossip"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/rpc"
)

// ErrDisk is in the chain of the error for a disk that failed under the node.
var ErrDisk = errors.New("the disk failed")

// errCrash ends a run that Crash was called on.
var errCrash = errors.New("crashed")

// Run joins the cluster and takes part in it until ctx ends; then it hands over what it leads, leaves gossip,
// closes its stores and returns nil. It uses peer for Raft; the caller serves peer beside Run and closes it
// after Run has returned.
//
// Errors: Invalid (the nodes disagree about bootstrap_expect), Corrupt or Internal (a disk failed: the
// process should exit), Unavailable (an address cannot be bound), ErrClone.
func (n *Node) Run(ctx context.Context, peer *rpc.PeerListener) error {
	if n.started.Swap(true) {
		return fault.New(fault.Internal, "run node", "it ran already")
	}
	defer close(n.ended)
	if err := os.MkdirAll(n.cfg.Dir, 0o700); err != nil {
		return fault.Wrap(fault.Internal, "run node", err)
	}
	n.disk.Measure() // a new node has no reserve yet
	// Before gossip, which would announce this process's address as the node's.
	if err := n.checkCloneAtStart(ctx); err != nil {
		n.peers.Close()
		return err
	}
	// The base outlives ctx: handing over needs the network.
	base, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abort(nil)
	var background sync.WaitGroup // what ends with base
	defer background.Wait()
	defer n.swarms.Wait()
	defer abort(nil)
	defer n.peers.Close()

	gossiper, err := gossip.New(gossip.Config{
		Node: n.id, Bind: n.cfg.GossipBind, Advertise: n.cfg.GossipAdvertise, Secret: n.cfg.Secret,
		Meta: n.meta(),
		Join: n.cfg.Join, Switch: n.cfg.Faults, Logger: n.cfg.Logger,
	})
	if err != nil {
		return err
	}
	mux := consensus.NewMux(consensus.MuxConfig{Self: n.id, Listener: peer.Raft(), Dial: n.peers.DialRaft,
		Admit: n.admitRaft, Logger: n.cfg.Logger})
	n.swarms.Start(base, mux)
	background.Go(func() {
		if err := mux.Run(base); err != nil {
			abort(err)
		}
	})
	background.Go(func() {
		if err := gossiper.Run(base); err != nil {
			abort(err)
		}
	})
	loops, stop := context.WithCancel(base)
	defer stop()
	n.mu.Lock()
	n.running, n.abort, n.listener = loops, abort, peer
	n.mu.Unlock()
	n.changed.Fire() // a node without replicas has no other
	done := make(chan error, 1)
	go func() { done <- n.loops(loops, gossiper, mux) }()

	var runErr error
	select {
	case <-ctx.Done():
	case <-n.crash:
		abort(errCrash)
	case <-base.Done():
	case runErr = <-done:
		done <- nil
	}
	if cause := context.Cause(base); runErr == nil && cause != nil && !errors.Is(cause, errCrash) {
		runErr = cause
	}
	hard := base.Err() != nil || runErr != nil
	if hard {
		gossiper.Crash()
	}
	n.stopServing(stop)
	n.closeGroups(hard)
	if err := <-done; runErr == nil {
		runErr = err
	}
	return runErr
}

// stopServing refuses new work and ends the loops.
func (n *Node) stopServing(stop context.CancelFunc) {
	n.setHealth(false)
	n.mu.Lock()
	n.running = nil
	n.mu.Unlock()
	stop()
	n.changed.Fire()
}

// closeGroups closes every replica: gracefully with leadership handed over, or as a kill would.
func (n *Node) closeGroups(hard bool) {
	var wg sync.WaitGroup
	wg.Go(func() { n.swarms.Close(hard) })
	wg.Go(func() { n.dir.Close(hard) })
	wg.Wait()
}

// loops runs everything that follows the cluster, until ctx ends or one part fails for good.
func (n *Node) loops(ctx context.Context, gossiper *gossip.Gossip, mux *consensus.Mux) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.watchGossip(ctx, gossiper) })
	g.Go(func() error {
		if err := n.sup.DetectDataLoss(ctx); err != nil {
			return err
		}
		if err := n.checkMovedClone(ctx); err != nil { // an empty node has only now fetched the directory
			return err
		}
		g.Go(func() error { return n.watchClone(ctx) })
		g.Go(func() error { return n.dir.Register(ctx) })
		g.Go(func() error { return n.swarms.Host(ctx, n.updateConnections) })
		return n.dir.Host(ctx, mux)
	})
	g.Go(func() error { return n.clock.Run(ctx) })
	g.Go(func() error { return n.watchHealth(ctx) })
	g.Go(func() error { return n.watchDisk(ctx) })
	g.Go(func() error { return n.measureDisk(ctx) })
	g.Go(func() error { return n.sup.Scrub(ctx, n.parts) })
	g.Go(func() error { return n.peerCache.Run(ctx) })
	g.Go(func() error { return n.sup.RunSalvage(ctx, n.swarms.SalvageMail) })
	g.Go(func() error { return n.finishUpgrade(ctx) })
	// Two, so that a signer that is cut off from the others does not hold this node back.
	g.Go(func() error { n.peers.Follow(ctx, false); return nil })
	g.Go(func() error { n.peers.Follow(ctx, true); return nil })
	return g.Wait()
}

// Crash makes a running Run return at once, without handing over, flushing or leaving: what kill -9 does, for
// tests and demonstrations. It returns when Run has. The Node cannot be used again; a new one on the same Dir
// goes on where this one was.
func (n *Node) Crash() {
	n.crashed.Do(func() {
		n.mu.Lock()
		listener := n.listener
		n.mu.Unlock()
		if listener != nil {
			listener.Close() // silent at once
		}
		close(n.crash)
	})
	if n.started.Load() {
		<-n.ended
	}
}

// fail ends Run after a disk failed under a group: what was not written must not be acknowledged.
func (n *Node) fail(err error) {
	err = fmt.Errorf("%w: %w", ErrDisk, err)
	n.mu.Lock()
	abort := n.abort
	n.mu.Unlock()
	if abort != nil {
		abort(err)
	}
	// The caller is a part of the node: it must not wait for what the owner does to the node.
	go n.cfg.OnFatal(err)
}

// callContext returns a context for a call that others make on this node: it ends with the call and with Run.
func (n *Node) callContext(ctx context.Context) (context.Context, context.CancelFunc, error) {
	n.mu.Lock()
	running := n.running
	n.mu.Unlock()
	if running == nil {
		return nil, nil, fault.New(fault.Unavailable, "call node "+n.id.Short(), "it is not running")
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(running, cancel)
	return ctx, func() { stop(); cancel() }, nil
}

// meta is what this node announces in gossip.
func (n *Node) meta() []byte {
	e := n.dir.Entry(nil)
	m := meta{
		key: e.Key, proof: dirservice.Proof(n.cfg.Secret, n.cfg.ClusterFile.ID,
			e.Key), roles: e.Roles, incarnation: e.Incarnation,
		expect: uint16(n.cfg.BootstrapExpect), peerAddr: e.PeerAddr,
	}
	return m.encode()
}

// watchGossip keeps the neighbours as gossip tells them.
func (n *Node) watchGossip(ctx context.Context, gossiper *gossip.Gossip) error {
	for {
		changed := gossiper.Changes()
		diverged, expects := n.neighbours.update(gossiper.Members(), n.cfg.Secret, n.cfg.ClusterFile.ID,
			n.cfg.BootstrapExpect)
		if expects != 0 && n.view.Version() == 0 {
			return dirservice.ErrBootstrapMismatch(diverged, expects, n.id, n.cfg.BootstrapExpect)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// updateConnections brings the node's connections in line with a directory. It fails if the node was removed.
func (n *Node) updateConnections(d *directory.Directory) error {
	n.mu.Lock()
	listener := n.listener
	n.mu.Unlock()
	listener.Recheck()
	n.peers.Retain(func(id ident.NodeID) bool {
		e, listed := d.Node(id)
		return n.Trust(id) != rpc.Stranger && !(listed && e.State == directory.Removed)
	})
	n.peers.Warm(d)
	if e, ok := d.Node(n.id); ok && e.State == directory.Removed {
		return fault.New(fault.Unauthenticated, "run node", "it was removed from the cluster: this machine "+
			"can join again with a new directory, a new key and a token")
	}
	return nil
}

// watchHealth keeps the health services in step with Ready.
func (n *Node) watchHealth(ctx context.Context) error {
	for {
		changed := n.changed.Watch()
		viewed := n.view.Changes()
		n.setHealth(n.Ready() == nil)
		select {
		case <-changed:
		case <-viewed:
		case <-ctx.Done():
			return nil
		}
	}
}

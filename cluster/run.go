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
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// ErrDisk is in the chain of the error that Run returns after a disk failure.
var ErrDisk = errors.New("the disk failed")

// ErrRemoved is in the chain of the error of a node that the operator has removed.
var ErrRemoved = errors.New("it was removed from the cluster")

// errCrash ends Run after a call of Crash.
var errCrash = errors.New("crashed")

// Run joins the cluster and takes part in it until ctx ends. It then transfers its leaderships, leaves
// gossip, closes its stores and returns nil. Raft uses peer: the caller must serve peer while Run runs and
// close it afterwards.
//
// Errors: Invalid (the nodes disagree about bootstrap_expect), Corrupt or Internal (a disk failed: the
// process should exit), Unavailable (an address cannot be bound), ErrClone, ErrOutgrown, ErrRestart,
// Unauthenticated (the cluster rejects the node; with ErrRemoved if it was a member).
func (n *Node) Run(ctx context.Context, peer *rpc.PeerListener) error {
	if n.started.Swap(true) {
		return fault.New(fault.Internal, "run node", "it has already run")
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
	// base outlives ctx because transferring leadership needs the network.
	base, abort := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abort(nil)
	var background sync.WaitGroup // goroutines that end with base
	defer background.Wait()
	defer n.swarms.Wait()
	defer abort(nil)
	defer n.peers.Close()

	gossiper, err := gossip.New(gossip.Config{
		Node: n.id, Bind: n.cfg.GossipBind, Advertise: n.cfg.GossipAdvertise, Secret: n.cfg.Secret,
		Meta: n.meta(), HostOf: hostInMeta,
		Join: n.cfg.Join, Expected: n.gossipAddrs, Switch: n.cfg.Faults, Logger: n.cfg.Logger,
	})
	if err != nil {
		return err
	}
	mux := consensus.NewMux(consensus.MuxConfig{Self: n.id, Listener: peer.Raft(), Dial: n.peers.DialRaft,
		Admit: n.admitRaft, MayDial: n.checkRaftPeer, Logger: n.cfg.Logger})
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
	n.changed.Fire() // a node without replicas makes no other writes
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
	if d, _ := n.view.Current(); errors.Is(runErr, fault.Unauthenticated) && isRemoved(d, n.id) {
		return fault.Wrap(fault.Unauthenticated, "run node", ErrRemoved) // whichever loop noticed it first
	}
	if outgrown, ok := errors.AsType[*outgrownError](runErr); ok {
		return n.abandonHistory(outgrown.signed)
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

// closeGroups closes every replica, either gracefully or as a kill would.
func (n *Node) closeGroups(hard bool) {
	var wg sync.WaitGroup
	wg.Go(func() { n.swarms.Close(hard) })
	wg.Go(func() { n.dir.Close(hard) })
	wg.Wait()
}

// loops runs the node's background loops until ctx ends or one of them fails permanently.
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
		g.Go(func() error { return n.watchOutgrown(ctx) })
		g.Go(func() error { return n.dir.Register(ctx) })
		g.Go(func() error { return n.swarms.Host(ctx, n.updateConnections) })
		return n.dir.Host(ctx, mux)
	})
	g.Go(func() error { return n.clock.Run(ctx) })
	g.Go(func() error { return n.dir.KeepRoster(ctx) })
	g.Go(func() error { return n.watchHealth(ctx) })
	g.Go(func() error { return n.watchDisk(ctx) })
	g.Go(func() error { return n.measureDisk(ctx) })
	g.Go(func() error { return n.refreshPorts(ctx) })
	g.Go(func() error { return n.sup.Scrub(ctx, n.parts) })
	g.Go(func() error { return n.peerCache.Run(ctx) })
	g.Go(func() error { return n.sup.RunSalvage(ctx, n.swarms.SalvageMail) })
	g.Go(func() error { return n.finishUpgrade(ctx) })
	g.Go(func() error { return n.logDirectory(ctx) })
	g.Go(func() error { return n.logReplicas(ctx) })
	g.Go(func() error { return n.logPeers(ctx) })
	// Follow two nodes, so that one partitioned signer does not hold this node back.
	g.Go(func() error { n.peers.Follow(ctx, false); return nil })
	g.Go(func() error { n.peers.Follow(ctx, true); return nil })
	return g.Wait()
}

// Crash simulates kill -9, for tests and demonstrations: Run returns without transferring leadership,
// flushing or leaving gossip. Crash waits for that. The Node cannot be reused; create a new one on the same
// Dir.
func (n *Node) Crash() {
	n.crashed.Do(func() {
		n.mu.Lock()
		listener := n.listener
		n.mu.Unlock()
		if listener != nil {
			listener.Close() // stop sending at once
		}
		close(n.crash)
	})
	if n.started.Load() {
		<-n.ended
	}
}

// fail ends Run after a disk failure, so that no unwritten entry is acknowledged.
func (n *Node) fail(err error) {
	err = fmt.Errorf("%w: %w", ErrDisk, err)
	n.mu.Lock()
	abort := n.abort
	n.mu.Unlock()
	if abort != nil {
		abort(err)
	}
	// The caller is part of the node, so it must not wait for a callback that stops the node.
	go n.cfg.OnFatal(err)
}

// callContext returns a context for an incoming call that also ends when Run does.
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

// meta returns the node's gossip metadata.
func (n *Node) meta() []byte {
	e := n.dir.Entry(nil)
	m := meta{
		key: e.Key, proof: dirservice.Proof(n.cfg.Secret, n.cfg.ClusterFile.ID,
			e.Key), roles: e.Roles, incarnation: e.Incarnation,
		expect: uint16(n.cfg.BootstrapExpect), peerAddr: e.PeerAddr,
	}
	return m.encode()
}

// watchGossip updates the neighbours whenever gossip's members change.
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

// updateConnections opens and closes connections to match a directory. It fails if the node was removed.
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
	if isRemoved(d, n.id) {
		return fault.Wrap(fault.Unauthenticated, "run node", ErrRemoved)
	}
	return nil
}

// watchHealth updates the health service whenever the result of Ready may have changed.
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

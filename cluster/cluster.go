// Package cluster is a node's share of a Starling cluster: it finds the other nodes, takes part in the
// directory, hosts the replicas that the directory gives it, and answers requests on mailboxes.
//
// New validates a Config and starts nothing; Run joins or founds the cluster and owns every goroutine until
// it returns. Do carries out one signed request on a mailbox and Subscribe follows a mailbox; both accept any
// mailbox of any swarm that this node hosts and go to the swarm's leader themselves where that is needed, one
// hop. Directory and WatchDirectory give the newest signed view of the cluster.
//
// How it hangs together: gossip (cluster/internal/gossip) finds addresses and decides nothing. The signers,
// first those of the cluster file, form the directory's Raft group, whose state machine is
// cluster/internal/dirstate; each of them signs what it computed itself. Every node keeps the newest
// directory with enough signatures on disk and follows the signers for newer ones; stores and deliveries go
// on without them. A swarm is a Raft group (cluster/internal/consensus) over a mailbox store
// (cluster/internal/mailstore).
//
// The package is impure. Layouts: docs/formats.md, sections 4 and 8.
package cluster

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/health"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/dirservice"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/rpc"
)

const peerCacheFile = "peers.json"

// Node is one node of a cluster. Its methods may be called from any goroutine; those that need the cluster
// answer Unavailable before Run has joined it and after it ended.
type Node struct {
	cfg      Config
	id       ident.NodeID
	identity *rpc.Identity
	health   *health.Server
	view     *dirview.View
	disk     *disk.Disk // below Config.Dir
	dir      *dirservice.Service
	swarms   *swarm.Service
	sup      *supervisor.Supervisor
	clock    *clock.Clock

	neighbours neighbours
	peers      *peers.Client
	dialer     *rpc.PeerDialer

	peerCache *peers.Cache
	instance  uint64 // random; tells this process from a clone
	clone     atomic.Pointer[cloneSighting]

	changed *notify.Broadcast // fired when something that Ready looks at changes
	started atomic.Bool
	ended   chan struct{} // closed when Run has returned
	crash   chan struct{} // closed by Crash
	crashed sync.Once

	mu       sync.Mutex
	running  context.Context // of Run while it serves; nil before and after
	abort    context.CancelCauseFunc
	listener *rpc.PeerListener
}

// New checks cfg, reads the directory that an earlier run left, and returns a node that does nothing yet.
// Errors: Invalid (of cfg, every problem at once; data that needs Upgrade), Denied (the directory is of
// another cluster), Internal (the disk).
func New(cfg Config) (*Node, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	identity, err := rpc.NewIdentity(cfg.Identity)
	if err != nil {
		return nil, err
	}
	if isLegacy(cfg.Dir) {
		return nil, errLegacy("open " + cfg.Dir)
	}
	below := newDisk(&cfg)
	below.Measure() // on a full disk even the start needs the reserve
	v, err := dirview.Open(cfg.ClusterFile, filepath.Join(cfg.Dir, viewFile), cfg.Logger)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, id: cfg.id(), identity: identity, health: newHealth(), view: v, disk: below,
		ended: make(chan struct{}), crash: make(chan struct{}),
		changed:   new(notify.Broadcast),
		peerCache: peers.OpenCache(filepath.Join(cfg.Dir, peerCacheFile)), instance: rand.Uint64() | 1,
	}
	n.dialer = rpc.NewPeerDialer(identity, cfg.Faults.Dial)
	n.peers = peers.New(peers.Config{Self: n.id, Dialer: n.dialer, Addr: n.addrOf, View: v, Cache: n.peerCache,
		Logger: cfg.Logger})
	n.clock = clock.New(clock.Config{Self: n.id, Wall: cfg.wallClock, View: v, Peers: n.peers})
	n.sup, err = supervisor.New(supervisor.Config{Self: n.id, Identity: cfg.Identity,
		Incarnation: cfg.Incarnation, Dir: cfg.Dir, BootstrapExpect: cfg.BootstrapExpect,
		CompareAfter: cfg.compareAfter, View: v, Peers: n.peers, Clock: n.clock, Disk: below, Changed: n.changed,
		Logger: cfg.Logger, Neighbours: n.neighbours.ids, Reregister: func() { n.dir.Reregister() }})
	if err != nil {
		return nil, err
	}
	n.dir = dirservice.New(dirservice.Config{Identity: cfg.Identity, ClusterFile: cfg.ClusterFile,
		Secret: cfg.Secret, Ticket: cfg.Ticket, Entry: cfg.entry(), BootstrapExpect: cfg.BootstrapExpect,
		Swarms: cfg.Swarms, Replication: cfg.Replication, Params: cfg.Params,
		View: v, Peers: n.peers, Clock: n.clock, Disk: below, Supervisor: n.sup, Logger: cfg.Logger,
		OnFatal: n.fail, CheckClone: n.checkMovedClone, CallContext: n.callContext,
		WALSegmentBytes: cfg.WALSegmentBytes, CheckInterval: cfg.tallyAge})
	n.swarms = swarm.New(swarm.Config{Self: n.id, Identity: cfg.Identity, Incarnation: cfg.Incarnation,
		View: v, Peers: n.peers, Clock: n.clock, Disk: below, Supervisor: n.sup, Directory: n.dir,
		Changed: n.changed, Logger: cfg.Logger, OnFatal: n.fail, WALSegmentBytes: cfg.WALSegmentBytes,
		RetainBytes: cfg.retainBytes, CheckInterval: cfg.tallyAge, RoomEvery: cfg.roomEvery,
		TidyAfter: cfg.tidyAfter})
	return n, nil
}

// ID returns the node's ID.
func (n *Node) ID() ident.NodeID { return n.id }

// Identity returns the node's key and certificate, for its listeners.
func (n *Node) Identity() *rpc.Identity { return n.identity }

// Directory returns the newest directory with enough signatures, with its signed form; nil before the first
// one. Callers must not change either.
func (n *Node) Directory() (*directory.Directory, *directory.Signed) { return n.view.Current() }

// WatchDirectory waits for a directory newer than the version after, and returns it. Errors: ctx's, once it
// ends.
func (n *Node) WatchDirectory(ctx context.Context,
	after uint64) (*directory.Directory, *directory.Signed, error) {
	return n.view.Wait(ctx, after)
}

// Ready returns nil once the node has a directory in which it is listed and swarms exist, every replica that
// it hosts has a leader and has caught up since it was opened, and the disk answers. Otherwise the error,
// Unavailable, says what is missing.
func (n *Node) Ready() error {
	const op = "node is not ready"
	if err := n.sup.ErrIfDiskHung(op); err != nil {
		return err
	}
	n.mu.Lock()
	running := n.running != nil
	n.mu.Unlock()
	d, signed := n.view.Current()
	switch {
	case !running:
		return fault.New(fault.Unavailable, op, "it is not running")
	case d == nil:
		return fault.New(fault.Unavailable, op, "it has no signed directory yet")
	case signed.Legacy():
		return fault.New(fault.Unavailable, op, "it waits for a majority of the signers to start this release")
	case len(d.Swarms) == 0:
		return fault.New(fault.Unavailable, op, "%d of %d nodes have registered", len(d.Nodes),
			n.cfg.BootstrapExpect)
	}
	if _, ok := d.Node(n.id); !ok {
		return fault.New(fault.Unavailable, op, "the directory does not list it yet")
	}
	for i := range d.Swarms {
		w := &d.Swarms[i]
		if !slices.Contains(w.Replicas, n.id) {
			continue
		}
		r := n.swarms.Replica(w.ID)
		if r == nil {
			return fault.New(fault.Unavailable, op, "the replica of swarm %s is not open yet", w.ID)
		}
		if n.sup.IsDegraded(w.ID) {
			return fault.New(fault.Unavailable, op, "the replica of swarm %s is being rebuilt", w.ID)
		}
		if _, _, known, _ := r.Role(); !known {
			return fault.New(fault.Unavailable, op, "swarm %s has no leader", w.ID)
		}
		if !r.CaughtUp() {
			return fault.New(fault.Unavailable, op, "the replica of swarm %s has not caught up yet", w.ID)
		}
	}
	return nil
}

// WaitReady waits until Ready returns nil, or returns its last answer, Unavailable, when ctx ends or the node
// stops.
func (n *Node) WaitReady(ctx context.Context) error {
	for {
		changed := n.changed.Watch()
		viewed := n.view.Changes()
		err := n.Ready()
		if err == nil {
			return nil
		}
		select {
		case <-changed:
		case <-viewed:
		case <-n.ended:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// Claim marks dir as the data directory of a node that has no replicas there. Call it before anything else is
// written to dir. ran says that the node had replicas elsewhere or earlier; otherwise it asks other nodes.
// Errors: Internal.
func Claim(dir string, ran bool) error { return supervisor.Claim(dir, ran) }

// now is the time, as far as this node knows.
func (n *Node) now() time.Time { return n.clock.Now() }

// Now returns the time as a majority of the nodes has it, or as this machine does as long as none has agreed.
func (n *Node) Now() time.Time { return n.now() }

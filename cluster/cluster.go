// Package cluster implements a node's part in a Starling cluster. It discovers other nodes, takes part in the
// directory, hosts the replicas that the directory assigns to the node, and serves mailbox requests. The
// package exists for Starling's own commands, and has no stable API.
//
// New validates a Config and starts nothing. Run joins or bootstraps the cluster and owns every goroutine
// until it returns. Do executes a signed mailbox request and Subscribe follows a mailbox; both forward to the
// swarm's leader if necessary, in one hop. Directory and WatchDirectory return the newest signed view of the
// cluster.
//
// Node only wires its parts together and serves gRPC and status. The parts are internal packages, and each
// imports only those before it:
//
//   - dirview holds the newest verified directory.
//   - peers holds the connections to other nodes.
//   - clock follows the time of a majority of the nodes.
//   - supervisor opens, watches, reconfigures and rebuilds replicas.
//   - swarm runs the mailbox replicas, and dirservice the directory's Raft group.
//
// Gossip only discovers addresses and decides nothing. Each node stores the newest directory on disk, so mail
// is stored and delivered while the signers are down.
//
// Layouts: docs/internals/formats, sections 4 and 8.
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
	"github.com/starling-swarm/starling/cluster/internal/consensus"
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
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

const peerCacheFile = "peers.json"

// Node is one node of a cluster. It is safe for concurrent use. Methods that need the cluster return
// Unavailable before Run has joined it and after Run has returned.
type Node struct {
	cfg       Config
	id        ident.NodeID
	identity  *rpc.Identity
	health    *health.Server
	view      *dirview.View
	disk      *disk.Disk // monitors Config.Dir
	processor processorWait
	elections consensus.Elections
	refusals  refusals
	orders    recentOrders
	dir       *dirservice.Service
	swarms    *swarm.Service
	sup       *supervisor.Supervisor
	clock     *clock.Clock

	neighbours neighbours
	peers      *peers.Client
	dialer     *rpc.PeerDialer
	ports      *portCache

	peerCache *peers.Cache
	instance  uint64 // random; distinguishes this process from a clone
	clone     atomic.Pointer[cloneSighting]

	changed *notify.Broadcast // fired when the result of Ready may have changed
	started atomic.Bool
	ended   chan struct{} // closed when Run has returned
	crash   chan struct{} // closed by Crash
	crashed sync.Once

	mu       sync.Mutex
	running  context.Context // Run's context while it serves, otherwise nil
	abort    context.CancelCauseFunc
	listener *rpc.PeerListener
}

// New validates cfg, loads the stored directory, and returns a node that is not yet running. Errors: Invalid
// (all problems of cfg at once; data that needs Upgrade), Denied (the data belongs to another cluster),
// Internal (I/O).
func New(cfg Config) (*Node, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	identity, err := rpc.NewIdentity(cfg.Identity)
	if err != nil {
		return nil, err
	}
	if isLayout1(cfg.Dir) {
		return nil, errLayout1("open " + cfg.Dir)
	}
	below := newDisk(&cfg)
	below.Measure() // on a full disk, startup may need the reserve
	v, err := dirview.Open(cfg.ClusterFile, filepath.Join(cfg.Dir, viewFile), cfg.Logger)
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, id: cfg.id(), identity: identity, health: newHealth(), view: v, disk: below,
		ended: make(chan struct{}), crash: make(chan struct{}),
		changed: new(notify.Broadcast), ports: newPortCache(),
		peerCache: peers.OpenCache(filepath.Join(cfg.Dir, peerCacheFile)), instance: rand.Uint64() | 1,
	}
	n.dialer = rpc.NewPeerDialer(identity, cfg.Faults.Dial)
	n.peers = peers.New(peers.Config{Self: n.id, Dialer: n.dialer, Addr: n.addrOf, View: v,
		Cache: n.peerCache, Logger: cfg.Logger, Neighbours: n.neighbours.ids})
	n.clock = clock.New(clock.Config{Self: n.id, Wall: cfg.wallClock, View: v, Peers: n.peers})
	n.sup, err = supervisor.New(supervisor.Config{Self: n.id, Identity: cfg.Identity,
		Incarnation: cfg.Incarnation, Dir: cfg.Dir, BootstrapExpect: cfg.BootstrapExpect,
		CompareAfter: cfg.compareAfter, View: v, Peers: n.peers, Clock: n.clock, Disk: below,
		Changed: n.changed,
		Logger:  cfg.Logger, Neighbours: n.neighbours.ids, Reregister: func() { n.dir.Reregister() }})
	if err != nil {
		return nil, err
	}
	n.dir = dirservice.New(dirservice.Config{Identity: cfg.Identity, ClusterFile: cfg.ClusterFile,
		RosterFile:  filepath.Join(cfg.Dir, rosterFile),
		Certificate: cfg.FounderCertificate, Status: n.briefStatus,
		Secret: cfg.Secret, Ticket: cfg.Ticket, Entry: cfg.entry(), BootstrapExpect: cfg.BootstrapExpect,
		Swarms: cfg.Swarms, Replication: cfg.Replication, Params: cfg.Params,
		View: v, Peers: n.peers, Clock: n.clock, Disk: below, Supervisor: n.sup, Logger: cfg.Logger,
		OnOrder: n.logCommand,
		OnFatal: n.fail, CheckClone: n.checkMovedClone, CheckJoiner: n.checkJoiner, CallContext: n.callContext,
		WALSegmentBytes: cfg.WALSegmentBytes, CheckInterval: cfg.tallyAge, Elections: &n.elections})
	n.swarms = swarm.New(swarm.Config{Self: n.id, Identity: cfg.Identity, Incarnation: cfg.Incarnation,
		View: v, Peers: n.peers, Clock: n.clock, Disk: below, Supervisor: n.sup, Directory: n.dir,
		Changed: n.changed, Logger: cfg.Logger, OnFatal: n.fail, WALSegmentBytes: cfg.WALSegmentBytes,
		RetainBytes: cfg.retainBytes, CheckInterval: cfg.tallyAge, RoomEvery: cfg.roomEvery,
		TidyAfter: cfg.tidyAfter, Notify: cfg.Notify, Elections: &n.elections})
	return n, nil
}

// ID returns the node's ID.
func (n *Node) ID() ident.NodeID { return n.id }

// Identity returns the node's key and certificate, for its listeners.
func (n *Node) Identity() *rpc.Identity { return n.identity }

// Directory returns the newest verified directory and its signed encoding, or nil before the first. Callers
// must not modify either.
func (n *Node) Directory() (*directory.Directory, *directory.Signed) { return n.view.Current() }

// WatchDirectory waits for a directory with a version greater than after and returns it. Errors: ctx's.
func (n *Node) WatchDirectory(ctx context.Context,
	after uint64) (*directory.Directory, *directory.Signed, error) {
	return n.view.Wait(ctx, after)
}

// Ready returns nil once the directory lists the node, some swarms and no outdated node, each of the node's replicas has
// a leader and has caught up, and the disk responds. Otherwise it returns Unavailable with the reason.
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
	case signed.IsFormat1():
		return fault.New(fault.Unavailable, op,
			"it waits for a majority of the signers to start this release")
	case len(d.Swarms) == 0:
		return fault.New(fault.Unavailable, op, "%d of %d nodes have registered", len(d.Nodes),
			n.cfg.BootstrapExpect)
	}
	if _, ok := d.Node(n.id); !ok {
		return fault.New(fault.Unavailable, op, "the directory does not list it yet")
	}
	if isRemoved(d, n.id) {
		return fault.Wrap(fault.Unavailable, op, ErrRemoved)
	}
	if err := d.CheckReleases(); err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	for i := range d.Swarms {
		w := &d.Swarms[i]
		if !slices.Contains(w.Replicas, n.id) {
			continue
		}
		if n.sup.Stopped(w.ID) != nil {
			return fault.New(fault.Unavailable, op, "the replica of swarm %s is stopped: see swarmd status", w.ID)
		}
		r := n.swarms.Replica(w.ID)
		if r == nil {
			return fault.New(fault.Unavailable, op, "the replica of swarm %s is not open yet", w.ID)
		}
		if r.Closing() {
			return fault.New(fault.Unavailable, op, "the replica of swarm %s is being reopened", w.ID)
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

// WaitReady waits until Ready returns nil. If ctx ends or the node stops first, it returns Ready's last
// error.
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

// Claim marks dir as a data directory without replicas. Call it before writing anything else to dir. Set ran
// if the node has had replicas before; otherwise the node asks its peers. Errors: Internal.
func Claim(dir string, ran bool) error { return supervisor.Claim(dir, ran) }

// ClaimNew is Claim for the only node of a new cluster, which has no peers to ask. Errors: Internal.
func ClaimNew(dir string) error {
	_, err := supervisor.CreateMeta(dir)
	return err
}

// now returns the cluster's time.
func (n *Node) now() time.Time { return n.clock.Now() }

// Now returns the time according to a majority of the nodes, or this machine's until a majority has agreed.
func (n *Node) Now() time.Time { return n.now() }

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/node/webpush"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/netfault"
	"github.com/starling-swarm/starling/onionrouter"
)

// ErrDisk is in the chain of the error for a disk failure.
var ErrDisk = cluster.ErrDisk

// ErrClone is in the chain of the error of a node whose key another running node uses.
var ErrClone = cluster.ErrClone

// ErrOutgrown is in the chain of the error of a node whose data is from before other nodes joined, and which they
// cannot rebuild.
var ErrOutgrown = cluster.ErrOutgrown

// ErrKeyGone is in the chain of the error of a node whose key is missing. The key is the node's identity, so
// without it the node must be replaced.
var ErrKeyGone = errors.New("the node's key is missing: restore it from a backup, or replace the node")

// errCrashed is returned by Run after a call of Crash.
var errCrashed = errors.New("node crashed on purpose")

// Options holds the settings that are not in the configuration file.
type Options struct {
	Logger *slog.Logger     // nil discards
	Faults *netfault.Switch // nil: none, or a new one if test_faults is set
	// Storage, if not nil, wraps the node's mailboxes as circuits see them. Tests use it to make a node
	// faulty.
	Storage func(ident.NodeID, onionrouter.Storage) onionrouter.Storage
	// OnHung, if not nil, is called when the disk has hung for 20 s. Run cannot return then, so the process
	// must exit.
	OnHung      func(error)
	Disk        cluster.DiskConfig // tests only: cluster.Config.Disk
	PushNetwork webpush.Network    // tests only: the way to a mock push service
}

// Node is one node. It is safe for concurrent use.
type Node struct {
	cfg     Config
	id      ident.NodeID
	key     private.SigningKey
	secret  private.Key
	ticket  private.Key // of a join token; zero: none
	file    *directory.ClusterFile
	log     *slog.Logger
	recent  recentLog
	faults  *netfault.Switch
	storage func(ident.NodeID, onionrouter.Storage) onionrouter.Storage
	onHung  func(error)
	disk    cluster.DiskConfig
	started time.Time

	pushNetwork webpush.Network

	crashOnce sync.Once
	crashing  chan struct{} // closed by Crash
	upOnce    sync.Once
	up        chan struct{} // closed when Run has built the parts

	mu       sync.Mutex
	cluster  *cluster.Node // nil before Run and after it
	draining bool
	web      webgate.Config // cfg.Web, until it is changed

	endpoint atomic.Pointer[webEndpoint] // nil before Run
	madeAt   atomic.Int64                // as in dataInfo
}

// New reads the node's key, the cluster file and the secret, checks them against cfg, and starts nothing. It
// generates a missing key, unless the data directory shows that the node had one.
func New(cfg Config, opts Options) (*Node, error) {
	if problems := cfg.Validate(); len(problems) > 0 {
		return nil, problems
	}
	n := &Node{cfg: cfg, log: opts.Logger, faults: opts.Faults, storage: opts.Storage,
		onHung: opts.OnHung, disk: opts.Disk, web: cfg.Web, pushNetwork: opts.PushNetwork,
		started:  time.Now(),
		crashing: make(chan struct{}), up: make(chan struct{})}
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	if n.faults == nil && cfg.TestFaults {
		n.faults = new(netfault.Switch)
	}
	var err error
	if n.file, err = ReadClusterFile(cfg.ClusterFile); err != nil {
		return nil, withRemedy(cfg, err, "or from another node")
	}
	if n.ticket, err = ReadSecret(cfg.JoinFile); err != nil && !errors.Is(err, fault.NotFound) {
		return nil, err
	}
	// A node with a join token gets the secret when it runs for the first time.
	if n.secret, err = ReadSecret(cfg.SecretFile); err != nil &&
		(n.ticket.IsZero() || !errors.Is(err, fault.NotFound)) {
		return nil, withRemedy(cfg, err, "or from another node")
	}
	if n.key, err = identity(cfg.IdentityFile, cfg.DataDir); err != nil {
		return nil, withRemedy(cfg, err, "or replace the node")
	}
	pub := n.key.Public()
	n.id = ident.NodeIDOf(pub[:])
	n.log = n.recent.tee(n.log).With("node", cfg.Name)
	return n, nil
}

// withRemedy adds the remedy to the error for a damaged or missing file of a node that has run before.
func withRemedy(cfg Config, err error, otherwise string) error {
	if _, ranErr := os.Stat(cfg.marker().path); ranErr != nil || errors.Is(err, ErrKeyGone) ||
		errors.Is(err, fs.ErrPermission) || errors.Is(err, fault.ErrNewer) {
		return err
	}
	return fmt.Errorf("%w: restore it from a backup, %s", err, otherwise)
}

// ID returns the node's ID.
func (n *Node) ID() ident.NodeID { return n.id }

// Config returns the configuration that the node was made with.
func (n *Node) Config() Config { return n.cfg }

// Ready returns nil while the node serves: it is in the directory and every replica that it hosts has a
// leader.
func (n *Node) Ready() error {
	c, err := n.running()
	if err != nil {
		return err
	}
	return c.Ready()
}

// WaitReady waits until the node is ready. If ctx ends first, it returns the reason why the node is not.
func (n *Node) WaitReady(ctx context.Context) error {
	select {
	case <-n.up:
	case <-ctx.Done():
	}
	c, err := n.running()
	if err != nil {
		return err
	}
	return c.WaitReady(ctx)
}

// running returns the cluster node, or Unavailable if it is not running or is shutting down.
func (n *Node) running() (*cluster.Node, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.draining:
		return nil, fault.New(fault.Unavailable, "use node", "it is shutting down")
	case n.cluster == nil:
		return nil, fault.New(fault.Unavailable, "use node", "it is not running")
	}
	return n.cluster, nil
}

// Crash makes Run return at once, as kill -9 would, without transferring leadership, flushing or notifying
// anyone.
func (n *Node) Crash() { n.crashOnce.Do(func() { close(n.crashing) }) }

// Run runs the node, and may be called once. When ctx ends the node stops being ready, disconnects its
// clients, transfers its leaderships, flushes and leaves gossip. Run returns nil, or the first error of a
// component that stopped by itself.
//
// Errors: those of the data directory (see openData), Unavailable (a port is in use), and those of the disk.
func (n *Node) Run(ctx context.Context) error {
	for {
		err := n.runOnce(ctx)
		if !errors.Is(err, cluster.ErrRestart) {
			return err
		}
		n.log.Warn("restarting", "err", err)
	}
}

// runOnce builds the parts and serves until one of them stops.
func (n *Node) runOnce(ctx context.Context) error {
	data, err := n.openData()
	if err != nil {
		return err
	}
	defer data.close()
	n.madeAt.Store(cmp.Or(data.info.MadeAt, n.started.UnixMilli()))
	end := newEnd(ctx)
	defer end.cancel()
	if err := onionrouter.CheckFormat(n.onionDir()); err != nil {
		return err
	}
	if err := cluster.Upgrade(ctx, n.clusterConfig(data, end, nil), data.commit); err != nil {
		return err
	}
	if n.secret.IsZero() {
		if err := n.join(ctx, n.clusterConfig(data, end, nil)); err != nil || ctx.Err() != nil {
			return err
		}
	}
	p, err := n.build(data, end)
	if err != nil {
		return err
	}
	n.endpoint.Store(p.web)
	n.mu.Lock()
	n.cluster, n.draining = p.cluster, false
	n.mu.Unlock()
	n.upOnce.Do(func() { close(n.up) })
	defer func() {
		n.mu.Lock()
		n.cluster = nil
		n.mu.Unlock()
	}()
	n.serve(end, p)
	return n.explainRejection(p.cluster, end.err())
}

// explainRejection returns ErrKeyGone if the cluster rejects a node that is configured as a founder and does
// not list its key, which then is not the founder's. Otherwise it returns err.
func (n *Node) explainRejection(c *cluster.Node, err error) error {
	if !errors.Is(err, fault.Unauthenticated) || n.cfg.BootstrapExpect == 0 || !n.ticket.IsZero() {
		return err
	}
	if d, _ := c.Directory(); d != nil {
		if _, listed := d.Node(n.id); listed {
			return err
		}
	}
	return fault.Wrap(fault.Unauthenticated, "join the cluster as one of its founders", ErrKeyGone)
}

// serve starts the parts in stages and stops them in reverse order: clients, the cluster, the peer listener,
// which the cluster needs to leave gracefully, and last ops, which reports until the end.
func (n *Node) serve(end *end, p *parts) {
	var stages []*stage
	start := func(tasks ...func(context.Context) error) {
		s := newStage(end)
		for _, t := range tasks {
			s.run(t)
		}
		stages = append(stages, s)
	}
	start(p.serveOps, p.serveAdmin)
	start(p.peer.Serve, p.push.Run)
	start(func(ctx context.Context) error { return p.cluster.Run(ctx, p.peer) })
	start(p.router.Run, p.client.Serve, p.publishKeys, p.relayCalls, p.enforceAdmission, p.web.run)
	n.log.Info("node runs", "id", n.id.Short(), "client", p.client.Addr().String(), "peer",
		p.peer.Addr().String())

	select {
	case <-end.ctx.Done():
	case <-n.crashing:
	}
	select {
	case <-n.crashing:
		end.with(errCrashed)
		p.cluster.Crash()
		p.peer.Close()
		p.client.Close()
		for _, s := range stages {
			s.cancel()
		}
	default:
		n.log.Info("node stops")
	}
	n.mu.Lock()
	n.draining = true
	n.mu.Unlock()
	grace := time.AfterFunc(n.cfg.ShutdownGrace, func() {
		p.cluster.Crash()
		p.peer.Close() // a circuit whose neighbour does not read ends only with its connection
		p.client.Close()
	})
	defer grace.Stop()
	for _, stage := range slices.Backward(stages) {
		stage.cancel()
		_ = stage.group.Wait()
	}
}

// end signals a node's shutdown. Its context is done when the node is stopped or one of its parts fails.
type end struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu    sync.Mutex
	cause error // nil: a normal stop
}

func newEnd(ctx context.Context) *end {
	ctx, cancel := context.WithCancel(ctx)
	return &end{ctx: ctx, cancel: cancel}
}

// with stops the node because of err. Only the first cause is kept.
func (e *end) with(err error) {
	e.mu.Lock()
	if e.cause == nil && e.ctx.Err() == nil {
		e.cause = err
	}
	e.mu.Unlock()
	e.cancel()
}

func (e *end) err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.cause
}

// stage is a set of tasks that are stopped together during shutdown.
type stage struct {
	ctx    context.Context
	cancel context.CancelFunc
	group  errgroup.Group
	end    *end
}

func newStage(end *end) *stage {
	ctx, cancel := context.WithCancel(context.WithoutCancel(end.ctx))
	return &stage{ctx: ctx, cancel: cancel, end: end}
}

// run starts a task. If the task returns before the stage is cancelled, the node stops.
func (s *stage) run(task func(context.Context) error) {
	s.group.Go(func() error {
		err := task(s.ctx)
		if s.ctx.Err() == nil {
			if err == nil {
				err = fault.New(fault.Internal, "run node", "a component stopped unexpectedly")
			}
			s.end.with(err)
		}
		return nil
	})
}

// listen binds a TCP address.
func (n *Node) listen(what, addr string) (net.Listener, error) {
	l, err := n.faults.Under().Listen("tcp", addr)
	if err != nil {
		return nil, explainListen("listen for "+what, fault.Unavailable, err)
	}
	return l, nil
}

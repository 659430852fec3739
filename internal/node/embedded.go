package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node/webpush"
	"github.com/starling-swarm/starling/internal/scratch"
	"github.com/starling-swarm/starling/internal/transport/netfault"
	"github.com/starling-swarm/starling/internal/transport/ports"
	"github.com/starling-swarm/starling/onionrouter"
)

// embeddedWAL is the log segment size of a trial cluster, which has many small logs on one disk.
const embeddedWAL = 4 << 20

// EmbeddedConfig describes a whole cluster in one process, on free loopback ports or on Hosts.
type EmbeddedConfig struct {
	StampDifficulty int // as in Limits; 0 turns stamps off

	Name        string // cluster name; "" is "dev"
	Nodes       int    // 0 is 5; at least 3, or 1 for a cluster that grows, as Create makes it
	Swarms      int    // 0 is the cluster's own choice, max(3, nodes)
	Replication int    // replicas of a swarm; 0 is 3
	// directory of the nodes' state; reopened if it holds a cluster; "" is a temporary directory, removed by
	// Close
	Dir        string
	QuotaBytes uint64        // of one mailbox; 0 is the cluster's default
	KeepDays   int           // keep-days of a new cluster; 0 is the cluster's default
	Latency    time.Duration // added to what a node sends to other nodes
	Loss       float64       // share of node-to-node packets lost, 0 to 1
	NoOps      bool          // leave out the ops listeners (tests)
	NoCalls    int           // how many nodes, from the first, relay no calls
	Hosts      []Host        // one per node: networks other than loopback; sets the number of nodes
	Logger     *slog.Logger  // nil discards
	InviteOnly bool          // admit users by invitation only
	Backup     io.Reader     // for one node: the unencrypted backup to restore
	// Restorer, if not nil, restores Backup in place of the admin key in it.
	Restorer *Restorer
	// Continue, for one node, is as in Founding.
	Continue *directory.ClusterFile
	// how far ahead the nodes' clocks are when they start, in order; as SetClock does
	Clocks []time.Duration
	// Options.Storage of every node
	Storage     func(ident.NodeID, onionrouter.Storage) onionrouter.Storage
	OnHung      func(error)          // Options.OnHung of every node
	Disks       []cluster.DiskConfig // Options.Disk of the nodes, in order
	PushNetwork webpush.Network      // Options.PushNetwork of every node
}

// Host is the network of one node of an embedded cluster.
type Host interface {
	netfault.Network
	IP() string // the address that nodes and clients dial
}

// EmbeddedNode is one node of an embedded cluster as seen from outside.
type EmbeddedNode struct {
	ID         ident.NodeID
	ClientAddr string // host:port of the client listener
	PeerAddr   string // host:port of the node-to-node listener
	OpsAddr    string // host:port of the ops listener; "" without one
	Running    bool
}

// Embedded is a running cluster in this process. Its methods may be called concurrently; nodes are numbered
// from 0.
type Embedded struct {
	orders orderTimes
	dir    string
	temp   *scratch.Dir // nil: dir belongs to the caller
	base   int          // its first port; 0: the ports were released, or cfg.Hosts is used
	file   *directory.ClusterFile
	cfg    EmbeddedConfig

	mu      sync.Mutex
	members []*member // Join adds to them
}

func (e *Embedded) all() []*member {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.members)
}

func (e *Embedded) member(i int) *member { return e.all()[i] }

// StartEmbedded starts a cluster and returns once every node is ready to serve clients. ctx bounds the start
// only; the cluster runs until Close.
func StartEmbedded(ctx context.Context, cfg EmbeddedConfig) (_ *Embedded, err error) {
	if len(cfg.Hosts) > 0 {
		cfg.Nodes = len(cfg.Hosts)
	}
	if cfg.Nodes == 0 {
		cfg.Nodes = 5
	}
	if cfg.Name == "" {
		cfg.Name = "dev"
	}
	e := &Embedded{dir: cfg.Dir, cfg: cfg}
	defer func() {
		if err != nil {
			e.kill()
		}
	}()
	if e.dir == "" {
		if e.temp, err = scratch.Make(""); err != nil {
			return nil, err
		}
		e.dir = e.temp.Path
	}
	plan := Plan{
		Name: cfg.Name, Nodes: cfg.Nodes, Out: e.dir, Shape: Procs, BasePort: clientPort,
		Swarms: cfg.Swarms, Replication: cfg.Replication, WALSegment: embeddedWAL,
		Limits: Limits{MailboxQuota: Size(cfg.QuotaBytes), KeepDays: cfg.KeepDays,
			StampDifficulty: cfg.StampDifficulty, InviteOnly: cfg.InviteOnly},
	}
	for _, h := range cfg.Hosts {
		plan.addrs = append(plan.addrs, h.IP())
	}
	if len(cfg.Hosts) == 0 {
		if e.base, err = ports.Take(portsPerNode * cfg.Nodes); err != nil {
			return nil, err
		}
		plan.BasePort = e.base
	}
	if cfg.Nodes == 1 {
		e.file, err = foundEmbedded(ctx, cfg, plan)
	} else {
		e.file, _, err = Provision(plan)
	}
	if err != nil {
		return nil, err
	}
	for i := range cfg.Nodes {
		var under netfault.Network
		if len(cfg.Hosts) > 0 {
			under = cfg.Hosts[i]
		}
		m, err := newMember(filepath.Join(plan.NodeDir(i+1), "swarmd.yaml"), cfg, netfault.Over(under))
		if err != nil {
			return nil, err
		}
		if i < cfg.NoCalls {
			m.cfg.Calls.Enabled = false
		}
		if i < len(cfg.Disks) {
			m.disk = cfg.Disks[i]
		}
		if i < len(cfg.Clocks) {
			m.faults.SetClock(cfg.Clocks[i])
		}
		e.members = append(e.members, m)
	}
	for _, m := range e.members {
		if err := m.start(); err != nil {
			return nil, err
		}
	}
	return e, e.WaitReady(ctx)
}

// ClusterFile returns the cluster file for clients.
func (e *Embedded) ClusterFile() *directory.ClusterFile { return e.file }

// Dir returns the directory of the cluster's state, with cluster.json in it.
func (e *Embedded) Dir() string { return e.dir }

// Nodes returns the nodes in order.
func (e *Embedded) Nodes() []EmbeddedNode {
	var out []EmbeddedNode
	for _, m := range e.all() {
		out = append(out, EmbeddedNode{
			ID: m.id, ClientAddr: m.cfg.Advertise.Client[0], PeerAddr: m.cfg.Advertise.Peer,
			OpsAddr: m.cfg.Listen.Ops,
			Running: m.run() != nil,
		})
	}
	return out
}

// Index returns the number of the node with the given ID.
func (e *Embedded) Index(id ident.NodeID) (int, bool) {
	for i, m := range e.all() {
		if m.id == id {
			return i, true
		}
	}
	return 0, false
}

// Crash stops node i as kill -9 would, and waits until it has stopped. Errors: NotFound (it is not running).
func (e *Embedded) Crash(i int) error { return e.member(i).stop((*Node).Crash) }

// Stop stops node i as SIGTERM would, and waits until it has stopped. Errors: NotFound (it is not running),
// and those of its Run.
func (e *Embedded) Stop(i int) error { return e.member(i).stop(nil) }

// Restart starts node i again from its disk, on its old addresses, and returns when it is ready. Errors: Exists
// (it is running).
func (e *Embedded) Restart(ctx context.Context, i int) error {
	if err := e.member(i).start(); err != nil {
		return err
	}
	return e.member(i).waitReady(ctx)
}

// Start is Restart without the wait, which does not end while the node's swarms lack their majorities.
func (e *Embedded) Start(i int) error { return e.member(i).start() }

// Cut isolates node i from the other nodes; its client listener stays.
func (e *Embedded) Cut(i int) { e.member(i).faults.Cut(true) }

// Heal ends Cut.
func (e *Embedded) Heal(i int) { e.member(i).faults.Cut(false) }

// SetClock offsets the clock of node i from this machine's by d. Zero removes the offset.
func (e *Embedded) SetClock(i int, d time.Duration) { e.member(i).faults.SetClock(d) }

// Status returns the cluster as node i sees it.
func (e *Embedded) Status(ctx context.Context, i int) (Status, error) {
	r := e.member(i).run()
	if r == nil {
		return Status{}, fault.New(fault.NotFound, fmt.Sprintf("ask node %d", i), "it is not running")
	}
	return r.node.Status(ctx), nil
}

// LeaderOf returns the node that leads the swarm of a mailbox, as seen by node i. Errors: NotFound (node i is
// not running), Unavailable (it knows of no leader).
func (e *Embedded) LeaderOf(ctx context.Context, i int, mailbox ident.MailboxID) (int, error) {
	r := e.member(i).run()
	if r == nil {
		return 0, fault.New(fault.NotFound, fmt.Sprintf("ask node %d", i), "it is not running")
	}
	c, err := r.node.running()
	if err != nil {
		return 0, err
	}
	if d, _ := c.Directory(); d != nil {
		swarm, ok := d.SwarmOf(mailbox)
		for _, s := range c.Status(ctx).Swarms {
			if leader, found := e.Index(s.Leader); ok && found && s.ID == swarm.ID &&
				e.member(leader).run() != nil {
				return leader, nil
			}
		}
	}
	return 0, fault.New(fault.Unavailable, "find leader", "node %d knows of none", i)
}

// Leaders returns the number of swarms that the running nodes lead. It does not use the network.
func (e *Embedded) Leaders() (count int) {
	for _, m := range e.all() {
		r := m.run()
		if r == nil {
			continue
		}
		if c, err := r.node.running(); err == nil {
			count += c.Leads()
		}
	}
	return count
}

// WaitReady waits until every running node that is not cut off is ready.
func (e *Embedded) WaitReady(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, m := range e.all() {
		if m.run() != nil && !m.faults.IsCut() {
			g.Go(func() error { return m.waitReady(ctx) })
		}
	}
	return g.Wait()
}

// Close stops all nodes gracefully and removes the directory if it is temporary.
func (e *Embedded) Close() error {
	// Stop them concurrently, or each would transfer its leadership to a node that is about to stop.
	var g errgroup.Group
	for _, m := range e.all() {
		if m.run() != nil {
			g.Go(func() error {
				if err := m.stop(nil); err != nil && !errors.Is(err, fault.NotFound) {
					return err
				}
				return nil
			})
		}
	}
	err := g.Wait()
	e.returnPorts()
	if e.temp != nil {
		err = errors.Join(err, e.temp.Remove())
	}
	return err
}

// returnPorts releases the ports. Further calls do nothing.
func (e *Embedded) returnPorts() {
	ports.Return(e.base)
	e.base = 0
}

// kill cleans up after a failed start.
func (e *Embedded) kill() {
	for _, m := range e.all() {
		_ = m.stop((*Node).Crash)
	}
	e.returnPorts()
	if e.temp != nil {
		_ = e.temp.Remove()
	}
}

// Package gossip discovers the nodes of a cluster and reports which are reachable. It decides nothing: the
// directory defines membership, and the receiver must verify a member's metadata.
//
// New validates a Config and opens the sockets, and Run gossips until its context ends. Members lists every
// node seen in this run with its opaque metadata, and Changes signals updates. Silent nodes are retried at
// their last address and at those of Config.Join and Config.Expected, which are resolved on every attempt, so a
// partition heals by itself.
//
// All traffic is encrypted under a key derived from the cluster secret. The package wraps
// hashicorp/memberlist. Key and names: docs/internals/formats/storage.md, section 8.
package gossip

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/netfault"
)

// MaxMeta is the size in bytes of the largest metadata that a node can announce.
const MaxMeta = memberlist.MetaMaxSize

// leaveTimeout bounds how long a stopping node waits for its leave message to be sent.
const leaveTimeout = 300 * time.Millisecond

// Config configures a Gossip. Zero values take the defaults in parentheses.
type Config struct {
	Node ident.NodeID // required
	Bind string       // host:port to listen on, UDP and TCP; port 0 takes a free one ("0.0.0.0:0")
	// host:port at which peers reach this node; the name is resolved again at every rejoin (the bound
	// address)
	Advertise string
	Secret    private.Key   // the cluster secret; the gossip key is derived from it
	Meta      []byte        // the metadata that this node announces, at most MaxMeta bytes
	Join      []string      // host:port of other nodes; its own address among them does no harm
	Rejoin    time.Duration // interval between attempts to rejoin missing nodes (2 s)
	// Expected, if not nil, returns host:port of further nodes. Each is sought for as long as it is not alive.
	Expected func() map[ident.NodeID]string
	// HostOf, if not nil, returns the host name in a member's metadata, for its other address family.
	HostOf func(meta []byte) string
	Switch *netfault.Switch
	Logger *slog.Logger // nil discards
}

// State is a member's state according to gossip.
type State uint8

// The states.
const (
	Alive State = iota + 1
	Gone        // left, or did not answer
)

func (s State) String() string {
	switch s {
	case Alive:
		return "alive"
	case Gone:
		return "gone"
	}
	return fmt.Sprintf("state %d", uint8(s))
}

// Member is another node of the cluster as gossip sees it.
type Member struct {
	Node  ident.NodeID
	Meta  []byte // as announced: the receiver verifies it
	Addr  string // host:port of its gossip
	State State
	Since time.Time // when it entered this state
}

// Gossip is this node's gossip endpoint. It is safe for concurrent use.
type Gossip struct {
	cfg   Config
	socks *sockets
	crash atomic.Bool
	stop  context.CancelFunc // ends Run
	ctx   context.Context    // ends at Close or Crash

	mu      sync.Mutex
	meta    []byte
	list    *memberlist.Memberlist // nil while none runs
	members map[string]*instance   // by memberlist name
	changed chan struct{}          // closed and replaced at every change
}

// New validates the configuration and opens the sockets; nothing is sent or answered before Run.
//
// Errors: Invalid (Config), Unavailable (the address cannot be bound).
func New(cfg Config) (*Gossip, error) {
	const op = "start gossip"
	if cfg.Node.IsZero() {
		return nil, fault.New(fault.Invalid, op, "has no node ID")
	}
	if len(cfg.Meta) > MaxMeta {
		return nil, fault.New(fault.Invalid, op, "metadata of %d bytes, limit is %d", len(cfg.Meta), MaxMeta)
	}
	for _, a := range append(slices.Clone(cfg.Join), cfg.Advertise) {
		if _, _, err := net.SplitHostPort(a); a != "" && err != nil {
			return nil, fault.New(fault.Invalid, op, "address %q is not host:port", a)
		}
	}
	if cfg.Bind == "" {
		cfg.Bind = "0.0.0.0:0"
	}
	if cfg.Rejoin == 0 {
		cfg.Rejoin = 2 * time.Second
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s, err := listen(cfg.Bind, cfg.Switch)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, op, err)
	}
	g := &Gossip{cfg: cfg, socks: s, meta: slices.Clone(cfg.Meta), members: make(map[string]*instance),
		changed: make(chan struct{})}
	g.ctx, g.stop = context.WithCancel(context.Background())
	return g, nil
}

// Addr returns the bound address, with the port that was taken for port 0.
func (g *Gossip) Addr() string { return g.socks.tcp.Addr().String() }

// Run gossips until ctx ends, which is not an error. It then announces its departure and closes the sockets.
func (g *Gossip) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return g.socks.read(ctx) })
	group.Go(func() error {
		defer cancel()
		defer g.socks.close() // after the leave message
		for {
			again, err := g.session(ctx)
			if err != nil || !again {
				return err
			}
		}
	})
	if err := group.Wait(); err != nil {
		return fault.Wrap(fault.Unavailable, "gossip", err)
	}
	return nil
}

// Close ends Run from outside, and closes the sockets if Run was never called.
func (g *Gossip) Close() {
	g.stop()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.list == nil {
		g.socks.close()
	}
}

// Crash ends Run without announcing it, as a kill would.
func (g *Gossip) Crash() {
	g.crash.Store(true)
	g.Close()
}

// SetMeta changes the metadata that this node announces.
func (g *Gossip) SetMeta(meta []byte) error {
	if len(meta) > MaxMeta {
		return fault.New(fault.Invalid, "announce metadata", "has %d bytes, limit is %d", len(meta), MaxMeta)
	}
	g.mu.Lock()
	g.meta = slices.Clone(meta)
	list := g.list
	g.mu.Unlock()
	if list != nil {
		_ = list.UpdateNode(leaveTimeout) // a timeout only means that no peer is connected yet
	}
	return nil
}

// Members returns the other nodes, in the order of their IDs.
func (g *Gossip) Members() []Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	best := make(map[ident.NodeID]*instance)
	for _, m := range g.members {
		if b := best[m.node]; b == nil || m.better(b) {
			best[m.node] = m
		}
	}
	members := make([]Member, 0, len(best))
	for _, m := range best {
		members = append(members, Member{Node: m.node, Meta: slices.Clone(m.meta), Addr: m.addr,
			State: m.state, Since: m.since})
	}
	slices.SortFunc(members, func(a, b Member) int { return slices.Compare(a.Node[:], b.Node[:]) })
	return members
}

// Changes returns a channel that is closed when Members next changes. Call it before Members.
func (g *Gossip) Changes() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

// notifyLocked wakes the waiters on Changes. g.mu is held.
func (g *Gossip) notifyLocked() {
	close(g.changed)
	g.changed = make(chan struct{})
}

// better reports whether m takes precedence over b for their node: alive first, then the later start.
func (m *instance) better(b *instance) bool {
	if m.state != b.state {
		return m.state == Alive
	}
	return cmp.Compare(m.started, b.started) > 0
}

// Package swarm runs a node's replicas of the swarms that store mailboxes.
//
// A Service opens the replicas that the directory assigns to the node. It serves requests and subscriptions,
// forwards them to a swarm's leader where that is needed, and moves hash slots between swarms. Each replica
// is a Raft group (package consensus) over a mailbox store (package mailstore).
package swarm

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/pushwire"
)

// Config configures a Service.
type Config struct {
	Self        ident.NodeID
	Identity    private.SigningKey
	Incarnation uint32 // of the node

	View       *dirview.View
	Peers      *peers.Client
	Clock      *clock.Clock
	Disk       *disk.Disk
	Supervisor *supervisor.Supervisor
	Directory  Directory
	Changed    *notify.Broadcast // fired when a replica opens, catches up or changes its role
	Elections  *consensus.Elections
	Logger     *slog.Logger
	OnFatal    func(error) // called when a write fails; the node must then stop
	// Notify sends push notifications; nil: this node sends none.
	Notify func(context.Context, *pushwire.Batch) []pushwire.Outcome

	// These are passed to consensus.Config.
	WALSegmentBytes int
	RetainBytes     int64
	CheckInterval   time.Duration

	RoomEvery time.Duration // between two polls of the followers' free space; 0 means 5 s
	TidyAfter time.Duration // how long rows of slots that moved away are kept; 0 means a minute
}

// Directory is the part of the directory's service that swarms use.
type Directory interface {
	// Submit sends an encoded command to the directory's leader and returns the version after it.
	Submit(ctx context.Context, command []byte) (uint64, error)
	// Reregister makes the node publish its directory entry again.
	Reregister()
}

// Service holds the swarm replicas of one node. It is safe for concurrent use.
type Service struct {
	cfg   Config
	id    ident.NodeID
	view  *dirview.View
	peers *peers.Client
	clock *clock.Clock
	disk  *disk.Disk
	sup   *supervisor.Supervisor

	memtables    mailstore.Budget // shared by all replicas
	transferring sync.Mutex       // held while a leadership is transferred to balance the load
	suspect      sync.Map         // has the ident.SwarmID of each store that has reported damage, until it is checked
	lastLeader   sync.Map         // ident.SwarmID to the ident.NodeID that answered the last replay or order

	// Set by Start.
	mux        *consensus.Mux
	streams    tasks
	forwarders *forwarders
	followers  *followers

	mu       sync.Mutex
	replicas map[ident.SwarmID]*Replica
	closed   bool
}

// New returns a Service without replicas.
func New(cfg Config) *Service {
	cfg.TidyAfter = cmp.Or(cfg.TidyAfter, tidyAfter)
	return &Service{cfg: cfg, id: cfg.Self, view: cfg.View, peers: cfg.Peers, clock: cfg.Clock,
		disk: cfg.Disk,
		sup:  cfg.Supervisor, memtables: mailstore.Budget{Bytes: 24 << 20},
		replicas: make(map[ident.SwarmID]*Replica)}
}

// Start prepares the Service for Host. Its streams to other nodes live until ctx ends.
func (svc *Service) Start(ctx context.Context, mux *consensus.Mux) {
	svc.mux = mux
	svc.forwarders = &forwarders{ctx: ctx, dial: svc.peers.Peer, tasks: &svc.streams,
		links: make(map[ident.NodeID]*forwarder)}
	svc.followers = &followers{ctx: ctx, dial: svc.peers.Peer, tasks: &svc.streams,
		links: make(map[followKey]*follower)}
}

// Wait waits for the streams to other nodes. Call it after the context of Start has ended.
func (svc *Service) Wait() { svc.streams.end() }

// Close closes all replicas and lets no other open. If crash is set it acts as a kill would; otherwise it
// transfers leaderships and flushes.
func (svc *Service) Close(crash bool) {
	svc.mu.Lock()
	replicas := svc.replicas
	svc.replicas, svc.closed = make(map[ident.SwarmID]*Replica), true
	svc.mu.Unlock()
	var wg sync.WaitGroup
	for _, r := range replicas {
		wg.Go(func() {
			if crash {
				r.Crash()
			} else if err := r.close(); err != nil {
				svc.cfg.Logger.Warn("replica did not close cleanly", "swarm", r.id, "err", err)
			}
		})
	}
	wg.Wait()
}

// Replicas returns the open replicas, ordered by swarm.
func (svc *Service) Replicas() []*Replica {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	return slices.SortedFunc(maps.Values(svc.replicas),
		func(a, b *Replica) int { return cmp.Compare(a.id, b.id) })
}

func (svc *Service) now() time.Time { return svc.clock.Now() }

// Replica returns the node's replica of a swarm, or nil if none is open.
func (svc *Service) Replica(id ident.SwarmID) *Replica {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	return svc.replicas[id]
}

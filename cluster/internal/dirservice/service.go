// Package dirservice runs a node's part in the directory.
//
// On every node it registers the node's entry and submits commands to the directory's leader. On a signer it
// also runs a replica of the directory's Raft group, whose state machine is package dirstate: it signs each
// version that it has computed itself, reports unreachable nodes, and votes on changes of the signers.
package dirservice

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Config configures a Service.
type Config struct {
	Identity    private.SigningKey
	ClusterFile *directory.ClusterFile
	Secret      private.Key    // of the cluster
	Ticket      private.Key    // of a join token; may be zero
	Certificate []byte         // of a founder's labels; may be empty
	RosterFile  string         // where the roster is stored
	Entry       directory.Node // the node's entry, without onion keys and rebuilt replicas

	// These describe a new cluster.
	BootstrapExpect, Swarms, Replication int
	Params                               directory.Params

	View       *dirview.View
	Peers      *peers.Client
	Clock      *clock.Clock
	Disk       *disk.Disk
	Supervisor *supervisor.Supervisor
	Elections  *consensus.Elections
	Logger     *slog.Logger
	OnFatal    func(error) // called when a write fails; the node must then stop
	// OnOrder is called, maybe repeatedly, with each Operate and Enroll that this node has submitted or applied.
	OnOrder func(dirstate.Command)
	// Status returns the brief status of this node.
	Status func() *wire.NodeStatus
	// CheckClone is called before each registration. Its error ends Register.
	CheckClone func(context.Context) error
	// CheckJoiner is called on the leader before a node with a valid token is registered. Its error refuses the node.
	CheckJoiner func(context.Context, *directory.Node) error
	// CallContext derives a context that also ends when the node stops. It fails if the node is not running.
	CallContext func(context.Context) (context.Context, context.CancelFunc, error)

	// These are passed to consensus.Config.
	WALSegmentBytes int
	CheckInterval   time.Duration
}

// Service is one node's part in the directory. It is safe for concurrent use.
type Service struct {
	cfg   Config
	id    ident.NodeID
	view  *dirview.View
	peers *peers.Client
	clock *clock.Clock
	disk  *disk.Disk
	sup   *supervisor.Supervisor
	mux   *consensus.Mux // set by Host

	detector     failureDetector
	registration registration
	roster       rosterView
	lastSigner   atomic.Int64            // index of the signer that accepted the last command
	replica      atomic.Pointer[Replica] // nil unless the node has an open replica

	mu     sync.Mutex
	closed bool
}

// New returns a Service and starts nothing.
func New(cfg Config) *Service {
	svc := &Service{cfg: cfg, id: cfg.Entry.ID, view: cfg.View, peers: cfg.Peers, clock: cfg.Clock,
		disk: cfg.Disk, sup: cfg.Supervisor, registration: registration{want: 1}}
	svc.loadRoster()
	return svc
}

// Replica returns the node's replica of the directory, or nil if none is open.
func (svc *Service) Replica() *Replica { return svc.replica.Load() }

// Reregister makes the node publish its entry again.
func (svc *Service) Reregister() { svc.registration.refresh() }

// AddStatus adds the node's replica of the directory and its problems to s.
func (svc *Service) AddStatus(s *wire.NodeStatus) {
	if g := svc.replica.Load(); g != nil {
		status, problems := svc.sup.GroupStatus(supervisor.DirectoryGroup(g.foundingSet), g.group, g.fsm)
		s.Groups, s.Problems = append(s.Groups, status), append(s.Problems, problems...)
		if g.hasOtherSecret() {
			s.Problems = append(s.Problems, "it cannot sign the directory, because its file cluster.secret has changed: "+
				"restore it from a backup, or from another node")
		}
	}
}

// Close closes the replica and lets no other open. If crash is set it acts as a kill would.
func (svc *Service) Close(crash bool) {
	svc.mu.Lock()
	svc.closed = true
	svc.mu.Unlock()
	g := svc.replica.Swap(nil)
	if g == nil {
		return
	}
	if crash {
		g.Crash()
	} else if err := g.group.Close(); err != nil {
		svc.cfg.Logger.Warn("directory did not close cleanly", "err", err)
	}
}

func (svc *Service) now() time.Time { return svc.clock.Now() }

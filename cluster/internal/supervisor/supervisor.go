// Package supervisor opens, watches, reconfigures and rebuilds a node's replicas of any Raft group.
//
// It owns the replicas' names and directories, and holds the checks that swarms and the directory share. What
// a replica does while it is open is up to its implementation of Replica. Layouts: docs/internals/formats/storage.md,
// section 8.
package supervisor

import (
	"cmp"
	"crypto/sha256"
	"log/slog"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/dirview"
	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/private"
)

// Config configures a Supervisor.
type Config struct {
	Self            ident.NodeID
	Identity        private.SigningKey
	Incarnation     uint32 // of the node
	Dir             string // the node's data directory
	BootstrapExpect int    // nodes that found the cluster; 0 if it exists
	// CompareAfter is the delay between a consistency check and the comparison of its results; 0 means 3 s.
	CompareAfter time.Duration

	View    *dirview.View
	Peers   *peers.Client
	Clock   *clock.Clock
	Disk    *disk.Disk
	Changed *notify.Broadcast // fired when a replica has recovered or was dropped
	Logger  *slog.Logger

	Neighbours func() []ident.NodeID // returns the nodes that gossip sees
	Reregister func()                // called when the name of a replica has changed
}

// Supervisor manages the replicas of one node. It is safe for concurrent use.
type Supervisor struct {
	cfg        Config
	meta       *Meta
	receiptKey [32]byte
	retired    chan struct{} // wakes RunSalvage

	mu        sync.Mutex
	degraded  map[ident.SwarmID]condition
	stops     map[ident.SwarmID]stop
	histories map[ident.SwarmID]historyState
}

// New reads the replicas' metadata and starts nothing. Errors: Invalid (fault.ErrNewer), Internal.
func New(cfg Config) (*Supervisor, error) {
	meta, err := OpenMeta(cfg.Dir)
	if err != nil {
		return nil, err
	}
	meta.disk = cfg.Disk
	cfg.CompareAfter = cmp.Or(cfg.CompareAfter, compareAfter)
	secret := cfg.Identity.Sign([]byte(receiptLabel)) // Ed25519 signatures are deterministic
	return &Supervisor{cfg: cfg, meta: meta, receiptKey: sha256.Sum256(secret[:]),
		retired: make(chan struct{}, 1), degraded: make(map[ident.SwarmID]condition),
		stops: make(map[ident.SwarmID]stop), histories: make(map[ident.SwarmID]historyState)}, nil
}

// Meta returns the metadata of the node's replicas.
func (sv *Supervisor) Meta() *Meta { return sv.meta }

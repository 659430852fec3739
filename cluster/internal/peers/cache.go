package peers

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

const (
	// CacheInterval is the least time between two writes of the file.
	CacheInterval = 10 * time.Second
)

// Cache remembers the names, gossip addresses and receipts in other nodes' status answers, across restarts.
type Cache struct {
	path  string
	dirty chan struct{}

	mu    sync.Mutex
	peers map[ident.NodeID]cachedPeer
}

type cachedPeer struct {
	Name     string            `json:"name"`
	Gossip   string            `json:"gossip,omitempty"`
	Receipts map[uint32][]byte `json:"receipts,omitempty"` // by group
}

// OpenCache reads the cache at path. A missing or damaged file gives an empty cache.
func OpenCache(path string) *Cache {
	c := &Cache{path: path, dirty: make(chan struct{}, 1)}
	if b, err := os.ReadFile(path); err != nil || json.Unmarshal(b, &c.peers) != nil || c.peers == nil {
		c.peers = make(map[ident.NodeID]cachedPeer)
	}
	return c
}

// Record updates the cache from a node's status. It ignores groups that d does not have, so that no node can
// make the cache grow without bound.
func (c *Cache) Record(d *directory.Directory, id ident.NodeID, s *wire.NodeStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	changed := p.Name != s.Name || p.Gossip != s.GossipAddr
	p.Name, p.Gossip = s.Name, s.GossipAddr
	if p.Receipts == nil {
		p.Receipts = make(map[uint32][]byte)
	}
	for _, g := range s.Groups {
		if d == nil || g.Receipt == nil || slices.Equal(g.Receipt, p.Receipts[uint32(g.Group)]) {
			continue
		}
		if _, ok := d.Swarm(g.Group); ok || g.Group == ident.DirectoryGroup {
			p.Receipts[uint32(g.Group)], changed = g.Receipt, true
		}
	}
	c.peers[id] = p
	if changed {
		notify.Wake(c.dirty)
	}
}

// has reports whether a node has ever answered.
func (c *Cache) has(id ident.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.peers[id]
	return ok
}

// Name returns the name that a node reported last, or "".
func (c *Cache) Name(id ident.NodeID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peers[id].Name
}

// GossipAddr returns the gossip address that a node reported last, or "".
func (c *Cache) GossipAddr(id ident.NodeID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peers[id].Gossip
}

// Receipts returns the newest receipt of each of a node's replicas.
func (c *Cache) Receipts(id ident.NodeID) [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.peers[id].Receipts))
}

// Run writes the cache when it has changed, until ctx ends.
func (c *Cache) Run(ctx context.Context) error {
	for {
		select {
		case <-c.dirty:
			c.save()
			_ = retry.Sleep(ctx, CacheInterval)
		case <-ctx.Done():
			if len(c.dirty) > 0 {
				c.save()
			}
			return nil
		}
	}
}

// save ignores errors: the disk's monitor reports a disk that is full, and the next change is saved again.
func (c *Cache) save() {
	c.mu.Lock()
	b, err := json.Marshal(c.peers)
	c.mu.Unlock()
	if err == nil {
		_ = safefile.Replace(c.path, b)
	}
}

package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// Probing a node takes four connections, which is too much for every node at every scrape of the metrics. Scrapes read
// the last results instead, and a round in the background renews those one node at a time.
const (
	probeInterval = 20 * time.Second // between two nodes of a round
	// maxProbeRound shortens that interval in a large cluster. The alert for blocked ports waits twice as long, so that
	// one failed probe does not raise it.
	maxProbeRound = 5 * time.Minute
)

// portCache holds the results of the last probes.
type portCache struct {
	read chan struct{} // requests a round

	mu     sync.Mutex
	checks map[ident.NodeID][]PortCheck // by the other node; those of checkEntry have the zero ID
}

func newPortCache() *portCache {
	return &portCache{read: make(chan struct{}, 1), checks: make(map[ident.NodeID][]PortCheck)}
}

// put stores the results of probes, unless ctx has cut them short.
func (c *portCache) put(ctx context.Context, id ident.NodeID, checks []PortCheck) {
	if ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checks[id] = checks
}

func (c *portCache) get(id ident.NodeID) []PortCheck {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checks[id]
}

// StatusWithCachedPorts is Status for callers that repeat it. It reports the last probe of each port, if there was one.
// As long as it is called, the node renews each probe within about five minutes.
func (n *Node) StatusWithCachedPorts(ctx context.Context) Status {
	notify.Wake(n.ports.read)
	return n.status(ctx, n.cachedPorts)
}

func (n *Node) cachedPorts(_ context.Context, d *directory.Directory,
	_ map[ident.NodeID]*wire.NodeStatus) (checks []PortCheck) {
	if d == nil {
		return n.ports.get(ident.NodeID{})
	}
	for _, e := range n.otherNodes(d) {
		checks = append(checks, n.ports.get(e.ID)...)
	}
	return checks
}

// refreshPorts runs a round of probes whenever the cache has been read, until ctx ends.
func (n *Node) refreshPorts(ctx context.Context) error {
	for {
		select {
		case <-n.ports.read:
			n.probeRound(ctx)
		case <-ctx.Done():
			return nil
		}
	}
}

func (n *Node) probeRound(ctx context.Context) {
	d, _ := n.view.Current()
	if d == nil {
		n.checkEntry(ctx)
		retry.Wait(ctx, nil, probeInterval)
		return
	}
	others := n.otherNodes(d)
	if len(others) == 0 {
		return
	}
	tick := time.NewTicker(min(probeInterval, maxProbeRound/time.Duration(len(others))))
	defer tick.Stop()
	var asked witnessCount
	for _, e := range others {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		limited, cancel := context.WithTimeout(ctx, peers.Timeout)
		answer := n.peers.Ask(limited, []ident.NodeID{e.ID}, wire.Peer.BriefStatus)[e.ID]
		cancel()
		n.checkNode(ctx, e, answer, asked.add(e, answer))
	}
}

package cluster

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/wire"
)

// A node with an empty data directory is new, or all that it had is gone: then it must neither found anything
// nor vote under a name that may have voted. Its key, which may have come back from a copy, does not tell.
// The other nodes do: the directory lists who has registered.

const (
	minPollDelay = 20 * time.Millisecond // between two rounds of questions; it doubles
	maxPollDelay = 2 * time.Second
	// pollWarnAfter is when the log says that nobody knows.
	pollWarnAfter = 10 * time.Second
)

// detectDataLoss returns once the node knows whether it had replicas before, and under which names.
func (n *Node) detectDataLoss(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	blank := make(chan int)
	asking.Go(func() { n.pollDirectories(ctx, blank) })
	for ctx.Err() == nil {
		viewed := n.view.Changes()
		lost, unsure := n.replicaMeta.lossState()
		d, _ := n.view.Current()
		switch {
		case !unsure && (!lost || d != nil || n.hasLog()):
			return nil
		case d != nil:
			_, listed := d.Node(n.id)
			if listed {
				n.cfg.Logger.Warn("the data directory was empty, though this node has run before: its replicas are " +
					"rebuilt from the others")
			}
			return n.replicaMeta.setLost(listed)
		}
		select {
		case <-viewed:
		case nodes := <-blank:
			if !lost && n.cfg.BootstrapExpect > 0 && nodes > n.cfg.BootstrapExpect/2 {
				return n.replicaMeta.setLost(false) // the cluster is as new as this node
			}
		case <-ctx.Done():
		}
	}
	return nil
}

// pollDirectories takes over the directory of any node that has one, and says how many have none, this one
// included, until ctx ends.
func (n *Node) pollDirectories(ctx context.Context, blank chan<- int) {
	reported := false
	for began, pause := time.Now(), minPollDelay; ctx.Err() == nil; pause = min(2*pause, maxPollDelay) {
		nodes, count := n.neighbours.ids(), 1
		limited, cancel := context.WithTimeout(ctx, peers.Timeout)
		for id, a := range n.peers.Ask(limited, nodes, wire.Peer.BriefStatus) {
			if a.DirectoryVersion == 0 {
				count++
			} else {
				n.fetchDirectory(id)
			}
		}
		cancel()
		select {
		case blank <- count:
		case <-ctx.Done():
		}
		if !reported && time.Since(began) > pollWarnAfter {
			reported = true
			n.cfg.Logger.Warn("the data directory is empty, and no node that answers knows the cluster: start the others",
				"answer", count-1)
		}
		retry.Wait(ctx, nil, pause)
	}
}

// hasLog reports whether the node has a log of the directory, which knows its name.
func (n *Node) hasLog() bool {
	logs, err := filepath.Glob(filepath.Join(n.directoryDir(0)+"*", "log"))
	return err == nil && len(logs) > 0
}

// ids are the nodes that gossip sees.
func (n *neighbours) ids() (out []ident.NodeID) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	for id, v := range n.m {
		if v.alive {
			out = append(out, id)
		}
	}
	return out
}

package supervisor

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// A node with an empty data directory is either new or has lost its data. In the second case it must not
// bootstrap a group, nor vote under a name that may have voted before. Its key cannot tell the cases apart,
// since it may come from a backup. The directory can, because it lists every node that has registered.

const (
	minPollDelay = 20 * time.Millisecond // the first delay between two polls; it doubles
	maxPollDelay = 2 * time.Second
	// pollWarnAfter is how long polling may be inconclusive before a warning is logged.
	pollWarnAfter = 10 * time.Second
)

// DetectDataLoss returns once the node knows whether it had replicas before, and under which names.
func (sv *Supervisor) DetectDataLoss(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	blank := make(chan int)
	asking.Go(func() { sv.pollDirectories(ctx, blank) })
	for ctx.Err() == nil {
		viewed := sv.cfg.View.Changes()
		lost, unsure := sv.meta.lossState()
		d, _ := sv.cfg.View.Current()
		switch {
		case !unsure && (!lost || d != nil || sv.hasLog()):
			return nil
		case d != nil:
			_, listed := d.Node(sv.cfg.Self)
			if listed {
				sv.cfg.Logger.Warn("the data directory was empty, though this node has run before: its " +
					"replicas are " +
					"rebuilt from the others")
			}
			return sv.meta.SetLost(listed)
		}
		select {
		case <-viewed:
		case nodes := <-blank:
			if !lost && sv.cfg.BootstrapExpect > 0 && nodes > sv.cfg.BootstrapExpect/2 {
				return sv.meta.SetLost(false) // the cluster is as new as this node
			}
		case <-ctx.Done():
		}
	}
	return nil
}

// pollDirectories adopts the directory of any node that has one. It returns the number of nodes that have
// none, including this one.
func (sv *Supervisor) pollDirectories(ctx context.Context, blank chan<- int) {
	reported := false
	for began, pause := time.Now(), minPollDelay; ctx.Err() == nil; pause = retry.Double(pause, minPollDelay, maxPollDelay) {
		nodes, count := sv.cfg.Neighbours(), 1
		limited, cancel := context.WithTimeout(ctx, peers.Timeout)
		for id, a := range sv.cfg.Peers.Ask(limited, nodes, wire.Peer.BriefStatus) {
			if a.DirectoryVersion == 0 {
				count++
			} else {
				fetching, cancel := context.WithTimeout(ctx, wire.PartTimeout)
				sv.cfg.Peers.FetchFrom(fetching, id)
				cancel()
			}
		}
		cancel()
		select {
		case blank <- count:
		case <-ctx.Done():
		}
		if !reported && time.Since(began) > pollWarnAfter {
			reported = true
			sv.cfg.Logger.Warn("the data directory is empty, and no reachable node knows the cluster: "+
				"start the other nodes, or add the gossip address of one to the setting join",
				"answer", count-1)
		}
		retry.Wait(ctx, nil, pause)
	}
}

// hasLog reports whether the node has a Raft log of the directory, which records the replica's name.
func (sv *Supervisor) hasLog() bool {
	logs, err := filepath.Glob(filepath.Join(sv.DirectoryDir(0)+"*", "log"))
	return err == nil && len(logs) > 0
}

package supervisor

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/peers"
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
				sv.cfg.Logger.Warn("the data directory was empty, though this node has run before: its replicas are " +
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

// pollDirectories takes over the directory of any node that has one, and says how many have none, this one
// included, until ctx ends.
func (sv *Supervisor) pollDirectories(ctx context.Context, blank chan<- int) {
	reported := false
	for began, pause := time.Now(), minPollDelay; ctx.Err() == nil; pause = min(2*pause, maxPollDelay) {
		nodes, count := sv.cfg.Neighbours(), 1
		limited, cancel := context.WithTimeout(ctx, peers.Timeout)
		for id, a := range sv.cfg.Peers.Ask(limited, nodes, wire.Peer.BriefStatus) {
			if a.DirectoryVersion == 0 {
				count++
			} else {
				fetching, cancel := context.WithTimeout(ctx, peers.Timeout)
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
			sv.cfg.Logger.Warn("the data directory is empty, and no node that answers knows the cluster: start the others",
				"answer", count-1)
		}
		retry.Wait(ctx, nil, pause)
	}
}

// hasLog reports whether the node has a log of the directory, which knows its name.
func (sv *Supervisor) hasLog() bool {
	logs, err := filepath.Glob(filepath.Join(sv.DirectoryDir(0)+"*", "log"))
	return err == nil && len(logs) > 0
}

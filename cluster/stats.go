package cluster

import (
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// Stats holds a node's own measurements, for its metrics.
type Stats struct {
	// By Raft group: the times that the node became a candidate, and that it learned of a new leader.
	Elections, LeaderChanges map[ident.SwarmID]uint64

	// Each of these is set while Status reports it as a problem of this node.
	SlowProcessor, SlowDisk, LowMemory, FewDescriptors bool
}

// Stats returns the node's measurements. It uses neither the network nor the disk.
func (n *Node) Stats() Stats {
	s := Stats{
		Elections:      make(map[ident.SwarmID]uint64),
		LeaderChanges:  make(map[ident.SwarmID]uint64),
		SlowProcessor:  time.Duration(n.processor.average.Load()) >= slowSchedule,
		SlowDisk:       n.disk.Slow() > 0 || n.disk.Hung() != nil,
		LowMemory:      memoryProblem("/") != "",
		FewDescriptors: descriptorProblem(rpc.Descriptors()) != "",
	}
	for group, count := range n.elections.Counts() {
		s.Elections[group] = count.Candidacies
		s.LeaderChanges[group] = count.LeaderChanges
	}
	return s
}

// IsDiskFull reports whether an error in a response of Do refuses a write because the swarm's disks are full.
func IsDiskFull(err error) bool { return fault.HasReason(err, reason.ClusterFull) }

// IsFileSpaceFull reports whether an error in a response of Do refuses a file because only messages have space.
func IsFileSpaceFull(err error) bool { return fault.HasReason(err, reason.FileSpaceFull) }

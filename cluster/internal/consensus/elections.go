package consensus

import (
	"maps"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/ident"
)

// Elections counts the elections of a node's replicas, also across their restarts. The zero value is ready, and safe for
// concurrent use.
type Elections struct {
	mu     sync.Mutex
	groups map[ident.SwarmID]ElectionCount
}

// ElectionCount holds the counters of one group.
type ElectionCount struct {
	Candidacies   uint64 // times that the replica became a candidate; its retries do not count
	LeaderChanges uint64 // times that it learned of a leader after having another or none
}

func (e *Elections) observe(group ident.SwarmID, o *raft.Observation) {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	count := e.groups[group]
	switch event := o.Data.(type) {
	case raft.RaftState:
		if event == raft.Candidate {
			count.Candidacies++
		}
	case raft.LeaderObservation:
		if event.LeaderID != "" {
			count.LeaderChanges++
		}
	}
	if e.groups == nil {
		e.groups = make(map[ident.SwarmID]ElectionCount)
	}
	e.groups[group] = count
}

// Counts returns the counters by group.
func (e *Elections) Counts() map[ident.SwarmID]ElectionCount {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.groups)
}

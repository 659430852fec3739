package supervisor

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// condition describes a degraded replica for status.
type condition struct {
	what  string
	since time.Time
}

// SetDegraded marks the node's replica of a group as degraded, with a description for status.
func (sv *Supervisor) SetDegraded(group ident.SwarmID, what string) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	sv.degraded[group] = condition{what, sv.cfg.Clock.Now()}
}

// IsDegraded reports whether the node's replica of a group is damaged or being rebuilt.
func (sv *Supervisor) IsDegraded(group ident.SwarmID) bool {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	_, ok := sv.degraded[group]
	return ok
}

// clearDegraded clears a replica's condition and reports whether it had one.
func (sv *Supervisor) clearDegraded(group ident.SwarmID) bool {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	_, had := sv.degraded[group]
	delete(sv.degraded, group)
	return had
}

// Problems reports the node's degraded and stopped replicas.
func (sv *Supervisor) Problems() (out []string) {
	sv.mu.Lock()
	defer sv.mu.Unlock()
	for group, t := range sv.degraded {
		if _, stopped := sv.stops[group]; !stopped {
			out = append(out, fmt.Sprintf("%s: %s (since %s)", titleOf(group), t.what, t.since.UTC().Format(time.RFC3339)))
		}
	}
	slices.Sort(out)
	// Other nodes get only the beginning of a long text, so the remedy stands alone.
	for _, group := range slices.Sorted(maps.Keys(sv.stops)) {
		why := sv.stops[group].why
		out = append(out, fmt.Sprintf("%s: its replica here is stopped: %v", titleOf(group), why),
			titleOf(group)+": "+sv.remedy(group, why))
	}
	return out
}

// titleOf names a group in a status.
func titleOf(group ident.SwarmID) string {
	if IsDirectory(group) {
		return "directory"
	}
	return "swarm " + group.String()
}

// ErrIfDiskHung returns Unavailable while the disk hangs, so that the caller tries another replica.
func (sv *Supervisor) ErrIfDiskHung(op string) error {
	if err := sv.cfg.Disk.Hung(); err != nil {
		return fault.New(fault.Unavailable, op, "the disk of this node hangs")
	}
	return nil
}

// stateStatus returns the state digests that other replicas compare with theirs.
func stateStatus(g *consensus.Group) *wire.SnapshotStatus {
	own, _ := g.State()
	s := wire.SnapshotStatus(own)
	return &s
}

// GroupStatus returns what any replica reports in the node's status, and its problems.
func (sv *Supervisor) GroupStatus(id ident.SwarmID, g *consensus.Group,
	fsm consensus.FSM) (_ wire.GroupStatus, problems []string) {
	name := titleOf(id)
	if p, ok := rollbackProblem(g); ok {
		problems = append(problems, name+": "+p)
	}
	for _, err := range g.Problems() {
		problems = append(problems, name+": "+err.Error())
	}
	st := g.Stats()
	last := consensus.Position{Index: st.LastIndex}
	if st.Leader.IsZero() { // only then are logs compared, and the term costs a read of the entry
		last = g.LastPosition()
	}
	snapshot, checksum := g.SnapshotChecksum()
	return wire.GroupStatus{Group: statusGroup(id), Leads: g.IsLeader(), Leader: st.Leader,
		Applied: st.Applied, Committed: st.CommitIndex, Last: last.Index, LastTerm: last.Term,
		Snapshot: (*wire.SnapshotStatus)(&snapshot), SnapshotChecksum: checksum,
		State: stateStatus(g), Receipt: sv.issueReceipt(id, fsm)}, problems
}

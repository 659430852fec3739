package groups

import (
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// LastSoleCommit returns the index of the last commit that an account made as the group's only admin, or 0. log is the
// whole log; commits that s has not applied are ignored.
//
// Errors: Stale (the log lacks the head of s), Unavailable (keys of past generations are missing until an admin
// commits), Corrupt and Unauthenticated (the log is not the group's).
func (s *State) LastSoleCommit(log [][]byte, id ident.AccountID) (index uint64, err error) {
	commits, err := s.readLog(log)
	if err != nil {
		return 0, err
	}
	head, sum := s.Head()
	if head == 0 || head > uint64(len(commits)) || commits[head-1].hash != sum {
		return 0, fault.New(fault.Stale, "read group log", "it lacks commit %d", head)
	}
	keys := s.walkBack(commits[:head], &s.grant.all)
	t := &taken{core: newState(s.place, s.self, s.sign, nil).core}
	for _, c := range commits[:head] {
		if m := t.core.member(id); m != nil && m.Role == Admin && t.core.admins() == 1 && c.Kind != KindJoin {
			index = c.Index
		}
		if t, err = s.replayCommit(t, c, keys); err != nil {
			return 0, err
		}
	}
	return index, nil
}

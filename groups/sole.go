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
	err = s.replayAll(log, func(c *commit, before *core, _ *taken, _ *secret) {
		if m := before.member(id); m != nil && m.Role == Admin && before.admins() == 1 && c.Kind != KindJoin {
			index = c.Index
		}
	})
	if err != nil {
		return 0, err
	}
	return index, nil
}

// Review calls visit for each commit that s has applied, with the members before and after it. visit must not modify
// them. log is the whole log.
//
// Errors: Stale, Unavailable, Corrupt and Unauthenticated, as for LastSoleCommit.
func (s *State) Review(log [][]byte, visit func(d *Described, before, after []*Member)) error {
	return s.replayAll(log, func(c *commit, before *core, after *taken, all *secret) {
		if d, err := s.describe(c, after.core.void, all); err == nil { // otherwise it was void
			visit(d, before.members, after.core.members)
		}
	})
}

// replayAll replays log up to the head of s. It calls visit after each commit, with the member secret of its generation.
func (s *State) replayAll(log [][]byte, visit func(c *commit, before *core, after *taken, all *secret)) error {
	commits, err := s.readLog(log)
	if err != nil {
		return err
	}
	head, sum := s.Head()
	if head == 0 || head > uint64(len(commits)) || commits[head-1].hash != sum {
		return fault.New(fault.Stale, "read group log", "it lacks commit %d", head)
	}
	keys := s.walkBack(commits[:head], &s.grant.all)
	t := &taken{core: newState(s.place, s.self, s.sign, nil).core}
	for _, c := range commits[:head] {
		before := t.core
		if t, err = s.replayCommit(t, c, keys); err != nil {
			return err
		}
		visit(c, before, t, keys[c.Generation])
	}
	return nil
}

package groups

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
)

// ReadKeys returns the seeds of the keys that read the group's log, newest first. Nodes that have lost the
// newest generations still accept an earlier one.
func (s *State) ReadKeys() []private.Key {
	keys := []private.Key{s.ReadKey()}
	for g := s.grant.g - 1; g > 0; g-- {
		all, ok := s.keysOf(g, maxGaps)
		if !ok {
			break
		}
		keys = append(keys, (&grant{group: s.group, g: g, all: secret{b: all.b}}).read().key())
	}
	return keys
}

// Common returns how many commits at the start of the whole log s has applied too. Errors: Corrupt and
// Unauthenticated (the log is not the group's), NotFound (s remembers none of its commits).
func (s *State) Common(log [][]byte) (uint64, error) {
	commits, err := s.readLog(log)
	if err != nil {
		return 0, err
	}
	return s.common(commits)
}

func (s *State) common(commits []*commit) (uint64, error) {
	for _, c := range slices.Backward(commits) {
		if sum, ok := s.headAt(c.Index); ok && sum == c.hash {
			return c.Index, nil
		}
	}
	return 0, fault.New(fault.NotFound, "compare group logs", "they differ in more than %d commits", keptHeads)
}

// Rebase returns the account's state on a log that lacks the newest commits of s, as after a restore of the
// cluster. The result is the state after the last common commit or, if no slot of that generation opens, after
// the first later commit with a slot for the account. slots are envelopes of the mailbox, and in is the
// invitation with which the account self-joined, or nil. s is not modified.
//
// Errors: Denied (the log has no slot for these keys), and those of Common.
func (s *State) Rebase(now time.Time, cluster ident.ClusterID, log [][]byte, slots []envelope.Envelope,
	in *Invitation) (*State, error) {
	commits, err := s.readLog(log)
	if err != nil {
		return nil, err
	}
	common, err := s.common(commits)
	if err != nil {
		return nil, err
	}
	byRoot := map[[32]byte][]envelope.Envelope{}
	for _, e := range slots {
		if len(e.Body) >= 32 {
			root := [32]byte(e.Body[:32])
			byRoot[root] = append(byRoot[root], e)
		}
	}
	leaves := s.rebasedLeaves(in)
	for _, c := range rebaseOrder(commits, common) {
		for _, e := range byRoot[c.SlotsRoot] {
			o, err := s.openSlot(c, e.Key, e.Body, leaves)
			if err != nil {
				continue
			}
			// A self-join invitation's slot opens although the log may lack the join.
			if out, err := s.rebaseAt(now, cluster, log, leaves, o, e.Body); err == nil {
				return out, out.applyUpTo(now, log, common)
			}
		}
	}
	return nil, fault.New(fault.Denied, "rebase group", "the log has no slot for these keys")
}

// rebaseOrder returns the commits whose slots Rebase tries: those of the last common generation from the newest
// to the oldest, since a promotion replaces a slot, and then the later ones.
func rebaseOrder(commits []*commit, common uint64) (out []*commit) {
	for _, c := range slices.Backward(commits[:common]) {
		if c.Generation == commits[common-1].Generation {
			out = append(out, c)
		}
	}
	return append(out, commits[common:]...)
}

// rebasedLeaves returns the leaf keys of s, of which the other log may not have superseded any, after the key
// of the self-join invitation.
func (s *State) rebasedLeaves(in *Invitation) []leafKey {
	leaves := slices.Clone(s.leaves)
	for i := range leaves {
		leaves[i].until = 0
	}
	if in == nil || !in.Door || byDoor(leaves) {
		return leaves
	}
	return slices.Insert(leaves, 0, in.DoorKeys(s.self, new(Keys)).leaves[0])
}

// rebaseAt enters the group with the slot o, whose stored form is body, and keeps the day keys that s has of
// earlier generations.
func (s *State) rebaseAt(now time.Time, cluster ident.ClusterID, log [][]byte, leaves []leafKey, o *opened,
	body []byte) (*State, error) {
	if !o.door {
		leaves = ownLeaves(leaves)
	}
	t := &EntryKeys{group: s.group, self: s.self, sign: s.sign, leaves: leaves, at: o.at, index: o.index,
		first: o.day, ck: o.ck}
	out, err := s.shared.Enter(now, cluster, t, nil, log, body)
	if err != nil {
		return nil, err
	}
	earlier := slices.DeleteFunc(s.Clone().chains, func(c chain) bool { return c.live || c.g >= o.g })
	out.chains = slices.Concat(earlier, out.chains)
	return out, nil
}

// applyUpTo applies the commits of the current generation up to an index.
func (s *State) applyUpTo(now time.Time, log [][]byte, index uint64) error {
	for s.core.index < index {
		if err := s.Apply(now, log[s.core.index], nil); err != nil {
			return err
		}
	}
	return nil
}

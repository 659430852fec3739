package groups

import (
	"slices"

	"github.com/starling-swarm/starling/internal/fault"
)

// maxHandover is the maximum size of a handover in bytes, which must fit in a copy to the other devices.
const maxHandover = 4096

// openAsHanded gives the newly entered s the same days as the handover's author. The slot alone may grant
// more or fewer days of the current generation (fewer after a promotion), and grants none of earlier ones.
func (s *State) openAsHanded(t *EntryKeys) error {
	s.chains[0].begin(t.first, &t.ck)
	past, err := extend(nil, t.days)
	if err != nil {
		return err
	}
	if len(past) > 0 && past[len(past)-1].g >= s.grant.g {
		return fault.New(fault.Corrupt, "enter group",
			"the handover has a day key of generation %d, which has not ended", past[len(past)-1].g)
	}
	s.chains = append(past, s.chains...)
	return nil
}

// TakeHandover adds the leaf keys from another device's handover to s, so that s can decrypt slots encrypted
// to them. It ignores the handover's day keys, which only Enter uses.
//
// Errors: Invalid (another group or account), Stale (s and the handover belong to different memberships),
// Corrupt.
func (s *State) TakeHandover(b []byte) error {
	t, err := DecodeHandover(b)
	if err != nil {
		return err
	}
	if t.group != s.group || t.self != s.self {
		return fault.New(fault.Invalid, "take handover", "the handover is for another group or account")
	}
	if t.sign.b != s.sign.b {
		return fault.New(fault.Stale, "take handover",
			"the handover has other member keys: one of the two sets is from an earlier membership")
	}
	for _, l := range ownLeaves(t.leaves) {
		if !slices.ContainsFunc(s.leaves, func(o leafKey) bool { return o.key.b == l.key.b }) {
			s.addLeaf(l)
		}
	}
	return nil
}

// addLeaf inserts a leaf key in order. At the limit it drops the oldest key that never took effect. Two
// devices may generate keys with the same number; only one of them gets into the log.
func (s *State) addLeaf(l leafKey) {
	if len(s.leaves) >= maxOwnLeaves {
		oldest := len(s.leaves) - len(ownLeaves(s.leaves))
		s.leaves = slices.Delete(slices.Clone(s.leaves), oldest+1, oldest+2)
	}
	i := len(s.leaves)
	for i > 0 && s.leaves[i-1].number > l.number {
		i--
	}
	s.leaves = slices.Insert(s.leaves, i, l)
}

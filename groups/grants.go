package groups

import (
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Commits do not hold the capabilities that their requests have delegated. After a repair of the log, those come from the state.

// RepairKey returns the seed of the key with which a member stores the commits up to the head again. All members have it.
func (s *State) RepairKey() private.Key { return s.grant.write().key() }

// WritersOf returns the own keys of the members that a commit has admitted, or none if members share a key.
func (s *State) WritersOf(index uint64) (keys [][32]byte) {
	if s.core.form == FormShared {
		return nil
	}
	for _, m := range s.core.members {
		if m.Joined == index {
			keys = append(keys, m.Sign)
		}
	}
	return keys
}

// Regrant returns the operation that gives the group's mailbox the capabilities of this state.
func (s *State) Regrant(now time.Time) envelope.Regrant {
	var op envelope.Regrant
	_, op.Head = s.Head()
	for i := range s.core.invites {
		in := &s.core.invites[i]
		if in.NotAfter <= unixms.Of(now) {
			continue
		}
		for _, d := range in.delegates() {
			op.Grants = append(op.Grants, d.(envelope.Delegate))
		}
	}
	if s.core.form == FormShared {
		return op
	}
	for _, m := range s.core.members {
		op.Grants = append(op.Grants, ownKey(m.Sign, &core{index: m.Joined, gen: m.JoinedGen}, 0))
	}
	return op
}

package groups

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
)

// Delegates returns the delegations of all open invitations, ordered by serial.
//
// Deprecated: The operations of a [Proposal] include the delegations that its commit needs.
func (s *State) Delegates() []envelope.Delegate {
	var out []envelope.Delegate
	for i := range s.core.invites {
		for _, op := range s.core.invites[i].delegates() {
			out = append(out, op.(envelope.Delegate))
		}
	}
	slices.SortFunc(out, func(a, b envelope.Delegate) int { return cmp.Compare(a.Serial, b.Serial) })
	return out
}

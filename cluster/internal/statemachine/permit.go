package statemachine

import (
	"slices"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// checkPermit returns nil if the permit in r stands in for the mailbox key's signature. box is nil if the
// mailbox does not exist.
func checkPermit(r *envelope.Request, p *envelope.Permit, box *mailbox) *fault.Error {
	switch {
	case !p.Verify(r):
		return errSignature()
	case box != nil && !slices.Contains(p.Replaces, box.authority):
		return stale(box.certsHead(), "the permit does not replace the current authority")
	}
	return nil
}

// permitted reports whether r carries a permit with a valid signature.
func permitted(r *envelope.Request) bool {
	change, _ := r.AuthorityChange()
	return change != nil && change.Permit != nil && change.Permit.Verify(r)
}

package succession

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Release 0.5 leaves no record of a take-over. Its invitations are judged by the claims that a device has read.

// invitingTime is the time that a claimant may need for its invitations. A commit in that time comes too late, so
// that members who get the same invitation decide alike.
const invitingTime = day

// ClaimOf returns an account's newest claim that was due when it sent an invitation.
func (w Watch) ClaimOf(by ident.AccountID, invited unixms.Time) (Claim, bool) {
	for _, c := range slices.Backward(w.Claims) {
		if c.By == by && c.Due() <= invited {
			return c, true
		}
	}
	return Claim{}, false
}

// Unseen returns the latest claim that could have led to an invitation, for a member without keys, which cannot read
// the real one.
func Unseen(by ident.AccountID, invited unixms.Time) Claim {
	return Claim{By: by, At: invited.Add(-Notice)}
}

// Vetoes reports whether an admin's commit, stored at a time, voids a claim whose invitation was stored at another.
func Vetoes(commit unixms.Time, c Claim, invited unixms.Time, keep time.Duration) bool {
	return commit > c.At.Add(-Absence(keep)) && commit <= max(c.Due(), invited.Add(-invitingTime))
}

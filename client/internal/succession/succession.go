// Package succession decides when a member may take over a group whose admins are gone.
//
// Only admins can sign a group's commits, so a take-over continues the group in a successor: a new log that the new
// admin creates, and that the members' devices show as the same conversation. Nodes know nothing of it.
//
// An admin's device commits at least weekly, so the log shows when an admin was last active. After Absence without a
// commit a member can announce a Claim. If Notice passes without a commit, the claimant creates the successor and names
// it in a record. Each device follows that, unless most replicas show a commit that Voids it.
//
// The package is pure, and time is an argument.
package succession

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	day = 24 * time.Hour
	// Notice is the time from a claim until it can take effect.
	Notice = 7 * day
	// Lapse is the time from a claim until another can be made. A claim that has not taken effect by then is void.
	Lapse = 14 * day
	// LeastAbsence is the lower bound of Absence. A record is judged by it, because keep-days can change.
	LeastAbsence = 60 * day
	// maxClaims is the number of claims that a Watch remembers, for a device that reads an invitation late.
	maxClaims = 8
)

// Absence returns the time without an admin's commit after which a group is abandoned. keep is the lifetime of mail: an
// admin who returns within it has missed nothing.
func Absence(keep time.Duration) time.Duration { return max(keep, LeastAbsence) }

// A Claim is a member's announcement that it takes over.
type Claim struct {
	By ident.AccountID
	At unixms.Time // when the nodes stored it
}

// Due returns the time from which the claim can take effect.
func (c Claim) Due() unixms.Time { return c.At.Add(Notice) }

// A Watch is a device's knowledge of a group's admins, from the group's mailbox in order.
type Watch struct {
	Active unixms.Time // when the nodes stored the newest commit of an admin; 0: unknown
	Claims []Claim     `json:",omitempty"` // the valid ones, oldest first
}

// Abandoned reports whether no admin had been active for Absence at a time.
func (w Watch) Abandoned(at unixms.Time, keep time.Duration) bool {
	return w.Active != 0 && at.Sub(w.Active) >= Absence(keep)
}

// Pending returns the claim that has neither lapsed nor been ended by an admin's commit.
func (w Watch) Pending(now unixms.Time) (Claim, bool) {
	if len(w.Claims) == 0 {
		return Claim{}, false
	}
	last := w.Claims[len(w.Claims)-1]
	return last, last.At > w.Active && now.Sub(last.At) < Lapse
}

// Add adds a claim and reports whether it is valid. Of two at once, the first in the mailbox counts.
func (w *Watch) Add(c Claim, keep time.Duration) bool {
	if _, taken := w.Pending(c.At); taken || w.Active != 0 && !w.Abandoned(c.At, keep) {
		return false
	}
	w.Claims = append(w.Claims[max(0, len(w.Claims)+1-maxClaims):], c)
	return true
}

// LastOf returns an account's newest claim.
func (w Watch) LastOf(by ident.AccountID) (Claim, bool) {
	for _, c := range slices.Backward(w.Claims) {
		if c.By == by {
			return c, true
		}
	}
	return Claim{}, false
}

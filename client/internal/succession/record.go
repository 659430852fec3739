package succession

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

// The rules in this file use only the times at which nodes stored entries and commits. They depend neither on when a
// device applies them nor on the cluster's settings, so all members decide alike.

// Margin allows for the clocks of different swarms, and for a request in flight.
const Margin = 10 * time.Minute

// An Entry is an entry of a succession log.
type Entry struct {
	Claim       // its author, and when it was stored
	Record bool // it names a successor; otherwise it is a claim
}

// A Candidate is a record with the claim that announced it, as indexes of a log.
type Candidate struct{ Claim, Record int }

// Candidates returns the records that follow a claim of their author after Notice and within Lapse, in order. The first
// one that is authentic and that no commit voids counts.
func Candidates(log []Entry) (all []Candidate) {
	for i, record := range log {
		if !record.Record {
			continue
		}
		for j, claim := range slices.Backward(log[:i]) {
			if !claim.Record && claim.By == record.By && claim.Due() <= record.At && record.At.Sub(claim.At) <= Lapse {
				all = append(all, Candidate{j, i})
				break
			}
		}
	}
	return all
}

// Voids reports whether an admin's commit voids a record that was stored after a claim. A commit that races the record
// comes too late.
func Voids(commit unixms.Time, c Claim, record unixms.Time) bool {
	return commit > c.At.Add(-LeastAbsence) && commit <= max(c.Due(), record.Add(-Margin))
}

// ClearAfter returns the time before which a group whose admin committed at a time can have no valid record.
func ClearAfter(commit unixms.Time) unixms.Time { return commit.Add(LeastAbsence + Notice - Margin) }

// Clear returns the time before which a log that had no valid record when it was read cannot get one. It is in the past
// while a claim is due.
func Clear(log []Entry, read unixms.Time) unixms.Time {
	until := read.Add(Notice - Margin)
	for _, e := range log {
		if !e.Record && read.Sub(e.At) <= Lapse+Margin {
			until = min(until, e.Due().Add(-Margin))
		}
	}
	return until
}

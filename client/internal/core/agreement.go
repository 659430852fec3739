package core

import "github.com/starling-swarm/starling/internal/envelope"

// An agreement sums up consecutive comparisons of a mailbox that have found no difference. A device that keeps storing copies
// finds more at every comparison, so a caller waits only for what a replica held at one of them.
type agreement struct {
	cursor envelope.Seq // the envelopes up to it are confirmed
	// complete is the number of the last comparison whose replica held nothing after cursor; 0: none.
	complete uint64
	// open is the number of the next one, and end the last sequence number of its replica; 0: none.
	open uint64
	end  envelope.Seq
}

// after returns the agreement that follows a, which may be nil, after a comparison. It is nil after a difference.
func (a *agreement) after(number uint64, v Verdict, cursor, end envelope.Seq) *agreement {
	if v == Agrees {
		return &agreement{cursor: cursor, complete: number}
	}
	if v != Beyond {
		return nil
	}
	next := &agreement{cursor: cursor, open: number, end: end}
	switch {
	case a == nil:
	case a.open == 0:
		next.complete = a.complete
	case cursor >= a.end:
		next.complete = a.open
	default:
		next.complete = a.complete
		next.open, next.end = a.open, a.end
	}
	return next
}

package model

import (
	"slices"
	"time"
)

// never is the end of a span that is still open.
var never = time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)

type span struct{ from, until time.Time }

// spans are the periods in which a condition held.
type spans []span

func (s spans) isOpen() bool {
	return slices.ContainsFunc(s, func(p span) bool { return p.until.Equal(never) })
}

// set records whether the condition holds from now on.
func (s *spans) set(holds bool) {
	if holds && !s.isOpen() {
		*s = append(*s, span{time.Now(), never})
	}
	for i, p := range *s {
		if !holds && p.until.Equal(never) {
			(*s)[i].until = time.Now()
		}
	}
}

func (s spans) overlaps(q span) bool {
	return slices.ContainsFunc(s, func(p span) bool { return !p.from.After(q.until) && !p.until.Before(q.from) })
}

// covering returns the span that contains all of q.
func (s spans) covering(q span) (span, bool) {
	for _, p := range s {
		if !p.from.After(q.from) && !p.until.Before(q.until) {
			return p, true
		}
	}
	return span{}, false
}

// heldFor returns the first time at which the condition has held for d since from without a break, or never.
// It takes an open span to last.
func (s spans) heldFor(d time.Duration, from time.Time) time.Time {
	for _, p := range s {
		end := later(p.from, from).Add(d)
		if end.Before(p.until) {
			return end
		}
	}
	return never
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

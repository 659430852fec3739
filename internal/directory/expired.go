package directory

import (
	"cmp"
	"slices"

	"github.com/starling-swarm/starling/internal/unixms"
)

// Span is a period of time. Until is excluded.
type Span struct{ From, Until unixms.Time }

// ExpiredPeriods lists the periods whose files an admin has deleted, so that devices can tell those from lost ones. They are
// apart from each other, the latest is first, and unused elements are zero.
type ExpiredPeriods [8]Span

// With returns e with a further period. If there is no room, the earliest is left out: its files expire first anyway.
func (e ExpiredPeriods) With(added Span) (out ExpiredPeriods) {
	if added.From >= added.Until {
		return e
	}
	var all []Span
	for _, p := range e {
		if p.Until < added.From || added.Until < p.From {
			all = append(all, p)
		} else {
			added = Span{min(p.From, added.From), max(p.Until, added.Until)}
		}
	}
	all = append(all, added)
	slices.SortFunc(all, func(a, b Span) int { return cmp.Compare(b.Until, a.Until) })
	copy(out[:], all)
	return out
}

// Cover reports whether the times from first to last lie in one period.
func (e ExpiredPeriods) Cover(first, last unixms.Time) bool {
	return slices.ContainsFunc(e[:], func(p Span) bool { return p.From <= first && last < p.Until })
}

// words returns each time as three words, high bits first.
func (e ExpiredPeriods) words() (words []uint16) {
	for _, p := range e {
		for _, t := range []unixms.Time{p.From, p.Until} {
			words = append(words, uint16(t>>32), uint16(t>>16), uint16(t))
		}
	}
	return words
}

// takeWords reads the output of words, and returns the words that follow it.
func (e *ExpiredPeriods) takeWords(words []uint16) []uint16 {
	for i := range e {
		for _, t := range []*unixms.Time{&e[i].From, &e[i].Until} {
			*t = unixms.Time(words[0])<<32 | unixms.Time(words[1])<<16 | unixms.Time(words[2])
			words = words[3:]
		}
	}
	return words
}

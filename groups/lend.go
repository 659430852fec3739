package groups

import (
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// maxLoan bounds the keys of a loan. It covers the default keep-days with a generation a day.
const maxLoan = 200

// LendDays returns the day keys of a member's previous membership from day since on, or nil if s has none. The caller must
// check that the member is entitled to those days.
func (s *State) LendDays(to ident.AccountID, since uint32) []byte {
	stay := s.core.lastStay(to)
	if stay == nil || s.core.member(to) == nil {
		return nil
	}
	return s.lend(since, stay.joinedGen, stay.removedGen)
}

// LendCurrentDays is LendDays for the past generations of a member's current membership. An only admin keeps that when it
// returns with its spare keys.
func (s *State) LendCurrentDays(to ident.AccountID, since uint32) []byte {
	m := s.core.member(to)
	if m == nil {
		return nil
	}
	return s.lend(since, m.JoinedGen, s.core.gen)
}

// LendAllDays returns the keys of all days from since to now, for a member who was entitled to them before it joined. since may
// be zero.
func (s *State) LendAllDays(now, since time.Time) []byte {
	over := s.Clone()
	for i := range over.chains {
		over.chains[i].retire(Day(now))
	}
	var first uint32
	if !since.IsZero() {
		first = Day(since)
	}
	days := over.allPastDays(first)
	return loanOf(days[:min(len(days), maxLoan)])
}

// lend encodes the day keys from day since on, of the generations from first up to but not including end.
func (s *State) lend(since uint32, first, end ident.GroupGeneration) []byte {
	days := slices.DeleteFunc(s.pastDays(since), func(d pastDay) bool { return d.g < first || d.g >= end })
	return loanOf(days)
}

func loanOf(days []pastDay) []byte {
	if len(days) == 0 {
		return nil
	}
	var b cryptobyte.Builder
	addDays(&b, days)
	return b.BytesOrPanic()
}

// Readmits reports whether a commit that s has applied granted an account's request to rejoin, as opposed to one to join.
func (s *State) Readmits(commit []byte, id ident.AccountID) bool {
	c, err := decodeCommit(commit)
	if err != nil || c.Kind != KindAdd {
		return false
	}
	all, known := s.keysOf(c.Generation, wordGenerations)
	if sum, applied := s.headAt(c.Index); !known || !applied || sum != c.hash {
		return false
	}
	p, err := s.open(c, all)
	if err != nil {
		return false
	}
	ch, err := decodeChange(c.Kind, p.change)
	rejoins := func(a Addition) bool { return a.Member.Account == id && a.Serial == 0 && a.Replaces != 0 }
	return err == nil && slices.ContainsFunc(ch.Adds, rejoins)
}

// BorrowDays returns a function that is like Open, but uses only the keys from another member's LendDays. Wrong keys cannot
// forge a message, because authors sign theirs. Errors: Corrupt.
func (s *State) BorrowDays(lent []byte) (open func(blob []byte) (*Message, error), err error) {
	in := cryptobyte.String(lent)
	days, ok := readDays(&in, maxLoan)
	if !ok || !in.Empty() {
		return nil, fault.New(fault.Corrupt, "read day keys", "malformed")
	}
	borrower := s.Clone()
	borrower.chains, err = extend(nil, days)
	if err != nil {
		return nil, err
	}
	return borrower.Open, nil
}

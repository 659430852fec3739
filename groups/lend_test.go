package groups

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/internal/fault"
)

// A loan is a group in which the borrower is a member for the third time.
type loan struct {
	lender, borrower *user
	previous         []written // the messages of its second membership
	others           []written // those before and after, some on the same days
}

func newLoan(t fataler) (l loan) {
	t.Helper()
	b, alice := found(t, 1)
	write := func() {
		l.others = append(l.others, written{Day(b.now), alice.Generation(), say(t, b, alice, "other")})
	}
	remove := func() {
		b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, accountOf(2))})
		write()
		b.commit(t, alice, Change{Kind: KindRekey})
	}
	b.admit(t, alice, 2, 0)
	write()
	remove()
	b.admit(t, alice, 2, 0)
	l.previous = b.chronicle(t, alice)
	remove()
	l.lender, l.borrower = alice, b.admit(t, alice, 2, 0)
	write()
	return l
}

func encodeLoan(days ...pastDay) []byte {
	var b cryptobyte.Builder
	addDays(&b, days)
	return b.BytesOrPanic()
}

func TestLoanOpensOnlyThePreviousMembershipFromItsDay(t *testing.T) {
	l := newLoan(t)
	before := l.borrower.Marshal()
	for since := Day(start); since <= l.previous[len(l.previous)-1].day; since++ {
		open, err := l.borrower.BorrowDays(l.lender.LendDays(l.borrower.id, since))
		if err != nil {
			t.Fatalf("borrow since day %d: %v", since, err)
		}
		for i, w := range slices.Concat(l.previous, l.others) {
			var want error
			if i >= len(l.previous) || w.day < since {
				want = fault.Denied
			}
			if _, err := open(w.blob); !errors.Is(err, want) {
				t.Errorf("loan since day %d, message of day %d and generation %d: got %v, want %v", since, w.day, w.g, err, want)
			}
		}
	}
	if !bytes.Equal(l.borrower.Marshal(), before) {
		t.Error("borrowing changed the borrower's state")
	}
}

func TestNothingIsLentWithoutAPreviousAndACurrentMembership(t *testing.T) {
	b, alice := found(t, 1)
	member, removed := b.admit(t, alice, 2, 0), b.admit(t, alice, 3, 0)
	b.commit(t, alice, Change{Kind: KindRemove, Targets: target(alice, removed.id)})
	for name, u := range map[string]*user{"first membership": member, "removed": removed, "stranger": newUser(t, 4)} {
		if got := alice.LendDays(u.id, 0); got != nil {
			t.Errorf("%s: got %d bytes, want nil", name, len(got))
		}
	}
}

func TestMalformedLoanIsRefused(t *testing.T) {
	_, alice := found(t, 1)
	var many []pastDay
	for day := uint32(maxLoan + 1); day > 0; day-- {
		many = append(many, pastDay{g: 1, day: day})
	}
	valid := encodeLoan(many[1:]...)
	if _, err := alice.BorrowDays(valid); err != nil {
		t.Fatalf("the largest loan: %v", err)
	}
	for name, lent := range map[string][]byte{
		"empty":            nil,
		"truncated":        valid[:len(valid)-1],
		"trailing byte":    append(slices.Clone(valid), 0),
		"too many keys":    encodeLoan(many...),
		"generation 0":     encodeLoan(pastDay{day: 1}),
		"day out of range": encodeLoan(pastDay{g: 1, day: maxDay + 1}),
		"repeated day":     encodeLoan(many[0], many[0]),
		"wrong order":      encodeLoan(many[1], many[0]),
		"missing day":      encodeLoan(many[0], many[2]),
	} {
		if open, err := alice.BorrowDays(lent); open != nil || !errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: got %v, want corrupt and no function", name, err)
		}
	}
}

func FuzzBorrowDays(f *testing.F) {
	l := newLoan(f)
	f.Add(l.lender.LendDays(l.borrower.id, 0))
	f.Add(encodeLoan())
	f.Add(encodeLoan(pastDay{g: l.others[0].g, day: l.others[0].day})) // a wrong key
	f.Fuzz(func(t *testing.T, lent []byte) {
		open, err := l.borrower.BorrowDays(lent)
		if err != nil {
			if !errors.Is(err, fault.Corrupt) {
				t.Errorf("got %v, want corrupt", err)
			}
			return
		}
		for _, w := range l.others {
			if _, err := open(w.blob); err == nil {
				t.Errorf("opened a message of generation %d, whose keys were not lent", w.g)
			}
		}
	})
}

func TestLoanOfTheCurrentMembershipOpensNoEarlierOne(t *testing.T) {
	l := newLoan(t)
	if got := l.lender.LendCurrentDays(l.borrower.id, 0); got != nil {
		t.Errorf("got %d bytes for a member that joined in this generation, want none", len(got))
	}
}

package groups

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// repeat has a user store a message of nine days ago, and returns it with what an admin then withholds.
func (b *mailbox) repeat(t *testing.T, by *user) ([]byte, Withheld) {
	t.Helper()
	blob, err := by.SealSent(rand.Reader, b.now, unixms.Of(b.now.Add(-9*aDay)), ident.MessageID{1}, []byte("old"))
	if err != nil {
		t.Fatal(err)
	}
	m, err := by.Open(blob)
	if err != nil {
		t.Fatal(err)
	}
	all, _ := NoteRepetition(nil, m)
	return blob, Withheld{Repetitions: all, StandingAfter: unixms.Of(b.now.Add(365 * aDay))}
}

func TestHistoryLacksTheKeyOfAnOlderRepetition(t *testing.T) {
	const standing = 1000 * aDay
	for name, c := range map[string]struct {
		days          uint16
		life          time.Duration
		before, after bool // a generation begins before or after the invitation
		reads         bool
	}{
		"current generation":      {days: 7, life: aDay},
		"past generation":         {days: 7, life: aDay, before: true},
		"slot of a later rekey":   {days: 7, life: aDay, after: true},
		"history that covers it":  {days: 14, life: aDay, reads: true},
		"member of a predecessor": {days: 7, life: standing, reads: true},
	} {
		t.Run(name, func(t *testing.T) {
			b, alice := found(t, 1)
			old, withheld := b.repeat(t, alice)
			commit := func(ch Change) {
				p, err := alice.ProposeWithout(rand.Reader, b.now, ch, withheld)
				if err != nil || p.OpensToday {
					t.Fatalf("got %v and %+v, want a commit that needs no rekey", err, p)
				}
				if !b.store(p) {
					t.Fatal("the commit lost a race")
				}
				b.mustSync(t, alice)
			}
			b.now = b.now.Add(aDay)
			later := say(t, b, alice, "later")
			if c.before {
				commit(Change{Kind: KindRekey})
			}
			u := newUser(t, 2)
			ch, seed, err := NewBoundInvite(rand.Reader, b.now.Add(c.life), c.days, []ident.AccountID{u.id})
			if err != nil {
				t.Fatal(err)
			}
			commit(ch)
			in := invitation(t, alice, ch.Invite.Serial, GuestSeed(seed, u.id))
			if c.after {
				commit(Change{Kind: KindRekey})
			}
			b.comeIn(t, u, in)
			b.takeGuestHistory(t, u, in)
			if _, err := u.Open(old); (err == nil) != c.reads {
				t.Errorf("the repetition: got %v, want readable %t", err, c.reads)
			}
			if _, err := u.Open(later); err != nil {
				t.Errorf("a message of the next day: %v", err)
			}
		})
	}
}

func TestRepetitionOfTodayNeedsAGenerationFirst(t *testing.T) {
	b, alice := found(t, 1)
	_, withheld := b.repeat(t, alice)
	ch, _, err := NewBoundInvite(rand.Reader, b.now.Add(aDay), 7, []ident.AccountID{accountOf(2)})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		p, err := alice.ProposeWithout(rand.Reader, b.now, ch, withheld)
		if err != nil {
			t.Fatal(err)
		}
		if p.OpensToday != want {
			t.Errorf("generation %d: got OpensToday %t, want %t", alice.Generation(), p.OpensToday, want)
		}
		b.commit(t, alice, Change{Kind: KindRekey})
	}
}

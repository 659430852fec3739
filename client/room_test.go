package client_test

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestOwnerIsWarnedOnceOfAFillingMailbox has the nodes say how full a mailbox is, every six hours.
func TestOwnerIsWarnedOnceOfAFillingMailbox(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		net := &tapped{}
		alice := createTapped(t, m, "Alice", net)
		for _, look := range []struct {
			filled uint8
			told   bool
		}{{79, false}, {83, true}, {90, false}, {75, false}, {85, false}, {60, false}, {80, true}} {
			net.tap(func(_ string, r *envelope.Request, resp *envelope.Response) error {
				for i := range resp.Results {
					if info := resp.Results[i].Info; info != nil {
						info.Filled = look.filled
					}
				}
				return nil
			})
			told := alice.Events()
			time.Sleep(6 * time.Hour)
			must(t, alice.Round(patient(t)))
			told.Close()
			n := 0
			for {
				e, err := told.Next(t.Context())
				if err != nil {
					break
				}
				if e.Kind == client.EventNotice && strings.Contains(e.Text, "% full") {
					n++
				}
			}
			if n > 1 || (n == 1) != look.told {
				t.Errorf("at %d %%: told %d times, want %v", look.filled, n, look.told)
			}
		}
	})
}

// TestFetchedMailLeavesTheMailbox lets days pass after mail came to an account of two devices, one of which
// is away: it goes once both have it.
func TestFetchedMailLeavesTheMailbox(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		tablet := link(t, m, alice, words, "tablet")
		must(t, tablet.Idle(patient(t)))
		tablet.stop()
		held := func() int { return len(m.Held(mailboxOf(t, m, alice.id()), envelope.Inbox)) }
		before := held()
		for _, text := range []string{"one", "two", "three"} {
			must(t, bob.stored(t, alice, text))
		}
		time.Sleep(3 * 24 * time.Hour)
		if got := held(); got < before+3 {
			t.Fatalf("%d envelopes while the tablet is away, want the three messages at least", got)
		}
		tablet = tablet.reopen(t)
		tablet.message(t, "three")
		time.Sleep(3 * 24 * time.Hour)
		if got := held(); got > 0 {
			t.Errorf("%d envelopes after both devices have fetched, want none", got)
		}
	})
}

// TestMailLeavesACrowdedMailboxOnceAllHaveIt: its keys are still there, but new mail needs the room more.
func TestMailLeavesACrowdedMailboxOnceAllHaveIt(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		net := &tapped{}
		alice := createTapped(t, m, "Alice", net)
		bob, _ := create(t, m, "Bob")
		held := func() int { return len(m.Held(mailboxOf(t, m, alice.id()), envelope.Inbox)) }
		look := func(filled uint8) {
			t.Helper()
			net.tap(func(_ string, _ *envelope.Request, resp *envelope.Response) error {
				for i := range resp.Results {
					if info := resp.Results[i].Info; info != nil {
						info.Filled = filled
					}
				}
				return nil
			})
			time.Sleep(6 * time.Hour)
			must(t, alice.Round(patient(t)))
		}
		for _, text := range []string{"one", "two", "three"} {
			must(t, bob.stored(t, alice, text))
			time.Sleep(time.Second)
		}
		alice.message(t, "three")
		look(49)
		if held() < 3 {
			t.Fatalf("%d envelopes are left while there is room, want the three messages at least", held())
		}
		look(50)
		if held() > 1 {
			t.Errorf("%d envelopes are left, want the newest at most", held())
		}
		must(t, bob.stored(t, alice, "four"))
		alice.message(t, "four")
	})
}

package client_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestTimerRunsFromWhenItIsStored writes a message that disappears after a minute, without a cluster for an
// hour.
func TestTimerRunsFromWhenItIsStored(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		phone, tablet, bob := couple(t, m, &gate)
		for _, timer := range []client.Timer{{After: time.Minute}, {After: time.Minute, AfterRead: true}} {
			gate.Store(false)
			s, err := phone.Send(t.Context(), bob.id(), client.Outgoing{Text: "brief", Expire: &timer})
			must(t, err)
			time.Sleep(time.Hour)
			if got, ok := phone.only(t, s.ID); !ok || got.State != client.StateQueued || !got.ExpiresAt.IsZero() {
				t.Errorf("a queued message has become %+v", got)
			}
			gate.Store(true)
			_, err = phone.Message(client.Ref{Author: phone.id(), ID: s.ID}).Resend(t.Context())
			must(t, err)
			bob.message(t, "brief")
			must(t, phone.FlushDocuments(patient(t))) // own devices hear at once, too
			tablet.message(t, "brief")
			_, err = bob.Conversation(phone.id()).MarkRead(patient(t))
			must(t, err)
			time.Sleep(2 * time.Minute)
			for _, d := range []*device{phone, tablet, bob} {
				if _, ok := d.only(t, s.ID); ok {
					t.Errorf("%s still has it", d.cfg.Label)
				}
			}
		}
	})
}

// The sending device stays offline, so only the receipt tells its sibling that the message was stored.
func TestReceiptStartsTheTimerOnASibling(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		phone, tablet, bob := couple(t, m, &gate)
		gate.Store(false)
		const timer = 3 * time.Hour
		for _, tt := range []struct {
			name           string
			early          bool          // the receipt arrives before the queued message
			stored, starts time.Duration // after sending: the receipt's time, and the start of the timer
		}{
			{"early receipt", true, time.Minute, time.Minute},
			{"receipt fetched late", false, time.Minute, time.Minute},
			{"receipt dated before the message", false, -2 * time.Hour, 0},
			{"receipt dated in the future", false, 2 * time.Hour, time.Hour},
		} {
			s, err := phone.Send(t.Context(), bob.id(), client.Outgoing{Text: tt.name,
				Expire: &client.Timer{After: timer}})
			must(t, err)
			time.Sleep(time.Hour)
			if tt.early {
				must(t, tablet.ApplyReceipt(bob.id(), s.ID, s.QueuedAt.Add(tt.stored)))
			}
			must(t, tablet.ShowQueuedFrom(phone.Client, s.ID))
			if !tt.early {
				must(t, tablet.ApplyReceipt(bob.id(), s.ID, s.QueuedAt.Add(tt.stored)))
			}
			want := s.QueuedAt.Add(tt.starts + timer)
			if got, _ := tablet.only(t, s.ID); got.ExpiresAt.Sub(want).Abs() > time.Second {
				t.Errorf("%s: got the expiry %v, want %v", tt.name, got.ExpiresAt, want)
			}
			time.Sleep(time.Until(want) + time.Minute)
			if _, ok := tablet.only(t, s.ID); ok {
				t.Errorf("%s: the message has not disappeared", tt.name)
			}
		}
	})
}

// TestMessageReadAndRemovedElsewhereIsNotAnnounced: a device was away while another one read messages that disappear a
// while after that.
func TestMessageReadAndRemovedElsewhereIsNotAnnounced(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		phone, tablet, bob := couple(t, m, &gate)
		must(t, tablet.Idle(patient(t)))
		tablet.stop()
		says := func(text string) {
			_, err := bob.Send(t.Context(), phone.id(), client.Outgoing{Text: text,
				Expire: &client.Timer{After: time.Hour, AfterRead: true}})
			must(t, err)
			phone.message(t, text)
		}
		reads := func() {
			_, err := phone.Conversation(bob.id()).MarkRead(patient(t))
			must(t, err)
			must(t, phone.FlushDocuments(patient(t)))
		}
		says("long gone")
		reads()
		time.Sleep(50 * time.Minute)
		says("not gone yet")
		reads()
		time.Sleep(20 * time.Minute)
		says("not read")

		tablet = tablet.reopen(t)
		for _, want := range []string{"not gone yet", "not read"} {
			got := tablet.next(t, "a message", func(e client.Event) bool { return e.Kind == client.EventMessage })
			if got.Message.Text != want {
				t.Errorf("got %q as news, want %q", got.Message.Text, want)
			}
		}
		if got, want := tablet.texts(t, bob.id()), phone.texts(t, bob.id()); !slices.Equal(got, want) {
			t.Errorf("the tablet has %q, the phone %q", got, want)
		}
		time.Sleep(45 * time.Minute)
		if got := tablet.texts(t, bob.id()); slices.Contains(got, "not gone yet") ||
			!slices.Contains(got, "not read") {
			t.Errorf("an hour after reading the tablet has %q", got)
		}
	})
}

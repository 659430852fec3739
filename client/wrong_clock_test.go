package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const year = 365 * 24 * time.Hour

func onOneNode(t *testing.T, story func(t *testing.T, w *swarmtest.World)) {
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Swarms: 1}, story)
}

// withTwoContacts plays a story on one node. Alice's host is named "alice".
func withTwoContacts(t *testing.T, story func(t *testing.T, w *swarmtest.World, alice, bob *device)) {
	onOneNode(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := createIn(t, w, "alice"), createIn(t, w, "bob")
		befriend(t, alice, bob)
		story(t, w, alice, bob)
	})
}

// restartWithClock starts the device again, with a clock that is wrong by skew.
func (d *device) restartWithClock(t *testing.T, skew time.Duration) *device {
	t.Helper()
	d.cfg.Clock = func() time.Time { return time.Now().Add(skew) }
	return d.reopen(t)
}

// finds reports whether any listing of the device has a text.
func (d *device) finds(t *testing.T, text string) bool {
	t.Helper()
	listed, err := d.Messages(t.Context(), client.Filter{})
	must(t, err)
	found, err := d.Search(t.Context(), client.Search{Text: text})
	must(t, err)
	rows, err := d.ListConversations(t.Context(), client.ConversationFilter{Hidden: true})
	must(t, err)
	isLast := func(c client.Conversation) bool { return c.LastText == text }
	hasText := func(m client.Message) bool { return m.Text == text }
	return slices.ContainsFunc(listed, hasText) || len(found) > 0 || slices.ContainsFunc(rows, isLast)
}

func sendDisappearing(t *testing.T, from, to *device, text string, after time.Duration) {
	t.Helper()
	must(t, from.Conversation(to.id()).SetTimer(patient(t), client.Timer{After: after}))
	from.send(t, to.id(), text)
	to.message(t, text)
}

func TestRejectedClockHidesDisappearingMessagesAndKeepsThem(t *testing.T) {
	testenv.Extended(t)
	withTwoContacts(t, func(t *testing.T, _ *swarmtest.World, alice, bob *device) {
		sendDisappearing(t, bob, alice, "door code", 28*24*time.Hour)
		alice = alice.restartWithClock(t, year)
		for _, pause := range []time.Duration{0, 3 * time.Minute} {
			time.Sleep(pause)
			if alice.finds(t, "door code") {
				t.Errorf("the message is shown after %v, although it has expired by the device's clock", pause)
			}
		}
		if alice = alice.restartWithClock(t, 0); !alice.finds(t, "door code") {
			t.Error("the message is gone after the clock is set")
		}
	})
}

func TestClockThatIsHoursAheadErasesNothing(t *testing.T) {
	testenv.Extended(t)
	withTwoContacts(t, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
		sendDisappearing(t, bob, alice, "door code", time.Hour)
		w.Net.Shape(memnet.Quality{Delay: time.Millisecond}) // or the cluster may tell the time before anything is hidden
		alice = alice.restartWithClock(t, 3*time.Hour)
		alice.next(t, "the message's return", func(e client.Event) bool {
			return e.Kind == client.EventUpdate && e.Message.Text == "door code"
		})
		if !alice.finds(t, "door code") {
			t.Error("the message is not shown, although the cluster has told the time")
		}
	})
}

func TestExpiredMessagesAreErasedWithoutTheClustersAnswer(t *testing.T) {
	testenv.Extended(t)
	for name, runs := range map[string][]time.Duration{
		"one long run":   {40 * time.Second},
		"two short runs": {time.Second, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withTwoContacts(t, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
				sendDisappearing(t, bob, alice, "door code", 28*24*time.Hour)
				w.Net.Partition("alice")
				for _, length := range runs {
					alice = alice.restartWithClock(t, year)
					time.Sleep(length)
					alice.stop()
					time.Sleep(time.Minute)
				}
				if alice = alice.restartWithClock(t, 0); alice.finds(t, "door code") {
					t.Error("the message was kept, although no node has rejected the clock")
				}
			})
		})
	}
}

func TestMessageWrittenWithAClockAheadKeepsItsPlace(t *testing.T) {
	testenv.Extended(t)
	for _, skew := range []time.Duration{5 * time.Minute, 3 * time.Hour, year} {
		t.Run(skew.String(), func(t *testing.T) {
			withTwoContacts(t, func(t *testing.T, w *swarmtest.World, alice, bob *device) {
				heal := w.Net.Partition("alice")
				alice = alice.restartWithClock(t, skew)
				alice.send(t, bob.id(), "m1")
				alice.send(t, bob.id(), "m2")
				heal()
				alice = alice.restartWithClock(t, 0)
				bob.message(t, "m2")
				for i, d := range []*device{bob, alice, bob} {
					text, other := []string{"m3", "m4", "m5"}[i], []*device{alice, bob, alice}[i]
					d.send(t, other.id(), text)
					other.message(t, text)
				}
				for _, d := range []*device{alice, bob} {
					all, err := d.Messages(t.Context(), client.Filter{Newest: true, Limit: 5})
					must(t, err)
					var got []string
					for _, m := range all {
						got = append(got, m.Text)
					}
					if want := []string{"m1", "m2", "m3", "m4", "m5"}; !slices.Equal(got, want) {
						t.Errorf("%s shows %q, want %q", d.Account().Name, got, want)
					}
				}
			})
		})
	}
}

package stories

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestLinkedDeviceSeesTheHistory(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		alice.writes(t, bob.id(), "one")
		bob.gets(t, "one")
		bob.writes(t, alice.id(), "two")
		alice.gets(t, "two")

		phone := alice.link(t, w, "alice-phone")
		phone.next(t, "the whole history", func(e client.Event) bool {
			return e.Kind == client.EventHistory && !e.History.Outgoing && e.History.Done
		})
		if got := phone.texts(t, bob.id().String()); !slices.Equal(got, []string{"one", "two"}) {
			t.Errorf("history on the phone: got %q, want one and two", got)
		}

		// From here on both devices have everything, whoever writes.
		phone.writes(t, bob.id(), "three")
		bob.gets(t, "three")
		alice.gets(t, "three")
		bob.writes(t, alice.id(), "four")
		alice.gets(t, "four")
		phone.gets(t, "four")
	})
}

// TestJoinedDeviceSuspectsNoReplica: what a device compares from its first minute on is its account's mailbox.
func TestJoinedDeviceSuspectsNoReplica(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		phone := alice.join(t, w, "alice-phone")
		bob.writes(t, alice.id(), "one")
		phone.gets(t, "one")
		time.Sleep(5 * time.Minute) // in which it asks a second replica
	})
}

// TestDevicesShowTheSameConversation: questions of one device and their answers, what another one wrote
// offline, and receipts that overtake the messages that they are for.
func TestDevicesShowTheSameConversation(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		phone := alice.link(t, w, "alice-phone")
		alice.knows(t, bob)
		var want []string
		for i := range 4 {
			q, a := fmt.Sprint("question ", i), fmt.Sprint("answer ", i)
			alice.writes(t, bob.id(), q)
			bob.gets(t, q)
			bob.writes(t, alice.id(), a)
			alice.gets(t, a)
			want = append(want, q, a)
		}
		_, err := bob.Conversation(alice.id()).MarkRead(patient(t))
		must(t, "read", err)
		phone.gets(t, "answer 3")
		phone.stop()
		c, err := client.Open(phone.cfg)
		must(t, "open offline", err)
		_, err = c.Send(patient(t), bob.id(), client.Outgoing{Text: "written offline"})
		must(t, "write offline", err)
		must(t, "close", c.Close())
		time.Sleep(time.Minute)
		alice.writes(t, bob.id(), "written a minute later")
		bob.gets(t, "written a minute later")
		phone.reopen(t)
		alice.gets(t, "written offline")
		phone.gets(t, "written a minute later")
		want = append(want, "written offline", "written a minute later")
		for _, d := range []*device{alice, phone} {
			if got := d.texts(t, bob.id().String()); !slices.Equal(got, want) {
				t.Errorf("%s shows %q, want %q", d.cfg.Label, got, want)
			}
			all, err := d.Messages(patient(t), client.Filter{Conversation: bob.id().String(), Limit: 8})
			must(t, "messages", err)
			for _, m := range all {
				if m.Mine && m.State != client.StateRead {
					t.Errorf("%s shows %q as %v, want it read", d.cfg.Label, m.Text, m.State)
				}
			}
			list, err := d.Conversations(patient(t))
			must(t, "conversations", err)
			if len(list) == 0 || list[0].LastText != "written a minute later" {
				t.Errorf("%s lists %+v, want what was written last", d.cfg.Label, list)
			}
		}
	})
}

// TestRemovedContactIsGoneOnAllDevices: whatever another device, which was offline, did to them meanwhile;
// but whom it wrote to is a contact again.
func TestRemovedContactIsGoneOnAllDevices(t *testing.T) {
	testenv.Extended(t)
	testenv.NoRace(t)
	t.Parallel()
	for _, wrote := range []bool{false, true} {
		t.Run(fmt.Sprint("written to ", wrote), func(t *testing.T) {
			swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				phone := alice.link(t, w, "alice-phone")
				alice.knows(t, bob)
				bob.knows(t, alice)
				must(t, "timer", alice.Conversation(bob.id()).SetTimer(patient(t), client.Timer{After: time.Hour}))
				alice.writes(t, bob.id(), "hello")
				phone.gets(t, "hello")
				phone.stop()
				must(t, "remove", alice.Contact(bob.id()).Remove(patient(t)))
				time.Sleep(time.Minute)

				c, err := client.Open(phone.cfg)
				must(t, "open offline", err)
				must(t, "pin", c.Conversation(bob.id()).Pin(patient(t)))
				must(t, "name", c.Contact(bob.id()).SetNick(patient(t), "bobby"))
				if wrote {
					_, err = c.Send(patient(t), bob.id(), client.Outgoing{Text: "are you there?"})
					must(t, "write", err)
				}
				must(t, "close", c.Close())
				phone.reopen(t)
				time.Sleep(time.Minute)

				for _, d := range []*device{alice, phone} {
					got, err := d.Contacts(patient(t))
					must(t, "contacts", err)
					switch {
					case !wrote && len(got) > 0:
						t.Errorf("%s still has %+v", d.cfg.Label, got)
					case wrote && (len(got) != 1 || !got[0].Approved):
						t.Errorf("%s has %+v, want who was written to", d.cfg.Label, got)
					}
					list, err := d.Conversations(patient(t))
					must(t, "conversations", err)
					if !wrote && len(list) > 0 {
						t.Errorf("%s still lists %+v", d.cfg.Label, list)
					}
				}
				alice.knows(t, bob)
				if c, err := alice.Conversation(bob.id()).Get(patient(t)); err != nil || c.Timer.After != 0 {
					t.Errorf("added again: got timer %v, %v, want none", c.Timer, err)
				}
			})
		})
	}
}

// TestLastMessageOfARemovedContactIsARequestEverywhere: one device had it as an ordinary message before it
// learned of the removal.
func TestLastMessageOfARemovedContactIsARequestEverywhere(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, swarmtest.ForClients(t), func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		phone := alice.link(t, w, "alice-phone")
		alice.knows(t, bob)
		bob.knows(t, alice)
		time.Sleep(time.Minute)
		alice.stop()
		bob.writes(t, alice.id(), "one more thing")
		phone.gets(t, "one more thing")
		c, err := client.Open(alice.cfg)
		must(t, "open offline", err)
		must(t, "remove", c.Contact(bob.id()).Remove(patient(t)))
		must(t, "close", c.Close())
		alice.reopen(t)
		time.Sleep(time.Minute)
		for _, d := range []*device{alice, phone} {
			got, err := d.Requests(patient(t))
			must(t, "requests", err)
			if len(got) != 1 || got[0].Last.Text != "one more thing" {
				t.Errorf("%s has requests %+v, want one", d.cfg.Label, got)
			}
		}
	})
}

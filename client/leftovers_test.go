package client_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

func wantLeftovers(t *testing.T, d *device, want ...string) {
	t.Helper()
	all, err := d.Devices(t.Context())
	must(t, err)
	var got []string
	for _, l := range all.Leftovers {
		got = append(got, fmt.Sprint(l.Kind, ":", l.Name, ":", l.Undone))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the leftovers %q, want %q", got, want)
	}
}

// meddle changes what an intruder would.
func (d *device) meddle(t *testing.T, friend, accomplice *device) {
	t.Helper()
	must(t, d.SetSetting(t.Context(), "calls", false))
	must(t, d.Contact(friend.id()).Block(t.Context()))
	_, err := d.AddContact(patient(t), accomplice.id(), "Bank")
	must(t, err)
	_, err = d.Contact(accomplice.id()).Verify(patient(t), "")
	must(t, err)
	_, err = d.Schedule(t.Context(), accomplice.id(), client.Outgoing{Text: "I owe you"}, time.Now().Add(10*time.Minute))
	must(t, err)
	d.backUp(t)
	time.Sleep(time.Minute)
}

func TestOwnerWhoTakesTheAccountBackIsAsked(t *testing.T) {
	testenv.Extended(t)
	for name, takeBack := range map[string]func(t *testing.T, owner, thief *device, words string) *device{
		"expel": func(t *testing.T, owner, thief *device, words string) *device {
			must(t, owner.Device(thief.Account().Device).Expel(patient(t), words))
			time.Sleep(time.Minute)
			owner.stop()
			return owner.reopen(t)
		},
		"restore": func(t *testing.T, owner, _ *device, words string) *device {
			owner.stop()
			c, _, err := client.Restore(patient(t), owner.cfg, words, client.RestoreOptions{NoWait: true})
			must(t, err)
			owner = run(t, c, owner.cfg)
			time.Sleep(time.Hour)
			if err := owner.AnswerLeftovers(t.Context(), true); !errors.Is(err, client.ErrNotFound) {
				must(t, err)
			}
			return owner
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, words := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				eve, _ := create(t, m, "Eve")
				_, err := alice.AddContact(patient(t), bob.id(), "Bobby")
				must(t, err)
				alice.note(t, "secret")
				thief := recovered(t, m, words, "thief")
				thief.meddle(t, bob, eve)
				thief.stop()
				time.Sleep(time.Hour)

				alice = takeBack(t, alice, thief, words)
				time.Sleep(9 * time.Hour)
				wantLeftovers(t, alice, "scheduled:I owe you:true", "verification:Bank:true", "setting:calls:true",
					"block:Bobby:false", "contact:Bank:false")
				settings, err := alice.Settings(t.Context())
				must(t, err)
				if !settings[0].On || contactOf(t, alice, eve.id()).Verified {
					t.Errorf("got %+v and %+v, want calls on and no verification", settings[0], contactOf(t, alice, eve.id()))
				}
				wantTexts(t, eve)
				if err := alice.Backup().Now(patient(t)); !errors.Is(err, client.ErrDenied) || !alice.backup(t).Paused {
					t.Errorf("got %v and %+v, want a paused backup", err, alice.backup(t))
				}

				// The thief cannot answer for her.
				thief = restored(t, m, words)
				thief.backUp(t)
				wantTexts(t, thief)
				time.Sleep(time.Minute)
				alice = takeBack(t, alice, thief, words)
				time.Sleep(5 * time.Second)
				if b := alice.backup(t); !b.Paused || b.Restoring || b.Messages != 0 {
					t.Errorf("the second time: got %+v, want a paused and empty backup", b)
				}

				must(t, alice.DismissLeftovers(t.Context()))
				wantLeftovers(t, alice)
				alice.backUp(t)
				wantTexts(t, restored(t, m, words), "secret")
			})
		})
	}
}

func TestRestoreOnAFormerDeviceWaitsForTheAnswer(t *testing.T) {
	testenv.Extended(t)
	for _, intruder := range []bool{false, true} {
		t.Run(fmt.Sprint("intruder: ", intruder), func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				laptop, words := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				must(t, laptop.SetSetting(t.Context(), "typing", false))
				time.Sleep(time.Minute)
				phone := recovered(t, m, words, "phone")
				for name, on := range map[string]bool{"quiet": true, "receipts": false, "typing": true, "calls": false} {
					must(t, phone.SetSetting(t.Context(), name, on))
				}
				_, err := phone.Contact(bob.id()).Verify(patient(t), "")
				must(t, err)
				var ids []ident.MessageID
				for _, text := range []string{"happy birthday", "canceled"} {
					s, err := phone.Schedule(t.Context(), bob.id(), client.Outgoing{Text: text}, time.Now().Add(2*time.Hour))
					must(t, err)
					ids = append(ids, s.ID)
				}
				time.Sleep(time.Hour)
				phone.stop()
				laptop.stop()

				c, _, err := client.Restore(patient(t), laptop.cfg, words, client.RestoreOptions{NoWait: true})
				must(t, err)
				laptop = run(t, c, laptop.cfg)
				tablet := link(t, m, laptop, words, "tablet")
				want := func(when, state string) {
					t.Helper()
					time.Sleep(3 * time.Hour)
					for _, d := range []*device{laptop, tablet} {
						settings, err := d.Settings(t.Context())
						must(t, err)
						var got []string
						for _, s := range settings {
							if s.On {
								got = append(got, s.Name)
							}
						}
						if contactOf(t, d, bob.id()).Verified {
							got = append(got, "verified")
						}
						scheduled, err := d.Scheduled(t.Context())
						must(t, err)
						for _, s := range scheduled {
							got = append(got, fmt.Sprint("held:", s.Held))
						}
						all, err := laptop.Devices(t.Context())
						must(t, err)
						if all.AsksAboutIntruder {
							got = append(got, "asks")
						}
						if strings.Join(got, " ") != state {
							t.Errorf("%s, on %s: got %q, want %q", when, d.cfg.Label, got, state)
						}
					}
				}
				want("before the answer", "quiet requests held:true held:true asks")
				wantTexts(t, bob)

				// The answer leaves alone what the user has decided since, and outlasts a dismissal and a restart.
				must(t, tablet.Unschedule(t.Context(), ids[1]))
				must(t, tablet.SetSetting(t.Context(), "calls", true))
				must(t, laptop.DismissLeftovers(t.Context()))
				laptop.stop()
				laptop = laptop.reopen(t)
				time.Sleep(time.Hour)
				must(t, laptop.AnswerLeftovers(t.Context(), intruder))
				if intruder {
					want("afterwards", "calls receipts requests")
					wantTexts(t, bob)
				} else {
					want("afterwards", "calls quiet requests typing verified")
					wantTexts(t, bob, "happy birthday")
				}
				if err := laptop.AnswerLeftovers(t.Context(), !intruder); !errors.Is(err, client.ErrNotFound) {
					t.Errorf("a second answer: got %v, want not found", err)
				}
			})
		})
	}
}

func TestNodesHaveTheNewAccessKeyWhenARemovalReturns(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		mailbox, err := account.MailboxOf(alice.id(), m.ClusterFile().ID)
		must(t, err)
		wantNewKey := func(name string, remove func(ident.DeviceID) error) {
			other := link(t, m, alice, words, name)
			time.Sleep(time.Minute)
			before := m.Held(mailbox, envelope.Access)
			must(t, remove(other.Account().Device))
			if after := m.Held(mailbox, envelope.Access); len(after) != 1 || after[0].Key == before[0].Key {
				t.Errorf("%s: got %d access keys, want one that is new", name, len(after))
			}
		}
		wantNewKey("revoke", func(id ident.DeviceID) error { return alice.Device(id).Revoke(patient(t)) })
		wantNewKey("expel", func(id ident.DeviceID) error { return alice.Device(id).Expel(patient(t), words) })
		wantNewKey("restore", func(ident.DeviceID) error {
			c, _, err := client.Restore(patient(t), config(t, m, "new"), words, client.RestoreOptions{NoWait: true})
			must(t, err)
			return c.Close()
		})
	})
}

func TestChangesOfAStolenDeviceAreListed(t *testing.T) {
	testenv.Slow(t)
	for _, lost := range []bool{false, true} {
		t.Run(fmt.Sprint("lost: ", lost), func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, words := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				eve, _ := create(t, m, "Eve")
				_, err := alice.AddContact(patient(t), bob.id(), "Bobby")
				must(t, err)
				stolen := link(t, m, alice, words, "stolen")
				stolen.whole(t)
				g, err := stolen.CreateGroup(patient(t), client.GroupInfo{Name: new("Club")}, client.GroupShared)
				must(t, err)
				_, err = stolen.Group(g.ID).CreateLink(patient(t), time.Now().Add(time.Hour), 1, 0)
				must(t, err)
				link(t, m, stolen, words, "spare")
				stolen.meddle(t, bob, eve)

				want := []string{"device:spare:false"}
				if lost {
					must(t, alice.Device(stolen.Account().Device).Expel(patient(t), words))
				} else {
					must(t, alice.Device(stolen.Account().Device).Revoke(patient(t)))
					want = append(want, "backup::false")
				}
				wantLeftovers(t, alice, append(want, "link:Club:false", fmt.Sprint("scheduled:I owe you:", lost),
					fmt.Sprint("verification:Bank:", lost), "setting:calls:false", "block:Bobby:false", "contact:Bank:false")...)
				scheduled, err := alice.Scheduled(t.Context())
				must(t, err)
				if verified := contactOf(t, alice, eve.id()).Verified; verified == lost || len(scheduled) == 0 != lost {
					t.Errorf("got verified %t and the scheduled messages %v", verified, scheduled)
				}
			})
		})
	}
}

// Modified software can name the owner's device as the author of its changes.
func TestForgedChangesOfAnIntruderAreUndone(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.note(t, "secret")
		thief := recovered(t, m, words, "thief")
		owner, now := alice.Account().Device, unixms.Of(time.Now())
		forged := devicesync.New(owner)
		must(t, forged.Set(now, devicesync.PushSubscription, string(owner[:]), []byte("elsewhere")))
		must(t, forged.Set(now, devicesync.NamePin, "bob", append(make([]byte, 33), "bob"...)))
		must(t, forged.Set(now, devicesync.ScheduledMessage, "short", []byte("malformed")))
		put := envelope.Store{Namespace: envelope.Sync}
		var err error
		thief.Keys(func(s *account.State) { put.Body, err = s.SealDocument(rand.Reader, forged.Delta()) })
		must(t, err)
		_, err = thief.Put(patient(t), put)
		must(t, err)
		thief.stop()

		must(t, alice.Device(thief.Account().Device).Expel(patient(t), words))
		wantLeftovers(t, alice, "push:"+alice.cfg.Label+":true", "scheduled::true", "username:bob:true")
	})
}

package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// wantFileFor checks that a recipient can first open a file shortly before a time has passed, and not long after.
func wantFileFor(t *testing.T, life time.Duration, f lost, first, second *device) {
	t.Helper()
	time.Sleep(time.Minute)
	a := first.attachment(t, f)
	if left := time.Until(a.ExpiresAt); (left - life).Abs() > time.Hour {
		t.Errorf("the file says that it lasts %v, want %v", left, life)
	}
	open := func(d *device) error {
		d.sendFile(t, d.id(), lost{"other", 1}) // only writes advance the clock of these mailboxes
		_, err := d.SaveAttachment(patient(t), a, t.TempDir())
		return err
	}
	pass(t, life-time.Hour, &first, &second)
	must(t, open(first))
	pass(t, 31*wholeDay, &first, &second)
	if err := open(second); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("31 days after its expiry: got %v, want NotFound", err)
	}
}

func TestFileOutlastsItsMessagesWait(t *testing.T) {
	testenv.Extended(t)
	const life = 90 * wholeDay
	f := lost{"photo", 10}
	// Each story makes Alice's message wait, and returns the devices that run afterwards.
	stories := map[string]func(t *testing.T, alice, bob *device, out client.Outgoing) (*device, *device){
		"scheduled": func(t *testing.T, alice, bob *device, out client.Outgoing) (*device, *device) {
			_, err := alice.Schedule(patient(t), bob.id(), out, time.Now().Add(6*wholeDay))
			must(t, err)
			must(t, alice.Idle(patient(t)))
			pass(t, 6*wholeDay, &alice, &bob)
			return alice, bob
		},
	}
	for name, wait := range map[string]time.Duration{"aged": 10 * wholeDay, "expired": 100 * wholeDay} {
		stories[name] = func(t *testing.T, alice, bob *device, out client.Outgoing) (*device, *device) {
			bob.stop()
			pass(t, life+5*wholeDay, &alice) // Bob's day keys run out
			sent, err := alice.Send(patient(t), bob.id(), out)
			must(t, err)
			time.Sleep(time.Minute)
			pass(t, wait, &alice)
			bob = bob.reopen(t)
			time.Sleep(time.Minute)
			waiting, stop := context.WithTimeout(t.Context(), 2*time.Hour)
			defer stop()
			_, err = alice.Wait(waiting, sent.ID, client.StateStored)
			must(t, err)
			return alice, bob
		}
	}
	for name, story := range stories {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				m.SetLimit("keep-days", 90)
				all := friends(t, m, "Alice", "Bob")
				alice, bob := story(t, all[0], all[1], client.Outgoing{Text: f.name, Files: []client.File{f.file()}})
				time.Sleep(time.Minute)
				alice.stop()
				carol, _ := create(t, m, "Carol")
				wantFileFor(t, life, f, bob, carol)
			})
		})
	}
}

func TestAccountThatWasOnlyCreatedCanBeWrittenTo(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		m.SetLimit("keep-days", 90)
		c, _, err := client.Create(patient(t), config(t, m, "Bob-1"), "Bob")
		must(t, err)
		if got := c.KeepDays(); got != 90 {
			t.Errorf("KeepDays: got %d, want 90", got)
		}
		bob := c.Account().ID
		must(t, c.Close())
		time.Sleep(90*wholeDay - time.Minute)
		alice, _ := create(t, m, "Alice")
		alice.storeTexts(t, bob, "hello", 1)
	})
}

func TestDeviceListShowsAComingRemoval(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		m.SetLimit("keep-days", 90)
		phone, words := create(t, m, "Alice")
		laptop := linkWith(t, config(t, m, "laptop"), phone, words)
		settle(t, phone, laptop)
		laptop.stop()
		removal := func() (at time.Time) {
			time.Sleep(time.Minute)
			list, err := phone.Devices(t.Context())
			must(t, err)
			for _, d := range list.Devices {
				if !d.This {
					at = d.RemovalAt
				}
			}
			return at
		}
		pass(t, 84*wholeDay, &phone)
		if at := removal(); !at.IsZero() {
			t.Errorf("after 84 days: got a removal at %v, want none", at)
		}
		pass(t, 2*wholeDay, &phone)
		if left := time.Until(removal()); (left - 7*wholeDay).Abs() > time.Hour {
			t.Errorf("after 86 days: got a removal in %v, want a week", left)
		}
		laptop.reopen(t)
		if at := removal(); !at.IsZero() {
			t.Errorf("after its return: got a removal at %v, want none", at)
		}
	})
}

func TestSenderNoticesTheExpiryOfMailSentWhileKeepDaysWasRaised(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		texts  int
		answer error
	}{"one": {1, nil}, "batch": {5, nil}, "lost answer": {1, errLost}} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				must(t, m.SetLimit("keep-days", 14))
				net := &tapped{}
				alice := createTapped(t, m, "Alice", net)
				bob, _ := create(t, m, "Bob")
				bob.storeTexts(t, alice.id(), "with the access key", 1)
				_, err := alice.AddContact(patient(t), bob.id(), "")
				must(t, err)
				alice.storeTexts(t, bob.id(), "hello", 1)
				time.Sleep(time.Minute)
				bob.stop()

				raised, queued := false, time.Now().Add(time.Second)
				net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
					switch _, mail := inboxStore(r); {
					case !mail || raised:
						return nil
					case time.Now().Before(queued): // the texts behind the first form a batch
						return errLost
					case c.texts > 1 && len(r.Ops) == 1:
						return nil
					}
					raised = true
					return errors.Join(m.SetLimit("keep-days", 90), c.answer)
				})
				var sent []client.Sent
				for range c.texts {
					sent = append(sent, alice.send(t, bob.id(), "text"))
				}
				time.Sleep(time.Minute)
				if got := alice.KeepDays(); got != 90 {
					t.Fatalf("KeepDays after sending: got %d, want 90", got)
				}
				pass(t, 10*wholeDay, &alice)
				pass(t, 10*wholeDay, &alice)
				alice.storeTexts(t, alice.id(), "only writes advance the clock of these mailboxes", 1)
				bob.reopen(t)
				time.Sleep(time.Minute)
				for i, s := range sent {
					r, err := alice.Wait(patient(t), s.ID, client.StateDelivered)
					if err != nil && r.State != client.StateFailed {
						t.Errorf("text %d: got state %v, want delivered or failed", i, r.State)
					}
				}
			})
		})
	}
}

// The raised keep-days arrives while the attempt fetches the recipient's day key, so the message is stored for 90 days.
func TestMailSentWithARaisedKeepDaysDoesNotFailEarly(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("keep-days", 14))
		net := &tapped{}
		alice := createTapped(t, m, "Alice", net)
		bob, _ := create(t, m, "Bob")
		bob.storeTexts(t, alice.id(), "with the access key", 1)
		_, err := alice.AddContact(patient(t), bob.id(), "")
		must(t, err)
		alice.storeTexts(t, bob.id(), "hello", 1)
		time.Sleep(time.Minute)
		box, err := account.MailboxOf(bob.id(), m.ClusterFile().ID)
		must(t, err)
		bob.stop()
		time.Sleep(2 * wholeDay)
		raised, ttl := false, uint32(0)
		net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
			if _, mail := inboxStore(r); mail {
				ttl = r.Ops[0].(envelope.Store).TTL
			} else if r.Mailbox == box && !raised {
				raised = true
				return m.SetLimit("keep-days", 90)
			}
			return nil
		})
		sent := alice.send(t, bob.id(), "text")
		time.Sleep(time.Minute)
		if got := time.Duration(ttl) * time.Second; got != 90*wholeDay {
			t.Fatalf("got the TTL %v, want 90 days", got)
		}
		pass(t, 10*wholeDay, &alice)
		pass(t, 10*wholeDay, &alice)
		if r, _ := alice.Wait(patient(t), sent.ID, client.StateStored); r.State != client.StateStored {
			t.Errorf("after 20 days: got state %v (%v), want stored", r.State, r.Cause)
		}
		bob.reopen(t).message(t, "text")
	})
}

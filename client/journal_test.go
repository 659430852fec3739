package client_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// journalStory runs a story on mailboxes that keep mail for 90 days.
func journalStory(t *testing.T, story func(t *testing.T, m mailboxes)) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("keep-days", 90))
		story(t, m)
	})
}

// useFor runs devices every 30 days, which starts a generation each time.
func useFor(t *testing.T, days int, devices ...**device) {
	time.Sleep(time.Minute)
	for range days / 30 {
		pass(t, 30*wholeDay, devices...)
	}
}

// loseMailboxes stops devices, and gives them a cluster without any data.
func loseMailboxes(t *testing.T, devices ...*device) mailboxes {
	time.Sleep(time.Minute)
	empty := mailboxes{clustertest.New()}
	must(t, empty.SetLimit("keep-days", 90))
	for _, d := range devices {
		d.stop()
		d.cfg.SetNetwork(func(client.Network) client.Network { return empty })
	}
	return empty
}

// comeBack starts devices one after the other. The first sync of each must succeed.
func comeBack(t *testing.T, devices ...**device) {
	t.Helper()
	for _, p := range devices {
		*p = (*p).reopen(t)
		if err := (*p).SyncToHeads(patient(t)); err != nil || (*p).Account().KeysLost {
			t.Fatalf("%s syncs: got %v and %+v, want it back", (*p).cfg.Label, err, (*p).Account())
		}
		time.Sleep(time.Minute)
	}
}

// wantMail exchanges messages between a contact and each device.
func wantMail(t *testing.T, contact *device, devices ...*device) {
	t.Helper()
	for _, d := range devices {
		text := fmt.Sprint(d.cfg.Label, time.Now().Unix())
		d.send(t, contact.id(), "from "+text)
		contact.message(t, "from "+text)
		contact.send(t, d.id(), "to "+text)
		d.message(t, "to "+text)
	}
}

// journalGroups returns the device groups in the journal.
func (d *device) journalGroups() map[ident.Generation][]byte {
	found := map[ident.Generation][]byte{}
	for _, e := range d.Journal() {
		requests, _ := e.Decode()
		for _, op := range requests[0].Ops {
			if put, ok := op.(envelope.Store); ok && put.Namespace == envelope.Devices {
				found[ident.Generation(e.Index)] = put.Body
			}
		}
	}
	return found
}

// wantAdvice starts a device that cannot replay its account, and checks that it names the remedy.
func (d *device) wantAdvice(t *testing.T) *device {
	t.Helper()
	const remedy = `"sessionctl restore --no-wait" with the recovery phrase`
	d = d.reopen(t)
	if err := d.SyncToHeads(patient(t)); err == nil || !strings.Contains(err.Error(), remedy) {
		t.Fatalf("sync: got %v, want %s", err, remedy)
	}
	time.Sleep(2 * time.Minute)
	if told := d.toldOf(t, remedy); len(told) != 1 || !d.Account().KeysLost {
		t.Fatalf("got the notices %q and %+v, want one and KeysLost", told, d.Account())
	}
	return d
}

// usePhrase stops a device and does what `sessionctl restore --no-wait` does.
func (d *device) usePhrase(t *testing.T, words string) {
	t.Helper()
	d.stop()
	c, _, err := client.Restore(patient(t), d.cfg, words, client.RestoreOptions{NoWait: true})
	must(t, err)
	must(t, c.Close())
}

func TestOldAccountComesBackInAnyOrderOfItsDevices(t *testing.T) {
	testenv.Extended(t)
	for _, first := range []string{"phone", "absent", "new", "revoked", "all"} {
		t.Run(first, func(t *testing.T) {
			testenv.LongExcept(t, "absent")
			journalStory(t, func(t *testing.T, m mailboxes) {
				phone, words := create(t, m, "phone")
				bob, _ := create(t, m, "Bob")
				wantMail(t, bob, phone)
				revoked := link(t, m, phone, words, "revoked")
				useFor(t, 30, &phone, &revoked)
				id := revoked.Account().Device
				revoked.stop()
				must(t, phone.Device(id).Revoke(patient(t)))
				useFor(t, 120, &phone, &bob)
				absent := link(t, m, phone, words, "absent")
				time.Sleep(time.Minute)
				absent.stop()
				useFor(t, 60, &phone, &bob)
				fresh := link(t, m, phone, words, "new")
				g := phone.Account().Generation

				m = loseMailboxes(t, phone, absent, fresh, revoked, bob)
				order := map[string][]**device{
					"phone":   {&phone, &absent, &fresh},
					"absent":  {&absent, &fresh, &phone},
					"new":     {&fresh, &absent, &phone},
					"revoked": {&revoked, &phone, &absent, &fresh},
				}
				if first == "all" {
					pass(t, 0, &phone, &absent, &fresh)
				}
				comeBack(t, order[first]...)
				comeBack(t, &bob)
				wantMail(t, bob, phone, absent, fresh)
				pass(t, 0, &revoked)
				if err := revoked.SyncToHeads(patient(t)); !errors.Is(err, client.ErrDenied) {
					t.Errorf("the revoked device syncs: got %v, want Denied", err)
				}
				if got := len(m.Held(phone.Journal()[0].Mailbox, envelope.Certs)); got != int(g) {
					t.Errorf("got %d certificates, want %d", got, g)
				}
				if got := bob.contact(t, phone.id()).Events; len(got) != 0 {
					t.Errorf("the contact sees %v, want nothing", got)
				}
			})
		})
	}
}

func TestOldJournalIsSmallAndDecryptsNothing(t *testing.T) {
	for keep, whole := range map[uint64]int{14: 45, 90: 90} {
		t.Run(fmt.Sprint(keep), func(t *testing.T) {
			testenv.Slow(t)
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				must(t, m.SetLimit("keep-days", keep))
				phone, _ := create(t, m, "phone")
				useFor(t, 180, &phone)
				entries, groups := phone.Journal(), phone.journalGroups()
				if len(entries) != 7 {
					t.Fatalf("got %d entries, want 7", len(entries))
				}
				for _, e := range entries {
					g, age := ident.Generation(e.Index), time.Since(e.At.Time())
					want := g == 1 || age < time.Duration(whole)*wholeDay
					if got := groups[g] != nil; got != want || !want && len(e.Requests) > 445 {
						t.Errorf("entry %d has %d bytes after %v, want whole: %t", g, len(e.Requests), age, want)
					}
					phone.Keys(func(s *account.State) {
						if s.Fits(g, groups[g]) {
							t.Errorf("the device's keys open the device group of generation %d", g)
						}
					})
				}
			})
		})
	}
}

func TestJournalKeepsTheGroupsThatAListedDeviceLacks(t *testing.T) {
	journalStory(t, func(t *testing.T, m mailboxes) {
		phone, words := create(t, m, "phone")
		laptop := link(t, m, phone, words, "laptop")
		time.Sleep(time.Minute)
		laptop.stop()
		useFor(t, 30, &phone)
		missed := phone.Account().Generation
		pass(t, 100*wholeDay, &phone)
		if phone.journalGroups()[missed] == nil {
			t.Error("the device group is gone while the laptop needs it")
		}
		useFor(t, 30, &phone)
		if phone.journalGroups()[missed] != nil {
			t.Errorf("the device group is kept for the devices %q", phone.labels(t))
		}
	})
}

func TestJournalBeginsAtTheNewestRecovery(t *testing.T) {
	testenv.Extended(t)
	for _, how := range []string{"expel", "recover"} {
		t.Run(how, func(t *testing.T) {
			testenv.LongExcept(t, "expel")
			journalStory(t, func(t *testing.T, m mailboxes) {
				phone, words := create(t, m, "phone")
				laptop, stolen := link(t, m, phone, words, "laptop"), link(t, m, phone, words, "stolen")
				time.Sleep(time.Minute)
				id := stolen.Account().Device
				stolen.stop()
				if how == "expel" {
					must(t, phone.Device(id).Expel(patient(t), words))
				} else {
					laptop.stop()
					laptop.cfg = config(t, m, "recovered")
					laptop.usePhrase(t, words)
					comeBack(t, &laptop)
				}
				useFor(t, 120, &laptop, &phone)
				if got := laptop.Journal()[0].Index; got != 4 {
					t.Errorf("the journal begins at generation %d, want 4", got)
				}
				bob, _ := create(t, m, "Bob")
				loseMailboxes(t, phone, laptop, stolen, bob)
				comeBack(t, &stolen, &laptop, &bob)
				wantMail(t, bob, laptop)
				if !stolen.Account().Revoked {
					t.Error("the stolen device is still part of the account")
				}
			})
		})
	}
}

func TestReplayWaitsAtAGapForAnotherDevice(t *testing.T) {
	testenv.Extended(t)
	journalStory(t, func(t *testing.T, m mailboxes) {
		phone, words := create(t, m, "phone")
		laptop := link(t, m, phone, words, "laptop")
		useFor(t, 60, &phone, &laptop)
		must(t, laptop.SkipJournalEntry(3))
		bob, _ := create(t, m, "Bob")
		loseMailboxes(t, phone, laptop, bob)
		laptop = laptop.wantAdvice(t)
		comeBack(t, &phone, &bob)
		wantMail(t, bob, phone, laptop)
		if laptop.Account().KeysLost {
			t.Error("the laptop still asks for the phrase")
		}
	})
}

func TestPrunedAccountNeedsItsPhraseOnce(t *testing.T) {
	testenv.Extended(t)
	for _, sibling := range []string{"returns later", "waits", "uses the phrase too"} {
		t.Run(sibling, func(t *testing.T) {
			testenv.LongExcept(t, "returns_later")
			journalStory(t, func(t *testing.T, m mailboxes) {
				phone, words := create(t, m, "phone")
				bob, _ := create(t, m, "Bob")
				wantMail(t, bob, phone)
				useFor(t, 60, &phone, &bob)
				must(t, phone.PruneWholeJournal())
				laptop := link(t, m, phone, words, "laptop")
				time.Sleep(time.Minute)
				laptop.stop()
				useFor(t, 60, &phone, &bob)

				loseMailboxes(t, phone, laptop, bob)
				if sibling != "returns later" {
					laptop = laptop.wantAdvice(t)
				}
				if sibling != "waits" {
					laptop.stop()
				}
				phone = phone.wantAdvice(t)
				phone.usePhrase(t, words)
				comeBack(t, &phone, &bob)
				if sibling == "uses the phrase too" {
					laptop.usePhrase(t, words)
				}
				if sibling != "waits" {
					comeBack(t, &laptop)
				}
				wantMail(t, bob, phone, laptop)
				if len(bob.contact(t, phone.id()).Events) == 0 {
					t.Error("the contact sees no recovery")
				}

				useFor(t, 60, &phone, &laptop, &bob)
				loseMailboxes(t, phone, laptop, bob)
				comeBack(t, &laptop, &phone, &bob)
				wantMail(t, bob, phone, laptop)
			})
		})
	}
}

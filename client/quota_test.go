package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const (
	wholeDay     = 24 * time.Hour
	smallMailbox = 1 << 20
	// fullGroup is the number of long texts that fill a group's smallMailbox.
	fullGroup = 11
)

// long returns a text that takes 64 KiB in a mailbox.
func long(label string) string { return label + " " + strings.Repeat("x", 60_000) }

// storeTexts sends n long texts, and waits until each is stored.
func (d *device) storeTexts(t *testing.T, to ident.Peer, label string, n int) {
	t.Helper()
	for i := range n {
		sent := d.send(t, to, long(fmt.Sprint(label, i)))
		if r, err := d.Wait(patient(t), sent.ID, client.StateStored); err != nil {
			t.Fatalf("text %s%d is not stored: %v (cause: %v)", label, i, err, r.Cause)
		}
		time.Sleep(2 * time.Second)
	}
}

// toldOf returns the notices that contain part, among the events that the test has not read yet.
func (d *device) toldOf(t *testing.T, part string) (texts []string) {
	for {
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		e, err := d.events.Next(ctx)
		stop()
		if err != nil {
			return texts
		}
		if e.Kind == client.EventNotice && strings.Contains(e.Text, part) {
			texts = append(texts, e.Text)
		}
	}
}

// labels returns the first words of the texts that a device has.
func (d *device) labels(t *testing.T) (labels []string) {
	t.Helper()
	all, err := d.Messages(t.Context(), client.Filter{})
	must(t, err)
	for _, m := range all {
		if m.Notice == nil {
			label, _, _ := strings.Cut(m.Text, " ")
			labels = append(labels, label)
		}
	}
	slices.Sort(labels)
	return labels
}

// pass lets time pass while the devices are off.
func pass(t *testing.T, d time.Duration, devices ...**device) {
	for _, p := range devices {
		(*p).stop()
	}
	time.Sleep(d)
	for _, p := range devices {
		*p = (*p).reopen(t)
	}
	time.Sleep(time.Minute)
}

func TestOldGroupMailGivesWayAndWhoMissedItIsTold(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("mailbox-bytes", smallMailbox))
		all, id := band(t, m, "Alice", "Bob", "Carol")
		alice, bob, carol := all[0], all[1], all[2]
		time.Sleep(time.Minute)
		carol.stop()
		alice.storeTexts(t, id, "old", fullGroup)
		pass(t, 8*wholeDay, &alice, &bob)
		alice.storeTexts(t, id, "new", 3)
		carol = carol.reopen(t)
		time.Sleep(time.Minute)

		got := carol.labels(t)
		if len(got) != fullGroup || slices.Contains(got, "old2") || !slices.Contains(got, "new2") {
			t.Errorf("Carol has %q, want all but the three oldest", got)
		}
		if told := carol.toldOf(t, "may be missing"); len(told) != 1 || !strings.Contains(told[0], "2000-01-01") {
			t.Errorf("Carol was told %q, want one notice with the date", told)
		}
		if told := bob.toldOf(t, "may be missing"); len(told) != 0 {
			t.Errorf("Bob, who has everything, was told %q", told)
		}
	})
}

func TestAdminClearsAFloodedGroup(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("mailbox-bytes", smallMailbox))
		all, id := band(t, m, "Alice", "Bob", "Carol", "Mallory")
		alice, bob, carol, mallory := all[0], all[1], all[2], all[3]
		time.Sleep(time.Minute)
		carol.stop()
		mallory.storeTexts(t, id, "flood", fullGroup)
		waiting := bob.send(t, id, long("waiting"))
		bob.send(t, id, long("behind"))
		time.Sleep(25 * time.Minute)
		bob.in(t, id, "a full mailbox", func(g client.Group) bool { return g.Full })
		if told := bob.toldOf(t, "fill its mailbox"); len(told) != 1 {
			t.Errorf("Bob was told %q, want one notice", told)
		}

		if percent, err := alice.Group(id).MailboxUsage(patient(t)); err != nil || percent < 80 {
			t.Errorf("got a usage of %d %%, %v, want at least 80", percent, err)
		}
		if err := bob.Group(id).ClearMailbox(patient(t)); !errors.Is(err, fault.Denied) {
			t.Errorf("a member clears the mailbox: got %v, want Denied", err)
		}
		must(t, alice.Group(id).Remove(patient(t), mallory.id()))
		must(t, alice.Group(id).ClearMailbox(patient(t)))
		time.Sleep(5 * time.Second)
		if got := alice.labels(t); len(got) != fullGroup+2 {
			t.Errorf("Alice has %q, want the flood and, at once, the two that waited", got)
		}
		_, err := bob.Wait(patient(t), waiting.ID, client.StateStored)
		must(t, err)
		bob.in(t, id, "room", func(g client.Group) bool { return !g.Full })

		carol = carol.reopen(t)
		time.Sleep(time.Minute)
		if got, told := carol.labels(t), carol.toldOf(t, "may be missing"); len(got) != 2 || len(told) != 1 {
			t.Errorf("Carol has %q and was told %q, want Bob's two texts and one notice", got, told)
		}
		if told := bob.toldOf(t, "may be missing"); len(told) != 0 {
			t.Errorf("Bob, who has everything, was told %q", told)
		}
	})
}

func TestRevocationChangesTheKeysOfAFullGroup(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("mailbox-bytes", smallMailbox))
		alice, _ := create(t, m, "Alice")
		bob, words := create(t, m, "Bob")
		laptop := link(t, m, bob, words, "laptop")
		_, err := bob.AddContact(patient(t), alice.id(), "")
		must(t, err)
		id := alice.group(t, "club").ID
		alice.add(t, id, bob)
		alice.storeTexts(t, id, "long", fullGroup)
		for range 70 {
			alice.send(t, id, strings.Repeat("y", 700))
		}
		before := alice.in(t, id, "a full mailbox", func(g client.Group) bool { return g.Full }).Generation

		alice.stop()
		must(t, bob.Device(laptop.Account().Device).Revoke(patient(t)))
		bob.in(t, id, "the removed device's access", func(g client.Group) bool { return g.Exposed })
		time.Sleep(time.Minute)
		alice.reopen(t)
		time.Sleep(time.Minute)
		bob.in(t, id, "new keys", func(g client.Group) bool { return g.Generation > before && !g.Exposed })
	})
}

// Edits leave no message of their own, and are few.
func TestOnlyDeviceMakesRoomByBytes(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		must(t, m.SetLimit("mailbox-bytes", smallMailbox))
		all := friends(t, m, "Alice", "Bob")
		alice, bob := all[0], all[1]
		sent := bob.send(t, alice.id(), "first")
		for i := range 12 {
			_, err := bob.Message(client.Ref{Author: bob.id(), ID: sent.ID}).Edit(patient(t), long(fmt.Sprint("edit", i)))
			must(t, err)
			time.Sleep(2 * time.Second)
		}
		if got := alice.labels(t); !slices.Contains(got, "edit11") {
			t.Errorf("Alice has %q, want the last edit", got)
		}
		bob.storeTexts(t, alice.id(), "text", 12)
	})
}

func TestDeviceInADrawerBlocksNothingAndCatchesUp(t *testing.T) {
	testenv.Extended(t)
	for _, together := range []bool{true, false} {
		t.Run(fmt.Sprint("together=", together), func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				must(t, m.SetLimit("mailbox-bytes", smallMailbox))
				alice, words := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				carol, _ := create(t, m, "Carol")
				laptop := link(t, m, alice, words, "laptop")
				_, err := alice.AddContact(patient(t), bob.id(), "")
				must(t, err)
				alice.storeTexts(t, bob.id(), "hello", 1)
				time.Sleep(time.Minute)
				laptop.stop()

				club := carol.group(t, "club").ID
				must(t, carol.Group(club).Add(patient(t), 0, alice.id()))
				alice.in(t, club, "the invitation", status(client.GroupInvited))
				bob.storeTexts(t, alice.id(), "in", 16)
				if together {
					alice.storeTexts(t, bob.id(), "out", 16)
				}
				time.Sleep(2 * time.Minute)
				if n := len(m.Held(mailboxOf(t, m, alice.id()), envelope.Inbox)); !together && n >= 16 {
					t.Fatalf("the inbox holds %d envelopes, want the oldest deleted", n)
				}
				want := alice.labels(t)
				if !together {
					alice.stop()
				}
				laptop = laptop.reopen(t)
				time.Sleep(10 * time.Minute)
				if got := laptop.labels(t); !slices.Equal(got, want) {
					t.Errorf("the laptop has %q, want %q", got, want)
				}
				laptop.in(t, club, "the invitation", status(client.GroupInvited))
			})
		})
	}
}

package client_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// behind puts a running device behind a network that lets things through while the gate is open.
func (d *device) behind(t *testing.T, gate *atomic.Bool) *device {
	t.Helper()
	d.stop()
	d.cfg.SetNetwork(func(inner client.Network) client.Network {
		return blocked{inner, func() error { return errSilent }, gate}
	})
	return d.reopen(t)
}

// failed returns once a message of ours will not be sent, and why.
func (d *device) failed(t *testing.T, s client.Sent) error {
	t.Helper()
	r, err := d.Wait(patient(t), s.ID, client.StateStored)
	if r.State != client.StateFailed {
		t.Errorf("got %s, %v, want failed", r.State, err)
	}
	return err
}

// TestNothingIsSentToABlockedAccount queues everything there is for somebody before and after they are blocked.
func TestNothingIsSentToABlockedAccount(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		var gate atomic.Bool
		gate.Store(true)
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		alice = alice.behind(t, &gate)
		tablet := link(t, m, alice, words, "tablet")
		before := alice.send(t, bob.id(), "before")
		bob.message(t, "before")
		said := bob.send(t, alice.id(), "said")
		alice.message(t, "said")
		tablet.message(t, "before")
		ctx := patient(t)
		ours := alice.Message(client.Ref{Author: alice.id(), ID: before.ID})
		theirs := alice.Message(client.Ref{Author: bob.id(), ID: said.ID})
		must(t, alice.Idle(ctx))

		gate.Store(false)
		queued := alice.send(t, bob.id(), "queued")
		_, err := ours.Edit(ctx, "edited")
		_, err2 := theirs.React(ctx, "👍")
		_, err3 := alice.Conversation(bob.id()).MarkRead(ctx)
		must(t, errors.Join(err, err2, err3, alice.Contact(bob.id()).Block(ctx)))
		if err := alice.failed(t, queued); !errors.Is(err, fault.Denied) {
			t.Errorf("a message that was queued before the block: got %v, want denied", err)
		}
		changes := map[string]func() error{
			"react":                 func() error { _, err := theirs.React(ctx, "👎"); return err },
			"unreact":               func() error { _, err := theirs.Unreact(ctx, "👍"); return err },
			"edit":                  func() error { _, err := ours.Edit(ctx, "again"); return err },
			"delete for everyone":   func() error { _, err := ours.DeleteForEveryone(ctx); return err },
			"pin":                   func() error { _, err := theirs.Pin(ctx); return err },
			"set a timer":           func() error { return alice.Conversation(bob.id()).SetTimer(ctx, client.Timer{}) },
			"add as a contact":      func() error { _, err := alice.AddContact(ctx, bob.id(), ""); return err },
			"accept":                func() error { _, err := alice.Contact(bob.id()).Accept(ctx); return err },
			"invite to a group":     func() error { return alice.Group([33]byte{3}).Add(ctx, 0, bob.id()) },
			"say that Alice writes": func() error { return alice.Conversation(bob.id()).Typing(ctx) },
		}
		for what, change := range changes {
			if err := change(); !errors.Is(err, fault.Denied) {
				t.Errorf("%s: got %v, want denied", what, err)
			}
		}
		gate.Store(true)
		must(t, alice.FlushDocuments(ctx))
		must(t, alice.Idle(ctx))
		time.Sleep(time.Minute)
		if got := bob.texts(t, alice.id()); !slices.Equal(got, []string{"hello", "hi", "before", "said"}) {
			t.Errorf("who is blocked has %q", got)
		}
		if got, _ := bob.only(t, said.ID); len(got.Reactions) > 0 || got.State == client.StateRead {
			t.Errorf("who is blocked learns of a reaction or that it was read: %+v", got)
		}
		// What changed here did so on the other devices, too.
		tablet.until(t, "edit", func() bool { m, _ := tablet.only(t, before.ID); return m.Text == "edited" })
		if _, err := ours.Delete(patient(t)); err != nil {
			t.Errorf("delete from own devices: %v", err)
		}
	})
}

// TestBlockingCutsAtOnePlace blocks somebody on a device that is offline, while another one fetches what they
// send, and takes it back while that one is away.
func TestBlockingCutsAtOnePlace(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		tablet := link(t, m, alice, words, "tablet")
		say := func(text string) {
			must(t, bob.stored(t, alice, text))
			time.Sleep(time.Second)
		}
		alice.stop()
		say("one")
		tablet.message(t, "one")
		c, err := client.Open(alice.cfg)
		must(t, err)
		must(t, errors.Join(c.Contact(bob.id()).Block(t.Context()), c.Close()))
		time.Sleep(time.Second)
		say("two")
		tablet.message(t, "two")
		alice = alice.reopen(t)
		must(t, alice.Idle(patient(t)))
		say("three")
		must(t, tablet.SyncToHeads(patient(t)))
		check := func(want ...string) {
			t.Helper()
			for _, d := range []*device{alice, tablet} {
				got := slices.DeleteFunc(d.texts(t, bob.id()), func(s string) bool {
					return !slices.Contains(
						[]string{"one", "two", "three", "four", "five"}, s)
				})
				if !slices.Equal(got, want) {
					t.Errorf("%s has %q, want %q", d.cfg.Label, got, want)
				}
			}
		}
		check("one")
		tablet.stop()
		must(t, alice.Contact(bob.id()).Unblock(t.Context()))
		must(t, alice.Idle(patient(t)))
		time.Sleep(time.Second)
		say("four")
		must(t, alice.Contact(bob.id()).Block(t.Context()))
		must(t, alice.Idle(patient(t)))
		time.Sleep(time.Second)
		say("five")
		must(t, alice.Contact(bob.id()).Unblock(t.Context()))
		must(t, alice.Idle(patient(t)))
		tablet = tablet.reopen(t)
		must(t, tablet.SyncToHeads(patient(t)))
		check("one", "four")
	})
}

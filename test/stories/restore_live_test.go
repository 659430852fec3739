package stories

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A device that is connected during a backup renews no fencing token, so its own mailbox loses nothing.
func TestConnectedDeviceStoresAgainWhatItWroteAfterABackup(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		alice, bob, carol := invited(t, w, "alice"), invited(t, w, "bob"), invited(t, w, "carol")
		bob.knows(t, alice)
		carol.knows(t, alice)
		g, b, c := alice.founds(t, bob), bob.id(), carol.id()
		must(t, "add", alice.Group(g).Add(patient(t), 0, c))
		carol.sees(t, g, "in", joined(3))
		// A sole admin would store spare keys in its own mailbox with each commit.
		must(t, "promote", alice.Group(g).SetRole(patient(t), b, client.RoleAdmin))
		time.Sleep(5 * time.Minute)
		quit(t, bob, carol)
		time.Sleep(time.Minute)
		backup, err := w.SaveBackup(patient(t))
		must(t, "back up", err)
		must(t, "remove", alice.Group(g).Remove(patient(t), c))
		alice.stored(t, alice.writes(t, g, "to the group"))
		alice.stored(t, alice.writes(t, b, "to Bob"))
		time.Sleep(time.Minute)

		w.Restore(t, backup, "node-0")
		time.Sleep(20 * time.Minute)
		bob.reopen(t)
		carol.reopen(t)
		bob.writes(t, g, "secret")
		time.Sleep(10 * time.Minute)
		if got := slices.Concat(bob.texts(t, g.String()), bob.texts(t, alice.id().String())); !slices.Contains(got,
			"to the group") || !slices.Contains(got, "to Bob") {
			t.Errorf("Bob has %q, want both of Alice's messages", got)
		}
		if got := carol.texts(t, g.String()); slices.Contains(got, "secret") {
			t.Errorf("Carol, who was removed, has %q", got)
		}
		if got := alice.notices(t); len(got) != 1 {
			t.Errorf("got notices %q, want one of the restore", got)
		}
	})
}

func TestCommitWhoseResponseWasMissedComesBackAfterARestore(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob, carol := create(t, w, "alice"), create(t, w, "bob"), create(t, w, "carol")
		bob.knows(t, alice)
		carol.knows(t, alice)
		g, c := alice.founds(t, bob), carol.id()
		must(t, "add", alice.Group(g).Add(patient(t), 0, c))
		carol.sees(t, g, "in", joined(3))
		quit(t, alice, bob, carol)
		restore := w.Backup(t)
		alice.reopen(t)
		w.Net.Shape(memnet.Quality{Delay: 100 * time.Millisecond}, "alice")
		time.Sleep(time.Minute)
		ctx, stop := context.WithTimeout(t.Context(), 300*time.Millisecond) // ends with the commit in flight
		defer stop()
		if alice.Group(g).Remove(ctx, c) == nil {
			t.Fatal("the removal was not interrupted")
		}
		alice.stop()
		alice.reopen(t)
		alice.sees(t, g, "out", joined(2))
		quit(t, alice)

		restore()
		alice.reopen(t)
		time.Sleep(5 * time.Minute)
		bob.reopen(t)
		carol.reopen(t)
		bob.writes(t, g, "secret")
		alice.gets(t, "secret")
		time.Sleep(time.Minute)
		if got := carol.texts(t, g.String()); slices.Contains(got, "secret") {
			t.Errorf("Carol, who was removed, has %q", got)
		}
	})
}

func TestQueuedMessageWithAFileStaysQueuedAfterARestore(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		b := bob.id()
		quit(t, alice, bob)
		w.Off(t, 100*24*time.Hour) // Bob's day keys expire
		restore := w.Backup(t)
		alice.reopen(t)
		sent, err := alice.Send(patient(t), b, client.Outgoing{
			Files: []client.File{{Name: "a.txt", Data: strings.NewReader("contents")}}})
		must(t, "send", err)
		time.Sleep(2 * time.Minute)
		alice.stop()
		restore()
		alice.reopen(t)
		time.Sleep(3 * time.Minute)
		if r, err := alice.Receipt(t.Context(), sent.ID); err != nil || r.State != client.StateQueued {
			t.Errorf("got state %v, %v; want queued", r.State, err)
		}
	})
}

package client_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestBackupSurvivesARestoreOfTheCluster(t *testing.T) {
	onNodes(t, func(t *testing.T, w *swarmtest.World) {
		alice, words := create(t, w, "Alice")
		gone := alice.note(t, "deleted since")
		alice.backUp(t)
		alice.stop()
		restore := w.Backup(t)
		alice = alice.reopen(t)
		_, err := alice.Message(gone).Delete(t.Context())
		must(t, err)
		alice.note(t, "written since")
		alice.backUp(t)
		alice.stop()
		restore()

		alice = alice.reopen(t)
		time.Sleep(30 * time.Second)
		alice.stop()
		wantTexts(t, restored(t, w, words), "written since")
	})
}

func TestBackupMovesWithItsSlots(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 6, Swarms: 2}, func(t *testing.T, w *swarmtest.World) {
		alice, words := create(t, w, "Alice")
		alice.note(t, "kept")
		alice.backUp(t)
		volumes := alice.volumes(t)
		alice.stop()
		for _, volume := range volumes {
			o := cluster.Order{Verb: cluster.MoveSlots}
			o.Slots.First, o.Slots.Last, o.Slots.To = volume.Slot(), volume.Slot(), 2
			if volume.Slot() >= ident.SlotCount/2 {
				o.Slots.To = 1
			}
			must(t, w.Submit(t.Context(), o))
			time.Sleep(2 * time.Minute) // the old swarm has then removed its copy
		}
		wantTexts(t, restored(t, w, words), "kept")
	})
}

func TestBackupTakesTextsWhenTheNodesRefuseFiles(t *testing.T) {
	testenv.Long(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		space := func(bytes uint64) {
			must(t, w.SetLimit(t.Context(), "file-space-bytes", bytes))
			time.Sleep(time.Minute)
		}
		alice, words := create(t, w, "Alice")
		alice.sendFile(t, alice.id(), lost{"film", 17_000_000})
		alice.note(t, "a text")
		space(16 << 20)
		must(t, alice.Backup().TurnOn(patient(t)))
		time.Sleep(10 * time.Minute)
		if b := alice.backup(t); b.Messages != 2 || b.Files != 0 || b.FilesLeft != 1 || b.At.IsZero() {
			t.Errorf("got %+v, want both messages and one file left out", b)
		}
		space(0)
		if b := alice.backUp(t); b.Files != 1 || b.FilesLeft != 0 {
			t.Errorf("with space: got %+v, want the file", b)
		}
		alice.stop()
		restored(t, w, words).wantFiles(t, "after the recovery", "film")
	})
}

// TestBackupOfAHundredThousandMessages measures a phone that is open for 20 s at a time, on 40 ms links.
func TestBackupOfAHundredThousandMessages(t *testing.T) {
	testenv.Long(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{}, func(t *testing.T, w *swarmtest.World) {
		w.Net.Shape(memnet.Quality{Delay: 20 * time.Millisecond})
		cfg := config(t, w, "phone")
		cfg.Dial = w.Dialer("phone")
		cfg.Unhurry()
		alice, words := createWith(t, cfg, "Alice")
		must(t, alice.Seed(30, 30, 100_000))
		// visits opens the phone three times in a day, which is the most rounds that a day can have, and returns its upload.
		visits := func(write bool) (bytes int64) {
			for range 3 {
				alice.stop()
				w.Off(t, 8*time.Hour)
				before, _ := w.Net.Host("phone").Traffic()
				alice = alice.reopen(t)
				for i := 0; write && i < 33; i++ {
					alice.send(t, alice.id(), fmt.Sprint("note ", i, " of ", time.Now()))
				}
				time.Sleep(20 * time.Second)
				after, _ := w.Net.Host("phone").Traffic()
				bytes += after - before
			}
			return bytes
		}
		visits(true)
		without := visits(true)

		must(t, alice.Backup().TurnOn(patient(t)))
		days := 0
		for ; alice.backup(t).At.IsZero() && days < 5; days++ {
			visits(false)
		}
		b := alice.backup(t)
		with := visits(true)
		t.Logf("first backup: %d bytes within %d days; a day uploads %d bytes, and %d without a backup", b.Bytes, days, with, without)
		if b = alice.backup(t); b.Messages < 100_297 || time.Since(b.At) > time.Minute || with-without > 200e3 {
			t.Errorf("got %+v and %d bytes a day, want a current backup for at most 200 kB", b, with-without)
		}

		alice.stop()
		began := time.Now()
		phone := recovered(t, w, words, "new phone")
		phone.next(t, "the first messages", func(e client.Event) bool { return e.Kind == client.EventHistory && e.History.Messages > 0 })
		first := time.Since(began)
		must(t, phone.WaitHistories(patient(t)))
		t.Logf("recovery: first messages after %v, all after %v", first, time.Since(began))
		if n := len(texts(t, phone, client.Filter{})); first > 10*time.Second || n != b.Messages {
			t.Errorf("got the first messages after %v and %d in all, want 10 s and %d", first, n, b.Messages)
		}
	})
}

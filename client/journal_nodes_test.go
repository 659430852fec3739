package client_test

import (
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestPhraseReinstatesAnAccountThatCannotReplay(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		bob, _ := create(t, w, "Bob")
		restore := w.Backup(t)
		alice, words := create(t, w, "Alice")
		alice.send(t, bob.id(), "before")
		bob.message(t, "before")
		passOff(t, w, 46*wholeDay, &alice, &bob)
		must(t, alice.PruneWholeJournal())
		alice.stop()
		bob.stop()
		restore()

		alice = alice.wantAdvice(t)
		alice.usePhrase(t, words)
		comeBack(t, &alice, &bob)
		bob.send(t, alice.id(), "after")
		alice.message(t, "after")
		if got, want := alice.texts(t, bob.id()), []string{"before", "after"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// passOff is pass with the nodes stopped too.
func passOff(t *testing.T, w *swarmtest.World, d time.Duration, devices ...**device) {
	time.Sleep(time.Minute)
	for _, p := range devices {
		(*p).stop()
	}
	w.Off(t, d)
	pass(t, 0, devices...)
}

func TestAbsentDeviceFollowsTheRestoreOfAnOldBackup(t *testing.T) {
	testenv.Extended(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, KeepDays: 90}, func(t *testing.T, w *swarmtest.World) {
		phone, words := create(t, w, "phone")
		laptop := link(t, w, phone, words, "laptop")
		restore := w.Backup(t)
		for range 2 {
			passOff(t, w, 40*wholeDay, &phone, &laptop)
		}
		laptop.stop()
		for range 3 {
			passOff(t, w, 25*wholeDay, &phone)
		}
		if phone.journalGroups()[3] != nil {
			t.Error("the first entry after the backup is whole")
		}
		phone.stop()
		restore()
		comeBack(t, &phone, &laptop)
		bob, _ := create(t, w, "Bob")
		wantMail(t, bob, phone, laptop)
	})
}

func TestJournalOfTenYearsIsHandedOverAndReplayed(t *testing.T) {
	testenv.Long(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, KeepDays: 90}, func(t *testing.T, w *swarmtest.World) {
		restore := w.Backup(t)
		phone, words := create(t, w, "phone")
		for range 520 {
			must(t, phone.Rotate(patient(t)))
			time.Sleep(time.Second)
		}
		passOff(t, w, 100*wholeDay, &phone)
		w.Net.Shape(memnet.Quality{Delay: 25 * time.Millisecond})
		began := time.Now()
		laptop := link(t, w, phone, words, "laptop")
		for len(laptop.Journal()) < len(phone.Journal()) && time.Since(began) < 10*time.Minute {
			time.Sleep(time.Second)
		}
		took := time.Since(began)
		t.Logf("handed over in %v", took)
		if took > 10*time.Second {
			t.Error("want at most 10 s of fake time, far less than a round trip for each entry")
		}
		size := 0
		for _, e := range laptop.Journal() {
			size += len(e.Signer) + len(e.Requests)
		}
		if size > 320_000 {
			t.Errorf("the journal has %d bytes, want at most 320,000", size)
		}
		phone.stop()
		laptop.stop()
		restore()
		began = time.Now()
		laptop = laptop.reopen(t)
		must(t, laptop.SyncToHeads(t.Context()))
		t.Logf("%d bytes replayed in %v", size, time.Since(began))
		bob, _ := create(t, w, "Bob")
		_, err := bob.AddContact(patient(t), laptop.id(), "") // so long a chain does not fit in a stranger's message
		must(t, err)
		wantMail(t, bob, laptop)
	})
}

package client_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// Release 0.4 deletes the record when it removes a device.
func TestBackupOutlastsTheLossOfItsRecord(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.note(t, "first")
		alice.backUp(t)
		alice.note(t, "second")
		alice.backUp(t)
		if copies := m.Held(alice.Mailbox(), account.BackupCopies); len(copies) != 1 {
			t.Errorf("got %d copies of the record, want 1", len(copies))
		}
		_, err := alice.Put(patient(t), envelope.Store{Namespace: envelope.Vault, Key: account.BackupKey(), Body: []byte{1, 2}})
		must(t, err)
		alice.stop()
		time.Sleep(385 * 24 * time.Hour)
		wantTexts(t, restored(t, m, words), "first", "second")
	})
}

func TestAbandonedBackupIsContinuedWithThePhrase(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.note(t, "earlier")
		made := alice.backUp(t).At
		alice.KeepHistory(true)
		laptop := link(t, m, alice, words, "laptop")
		time.Sleep(5 * time.Second)
		alice.stop()
		laptop.note(t, "later")
		must(t, laptop.Device(alice.Account().Device).Revoke(patient(t)))
		if b := laptop.backup(t); !b.Abandoned || b.Held {
			t.Errorf("got %+v, want an abandoned backup", b)
		}
		if err := laptop.Backup().TurnOn(patient(t)); !errors.Is(err, client.ErrDenied) {
			t.Errorf("turn on: got %v, want denied", err)
		}

		must(t, laptop.Backup().Continue(patient(t), words))
		must(t, laptop.Backup().Now(patient(t)))
		wantTexts(t, laptop, "earlier", "later")
		if b := laptop.backup(t); b.Abandoned || !b.Held || b.Messages != 2 || !b.RestoredFrom.Equal(made) {
			t.Errorf("got %+v, want to hold both messages, restored from %v", b, made)
		}
	})
}

// A lost phone that is not revoked writes nothing either.
func TestDeviceWithoutTheKeyWarnsOfAStaleBackup(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.backUp(t)
		alice.KeepHistory(true)
		laptop := link(t, m, alice, words, "laptop")
		time.Sleep(5 * time.Second)
		alice.stop()
		laptop.stop()
		time.Sleep(3 * 24 * time.Hour)
		laptop.reopen(t).next(t, "the warning", func(e client.Event) bool { return strings.Contains(e.Text, "out of date") })
	})
}

func TestBackupComesEarlyOnlyWhileItIsCheap(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		made := alice.backUp(t).At
		wait := func(when string, want int) {
			t.Helper()
			time.Sleep(10 * time.Minute)
			if b := alice.backup(t); b.Messages != want || want == 0 && !b.At.Equal(made) {
				t.Errorf("%s: got %+v, want %d messages", when, b, want)
			}
		}
		wait("without news", 0)
		alice.note(t, "first")
		wait("while it is small", 1)
		must(t, alice.Seed(1, 1, 100))
		large := alice.backUp(t).Messages
		alice.note(t, "not yet")
		wait("once it is larger", large)
	})
}

func TestFreedFileComesFromTheBackup(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		film := lost{"film", 1_100_000}
		alice.sendFile(t, alice.id(), film)
		alice.backUp(t)
		alice.stop()
		time.Sleep(200 * 24 * time.Hour)
		alice = alice.reopen(t)
		_, err := alice.Conversation(alice.id()).FreeFiles(t.Context(), client.Freeing{Expired: true})
		must(t, err)
		all, err := alice.Messages(t.Context(), client.Filter{})
		must(t, err)
		if a := all[0].Attachments[0]; a.Downloaded || !a.InBackup {
			t.Errorf("got %+v, want a file that is only in the backup", a)
		}
		must(t, alice.reads(t, film))
	})
}

package client_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A vaultTape is all that the nodes have ever stored of an account's keys, documents and backup records, in order.
type vaultTape []envelope.Envelope

func (tape *vaultTape) record(m mailboxes, d *device) {
	for _, ns := range []envelope.Namespace{envelope.Certs, envelope.Devices, envelope.Vault, envelope.Sync} {
		for _, e := range m.Held(d.Mailbox(), ns) {
			i, known := slices.BinarySearchFunc(*tape, e, func(a, b envelope.Envelope) int { return int(a.Seq) - int(b.Seq) })
			if !known {
				*tape = slices.Insert(*tape, i, e)
			}
		}
	}
}

// A vaultReach is the period, before and after a profile was copied, whose records the copy decrypts.
type vaultReach struct{ back, forward time.Duration }

func (r *vaultReach) extend(d time.Duration) { r.back, r.forward = max(r.back, -d), max(r.forward, d) }

// play tries the whole tape in each generation that a copy of a device's keys can adopt. The store adds only the random
// keys of the backup's existing objects, so later objects need a later record.
func (tape vaultTape) play(t *testing.T, keys []byte, copied time.Time, documents, backup *vaultReach) {
	s, err := account.UnmarshalState(keys)
	must(t, err)
	s.LearnCerts(tape)
	for {
		for _, e := range tape {
			if _, err := s.OpenDocument(e.Body); err == nil {
				documents.extend(e.StoredAt.Time().Sub(copied))
			}
			if r, err := s.OpenBackup(e.Body, nil); err == nil && r.Index != nil {
				backup.extend(e.StoredAt.Time().Sub(copied))
			}
		}
		g, ok := s.Next()
		if !ok {
			return
		}
		if _, err := s.Adopt(rand.Reader, tape.group(g)); err != nil {
			// Adopt refuses a group that names an unknown next key, but modified software would take its data key.
			for ; s.Fits(g, tape.group(g)); g++ {
				tape.extendUnder(s, g, copied, documents, backup)
			}
			return
		}
	}
}

func (tape vaultTape) group(g ident.Generation) []byte {
	for _, e := range tape {
		if e.Namespace == envelope.Devices && e.Key == account.GroupKey(g) {
			return e.Body
		}
	}
	return nil
}

// extendUnder counts as read all that was stored later than the copy under the data keys up to generation g.
func (tape vaultTape) extendUnder(s *account.State, g ident.Generation, copied time.Time, documents, backup *vaultReach) {
	for _, e := range tape {
		after := max(e.StoredAt.Time().Sub(copied), 0)
		if r, err := s.OpenBackup(e.Body, nil); err == nil && r.DataKey <= g {
			backup.extend(after)
		}
		if gen, err := account.DocumentGen(e.Body); err == nil && gen <= g && e.Namespace == envelope.Sync && e.Expiry == 0 {
			documents.extend(after)
		}
	}
}

// The figures are those of the table in SECURITY.md.
func TestReachOfACopyIntoDocumentsAndBackup(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		const day = 24 * time.Hour
		alice, words := create(t, m, "Alice")
		laptop := link(t, m, alice, words, "laptop")
		laptop.whole(t)
		photo := lost{"photo", 100_000}
		alice.sendFile(t, alice.id(), photo)
		time.Sleep(time.Minute)
		alice.backUp(t)
		uploaded := time.Now()

		var tape vaultTape
		copies := map[time.Time][]byte{}
		for n := range 52 {
			alice.stop()
			laptop.stop()
			time.Sleep(day - 2*dailyUse - dailyLead)
			alice, laptop = alice.reopen(t), laptop.reopen(t)
			time.Sleep(dailyUse)
			must(t, alice.Rename(t.Context(), fmt.Sprint("Alice ", n)))
			alice.send(t, alice.id(), fmt.Sprint("day ", n))
			time.Sleep(dailyUse)
			tape.record(m, alice)
			if n >= 20 && n < 27 {
				laptop.Keys(func(s *account.State) { copies[time.Now()] = s.Marshal() })
			}
		}
		var documents, backup vaultReach
		for at, keys := range copies {
			tape.play(t, keys, at, &documents, &backup)
		}
		for name, r := range map[string]vaultReach{"documents": documents, "backup": backup} {
			t.Logf("%s: %.0f days back, %.0f forward", name, r.back.Hours()/24, r.forward.Hours()/24)
			if r.back.Round(day) != 13*day || r.forward.Round(day) != 20*day {
				t.Errorf("%s: a copy reads %v back and %v forward, want 13 days and 20", name, r.back, r.forward)
			}
		}

		for _, volume := range alice.volumes(t) {
			for _, e := range m.Held(volume, envelope.Blobs) {
				if len(e.Body) > 20_000 && e.StoredAt.Time().After(uploaded) {
					t.Errorf("the photo was uploaded again at %v", e.StoredAt.Time())
				}
			}
		}
		if n := len(m.Held(alice.Mailbox(), envelope.Vault)); n > 9 {
			t.Errorf("the vault has %d envelopes, want none of the spent keys", n)
		}
		phone := restored(t, m, words)
		must(t, phone.reads(t, photo))
		if got := phone.Account().Name; got != "Alice 51" {
			t.Errorf("the phrase finds the name %q, want the last", got)
		}
	})
}

// renew starts n generations, as n weeks do, and returns how many of them renewed the data key.
func (d *device) renew(t *testing.T, n int) (renewals int) {
	t.Helper()
	for range n {
		time.Sleep(time.Minute)
		_, before := d.DocumentKeys()
		must(t, d.Rotate(patient(t)))
		if _, after := d.DocumentKeys(); after > before {
			renewals++
		}
	}
	time.Sleep(time.Minute)
	return renewals
}

func TestAbsentDevicesOpenEverythingAfterRenewals(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.note(t, "earlier")
		laptop := link(t, m, alice, words, "laptop")
		laptop.whole(t)
		alice.backUp(t)
		alice.KeepHistory(true)
		kiosk := link(t, m, alice, words, "kiosk")
		time.Sleep(time.Minute)
		laptop.stop()
		must(t, alice.Rename(t.Context(), "Alicia"))
		if n := alice.renew(t, 5); n != 5 {
			t.Errorf("with one device away: got %d renewals, want 5", n)
		}
		alice.stop()
		if n := kiosk.renew(t, 5); n != 1 {
			t.Errorf("with all holders away: got %d renewals, want 1", n)
		}
		if backupRecord(t, m, kiosk).Index != nil {
			t.Error("the device without history opens the index")
		}
		var tape vaultTape
		tape.record(m, kiosk)

		laptop = laptop.reopen(t)
		time.Sleep(time.Minute)
		record := tape[slices.IndexFunc(tape, func(e envelope.Envelope) bool { return e.Key == account.BackupKey() })]
		laptop.Keys(func(s *account.State) {
			if r, err := s.OpenBackup(record.Body, nil); err != nil || r.Index == nil {
				t.Errorf("the returning holder does not open the record that waited for it: %v", err)
			}
		})
		if got := laptop.Account().Name; got != "Alicia" {
			t.Errorf("the returning device has the name %q, want Alicia", got)
		}

		must(t, laptop.Backup().TurnOff(patient(t)))
		if n := laptop.renew(t, 4); n != 4 {
			t.Errorf("with the backup off: got %d renewals, want 4", n)
		}
		alice = alice.reopen(t)
		time.Sleep(time.Minute)
		if alice.backup(t).On {
			t.Error("a device that was away has turned the backup on again")
		}
	})
}

func TestClusterIsRestoredToDroppedKeys(t *testing.T) {
	testenv.Extended(t)
	for _, on := range []bool{true, false} {
		t.Run(fmt.Sprint("backup on: ", on), func(t *testing.T) {
			onNodes(t, func(t *testing.T, w *swarmtest.World) {
				alice, words := create(t, w, "Alice")
				gone := alice.sendFile(t, alice.id(), lost{"deleted since", 200_000})
				alice.backUp(t)
				alice.renew(t, 1)
				alice.stop()
				restore := w.Backup(t)
				alice = alice.reopen(t)
				_, err := alice.Message(gone).Delete(t.Context())
				must(t, err)
				photo := lost{"photo", 3_000}
				alice.sendFile(t, alice.id(), photo)
				must(t, alice.Rename(t.Context(), "Alicia"))
				alice.backUp(t)
				if !on {
					must(t, alice.Backup().TurnOff(patient(t)))
				}
				alice.renew(t, 3)
				alice.stop()
				restore()

				alice = alice.reopen(t)
				time.Sleep(time.Minute)
				alice.stop()
				phone := restored(t, w, words)
				if name, b := phone.Account().Name, phone.backup(t); name != "Alicia" || b.On != on {
					t.Errorf("got the name %q and the backup %+v", name, b)
				}
				if on {
					phone.wantFiles(t, "after the recovery", "photo")
				}
			})
		})
	}
}

func TestDevicesThatAreDueTogetherStartOneGeneration(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		laptop := link(t, m, alice, words, "laptop")
		laptop.whole(t)
		generation := func() (g ident.Generation) {
			alice.Keys(func(s *account.State) { g = s.G() })
			return g
		}
		for week := range 3 {
			want := generation() + 1
			alice.stop()
			laptop.stop()
			time.Sleep(8 * 24 * time.Hour)
			alice, laptop = alice.reopen(t), laptop.reopen(t)
			time.Sleep(time.Minute)
			if got := generation(); got != want {
				t.Fatalf("week %d: got generation %d, want %d", week, got, want)
			}
		}
	})
}

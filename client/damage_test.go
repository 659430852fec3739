package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// written returns the files of a profile; the lock and empty ones say nothing.
func written(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, e := range entries {
		if b, err := os.ReadFile(filepath.Join(dir, e.Name())); err == nil && len(b) > 0 {
			files[e.Name()] = b
		}
	}
	return files
}

func lay(t *testing.T, dir string, files map[string][]byte) {
	t.Helper()
	for name, b := range files {
		must(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
}

// TestDamageIsReportedAndNothingIsOverwritten damages each file of a profile in each way, and tries everything
// that makes accounts.
func TestDamageIsReportedAndNothingIsOverwritten(t *testing.T) {
	m := alone(t)
	alice, _ := create(t, m, "Alice")
	alice.stop()
	whole := written(t, alice.cfg.Dir)
	stranger := phrase.Encode(private.KeyOf([32]byte{9}))
	for _, name := range []string{"key", "secrets", "store.db"} {
		b := whole[name]
		flipped := bytes.Clone(b)
		flipped[len(b)/2] ^= 4
		for how, left := range map[string][]byte{"flipped": flipped, "cut": b[:len(b)/2], "empty": {}, "gone": nil} {
			t.Run(name+" "+how, func(t *testing.T) {
				t.Parallel()
				cfg := alice.cfg
				cfg.Dir = t.TempDir()
				lay(t, cfg.Dir, whole)
				lay(t, cfg.Dir, map[string][]byte{name: left})
				if left == nil {
					must(t, os.Remove(filepath.Join(cfg.Dir, name)))
				}
				before := written(t, cfg.Dir)
				for verb, try := range map[string]func() (*client.Client, error){
					"open": func() (*client.Client, error) { return client.Open(cfg) },
					"init": func() (*client.Client, error) {
						c, _, err := client.Create(patient(t), cfg, "Eve")
						return c, err
					},
					"restore": func() (*client.Client, error) {
						c, _, err := client.Restore(patient(t), cfg, stranger, client.RestoreOptions{NoWait: true})
						return c, err
					},
				} {
					c, err := try()
					var damage *client.Damage
					switch {
					case err == nil && verb == "open" && name == "store.db" && how == "flipped":
						must(t, c.Close()) // a page that nothing has read yet
						return
					case err == nil:
						t.Fatalf("%s: the profile opens", verb)
					case errors.Is(err, fault.Exists) || errors.Is(err, fault.Denied):
						// it has an account
					case !errors.As(err, &damage) || damage.File != name:
						t.Errorf("%s: got %v, want that %s is damaged", verb, err, name)
					}
					for file, b := range before {
						if now, err := os.ReadFile(filepath.Join(cfg.Dir, file)); err != nil || !bytes.Equal(now, b) {
							t.Errorf("%s changed %s", verb, file)
						}
					}
				}
			})
		}
	}
}

// TestAnyDamagedPageIsDamage damages one page of a store after the other: whatever reads it while the profile
// is opened, it is damage.
func TestAnyDamagedPageIsDamage(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		alice.stop()
		whole := written(t, alice.cfg.Dir)
		const page = 4096
		found := 0
		for at := page / 2; at < len(whole["store.db"]); at += page {
			cfg := alice.cfg
			cfg.Dir = t.TempDir()
			lay(t, cfg.Dir, whole)
			flipped := bytes.Clone(whole["store.db"])
			flipped[at] ^= 4
			lay(t, cfg.Dir, map[string][]byte{"store.db": flipped})
			c, err := client.Open(cfg)
			var damage *client.Damage
			switch {
			case err == nil:
				must(t, c.Close()) // nothing has read the page yet
			case !errors.As(err, &damage):
				t.Errorf("byte %d: got %v, want that the store is damaged", at, err)
			default:
				found++
			}
		}
		if found == 0 {
			t.Error("no damage was found")
		}
	})
}

// TestRepairKeepsReadableDataAndFetchesTheRest damages several pages of a store at a time.
func TestRepairKeepsReadableDataAndFetchesTheRest(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	m := alone(t)
	alice, _ := create(t, m, "Alice")
	bob, _ := create(t, m, "Bob")
	for i := range 30 {
		bob.send(t, alice.id(), fmt.Sprint("message ", i))
		alice.message(t, fmt.Sprint("message ", i))
	}
	if _, err := alice.AddContact(patient(t), bob.id(), "bobby"); err != nil {
		t.Fatal(err)
	}
	must(t, alice.Flush(patient(t)))
	alice.stop()
	whole := written(t, alice.cfg.Dir)
	random := rand.New(rand.NewPCG(3, 5))
	for round := range 8 {
		damaged := bytes.Clone(whole["store.db"])
		if round == 0 {
			damaged[99] ^= 1 // the first page: without it nothing has a name
		}
		for range 1 + 4*round {
			damaged[random.IntN(len(damaged))] ^= 1
		}
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			cfg := alice.cfg
			cfg.Dir = t.TempDir()
			lay(t, cfg.Dir, whole)
			lay(t, cfg.Dir, map[string][]byte{"store.db": damaged})
			r, err := client.Repair(cfg.Dir, "")
			if err != nil || !r.Keys || len(r.Damaged) != 1 {
				t.Fatalf("repair: got %+v, %v", r, err)
			}
			wantKeptIfLost(t, cfg.Dir, r, damaged)
			if again, err := client.Repair(cfg.Dir, ""); err != nil || len(again.Damaged) > 0 {
				t.Errorf("second repair: got %+v, %v, want that nothing is damaged", again, err)
			}
			c, err := client.Open(cfg)
			must(t, err)
			d := run(t, c, cfg)
			defer d.stop()
			must(t, d.SyncToHeads(patient(t)))
			must(t, d.CompleteRepair(patient(t)))
			all, err := d.Messages(patient(t), client.Filter{})
			must(t, err)
			seen := map[string]int{}
			for _, m := range all {
				seen[m.Text]++
			}
			for i := range 30 {
				if text := fmt.Sprint("message ", i); seen[text] != 1 {
					t.Errorf("%q is there %d times", text, seen[text])
				}
			}
			if id, err := d.ResolvePeer(patient(t), "bobby"); err != nil || id != bob.id() {
				t.Errorf("the contact is not there: %v", err)
			}
		})
	}
}

// TestLostKeysComeBackWithThePhrase restores the account over messages that are still there.
func TestLostKeysComeBackWithThePhrase(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		alice.send(t, alice.id(), "a note")
		alice.stop()
		must(t, os.Truncate(filepath.Join(alice.cfg.Dir, "secrets"), 60))
		r, err := client.Repair(alice.cfg.Dir, "")
		if err != nil || r.Keys || r.Messages != 1 {
			t.Fatalf("repair: got %+v, %v, want a message and no keys", r, err)
		}
		if _, _, err := client.Restore(patient(t), alice.cfg, phrase.Encode(private.KeyOf([32]byte{9})),
			client.RestoreOptions{NoWait: true}); !errors.Is(err, fault.Denied) {
			t.Errorf("restore another account: got %v, want denied", err)
		}
		c, _, err := client.Restore(patient(t), alice.cfg, words, client.RestoreOptions{NoWait: true})
		must(t, err)
		d := run(t, c, alice.cfg)
		all, err := d.Messages(patient(t), client.Filter{})
		if err != nil || len(all) == 0 || all[0].Text != "a note" {
			t.Errorf("got %v, %v, want the message of before", all, err)
		}
	})
}

// TestFullDiskIsReportedAndSurvived fills the disk of a client that runs.
func TestFullDiskIsReportedAndSurvived(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		alice.stop()
		disk := watch(alice.cfg.Dir, -1)
		defer unwatch(alice.cfg.Dir)
		alice = alice.reopen(t)
		alice.send(t, bob.id(), "hello")
		bob.message(t, "hello")
		disk.full.Store(true)
		if _, err := alice.Send(patient(t), bob.id(),
			client.Outgoing{Text: "lost"}); !client.IsDiskFull(err) {
			t.Errorf("send: got %v, want that the disk is full", err)
		}
		bob.send(t, alice.id(), "one")
		alice.next(t, "full disk", func(e client.Event) bool {
			return e.Kind == client.EventDisk && e.Cause != nil
		})
		time.Sleep(50 * time.Millisecond) // it meets the full disk again
		disk.full.Store(false)
		alice.message(t, "one")
		alice.send(t, bob.id(), "two")
		bob.message(t, "two")
		all, err := bob.Messages(patient(t), client.Filter{})
		must(t, err)
		for _, m := range all {
			if m.Text == "lost" {
				t.Error("a message that was refused left all the same")
			}
		}
	})
}

// TestFullDiskAtTheStartIsSurvived fails every transaction of a client that starts, also those that write
// only now and then.
func TestFullDiskAtTheStartIsSurvived(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		alice.stop()
		c, err := client.Open(alice.cfg)
		must(t, err)
		var room atomic.Bool
		c.SetStoreHook(func(string) error {
			if room.Load() {
				return nil
			}
			return syscall.ENOSPC
		})
		alice = run(t, c, alice.cfg)
		alice.next(t, "full disk", func(e client.Event) bool {
			return e.Kind == client.EventDisk && e.Cause != nil
		})
		room.Store(true)
		bob.send(t, alice.id(), "hello")
		alice.message(t, "hello")
	})
}

//go:build unix

package client_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// copyProfile copies the device's profile, as it is on disk now, and returns the configuration of the copy.
func (d *device) copyProfile(t testing.TB) client.Config {
	t.Helper()
	synctest.Wait() // it may be writing
	cfg := d.cfg
	cfg.Dir = copyDir(t, d.cfg.Dir)
	return cfg
}

func start(t testing.TB, cfg client.Config) *device {
	t.Helper()
	c, err := client.Open(cfg)
	if err != nil {
		t.Fatalf("open the copy: %v", err)
	}
	return run(t, c, cfg)
}

// stored sends a text and waits until it is stored.
func (d *device) stored(t testing.TB, to *device, text string) error {
	t.Helper()
	s, err := d.Send(patient(t), to.id(), client.Outgoing{Text: text})
	if err == nil {
		_, err = d.Wait(patient(t), s.ID, client.StateStored)
	}
	return err
}

func (d *device) allTexts(t testing.TB) map[string]bool {
	t.Helper()
	all, err := d.Messages(t.Context(), client.Filter{})
	must(t, err)
	out := map[string]bool{}
	for _, m := range all {
		out[m.Text] = true
	}
	return out
}

// TestCopiedProfileIsOneDevice copies a profile, and lets both copies write in turn.
func TestCopiedProfileIsOneDevice(t *testing.T) {
	testenv.Slow(t)
	for name, running := range map[string]bool{"while it is stopped": false, "while it runs": true} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, m mailboxes) {
				alice, _ := create(t, m, "Alice")
				bob, _ := create(t, m, "Bob")
				must(t, alice.stored(t, bob, "before"))
				must(t, alice.Idle(patient(t)))
				if !running {
					alice.stop()
				}
				cfg := alice.copyProfile(t)
				if !running {
					alice = alice.reopen(t)
					must(t, alice.stored(t, bob, "the first goes on"))
				}
				// The copy starts last: it would take the device if it finished interrupted upkeep first.
				second := start(t, cfg)
				var err error
				for i := 0; err == nil && i < 2; i++ { // the first write may precede the fence notice
					err = second.stored(t, bob, fmt.Sprint("from the copy ", i))
					time.Sleep(5 * time.Second)
				}
				if !errors.Is(err, fault.Denied) || !second.Account().Copied {
					t.Fatalf("both copies write: got %v, want denied", err)
				}
				must(t, alice.stored(t, bob, "the first again"))
				second = second.reopen(t)
				if err := second.stored(t, bob, "later"); !errors.Is(err, fault.Denied) {
					t.Errorf("the copy after a restart: got %v, want denied", err)
				}
				linkCopy(t, alice, second, bob)
			})
		})
	}
}

// TestInterruptedUpkeepGivesTheDeviceToTheCopyThatRunsFirst copies a profile that has yet to publish its access key.
// Nothing distinguishes the original from the copy, so either takes the device without sending a message.
func TestInterruptedUpkeepGivesTheDeviceToTheCopyThatRunsFirst(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		net := &tapped{}
		net.tap(func(_ string, r *envelope.Request, _ *envelope.Response) error {
			if get, ok := r.Ops[0].(envelope.Retrieve); ok && slices.Contains(get.Namespaces, envelope.Access) {
				return errLost
			}
			return nil
		})
		alice := createTapped(t, m, "Alice", net)
		bob, _ := create(t, m, "Bob")
		must(t, alice.stored(t, bob, "before"))
		must(t, alice.Idle(patient(t)))
		alice.stop()
		dir := alice.cfg.Dir
		alice.cfg = config(t, m, "Alice-1") // two running clients cannot share the tapped network
		alice.cfg.Dir = dir

		second := start(t, alice.copyProfile(t))
		time.Sleep(time.Minute)
		second.stop()

		alice = alice.reopen(t)
		if err := alice.stored(t, bob, "too late"); !errors.Is(err, fault.Denied) {
			t.Fatalf("the original: got %v, want denied", err)
		}
		linkCopy(t, second.reopen(t), alice, bob)
	})
}

// linkCopy links second, a displaced copy of first, as a separate device. It checks that both devices and Bob then have
// the messages of both copies, including those that second could not send.
func linkCopy(t *testing.T, first, second, bob *device) {
	t.Helper()
	kept := second.allTexts(t)
	maps.Copy(kept, first.allTexts(t))
	was := second.Account().Device
	second.stop()
	linked := linkByInviteWith(t, second.cfg, first)
	if a := linked.Account(); a.Device == was || a.Copied || a.ID != first.id() {
		t.Errorf("linked: got %+v, want another device of Alice", a)
	}
	must(t, linked.Idle(patient(t)))
	must(t, linked.stored(t, bob, "from the new device"))
	time.Sleep(time.Minute) // both hand over what the other one lacks
	must(t, bob.SyncToHeads(patient(t)))
	there, got, here := linked.allTexts(t), bob.allTexts(t), first.allTexts(t)
	for text := range kept {
		if !there[text] {
			t.Errorf("the linked device lacks %q", text)
		}
		if !got[text] {
			t.Errorf("Bob never got %q", text)
		}
		if !here[text] {
			t.Errorf("the first device does not know %q", text)
		}
	}
	if !here["from the new device"] {
		t.Error("the devices do not see what each other sends")
	}
}

// TestReturningDeviceDetectsThatItsCopyTookOver: the copy was used for a week, as after a move to another disk.
func TestReturningDeviceDetectsThatItsCopyTookOver(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		must(t, alice.stored(t, bob, "before"))
		alice.stop()
		moved := start(t, alice.copyProfile(t))
		for range 4 {
			must(t, moved.stored(t, bob, time.Now().String()))
			time.Sleep(2 * 24 * time.Hour)
		}
		alice = alice.reopen(t)
		if err := alice.stored(t, bob, "back"); !errors.Is(err, fault.Denied) {
			t.Errorf("got %v, want denied", err)
		}
		must(t, moved.stored(t, bob, "not disturbed"))
		moved.stop()
		// If that one is lost, the phrase makes a device of a copy that is too old to resume.
		alice.stop()
		c, _, err := client.Restore(patient(t), alice.cfg, words, client.RestoreOptions{NoWait: true})
		must(t, err)
		alice = run(t, c, alice.cfg)
		must(t, alice.stored(t, bob, "back again"))
		if got := alice.texts(t, bob.id()); !slices.Contains(got, "before") {
			t.Errorf("got %q, want what was said before as well", got)
		}
	})
}

// TestBackupOfALostDeviceResumes: nobody else could let it in.
func TestBackupOfALostDeviceResumes(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		must(t, alice.stored(t, bob, "before"))
		alice.stop()
		cfg := alice.copyProfile(t)
		alice = alice.reopen(t)
		must(t, alice.stored(t, bob, "since"))
		backup := start(t, cfg)
		if err := backup.stored(t, bob, "waits"); !errors.Is(err, fault.Denied) {
			t.Fatalf("the backup: got %v, want denied", err)
		}
		waits := backup.allTexts(t)["waits"] // or it knew already that it may not send, and took nothing on
		backup.stop()
		c, err := client.Open(backup.cfg)
		must(t, err)
		must(t, c.Resume())
		backup = run(t, c, backup.cfg)
		must(t, backup.stored(t, bob, "goes on"))
		must(t, bob.SyncToHeads(patient(t)))
		if waits && !bob.allTexts(t)["waits"] {
			t.Error("what the backup could not send did not leave")
		}
		// The original was not lost. It yields as soon as it has processed the fence notice.
		synctest.Wait()
		if err := alice.stored(t, bob, "I am here"); !errors.Is(err, fault.Denied) {
			t.Errorf("the original: got %v, want denied", err)
		}
		must(t, backup.stored(t, bob, "still goes on"))
	})
}

// A running device cannot know that it was replaced until the fence notice arrives.
func TestMessagesSentBeforeALateFenceNoticeAreKept(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		alice.stop()
		cfg := alice.copyProfile(t)
		undelayed := alice.cfg
		alice.cfg.SetNetwork(func(inner client.Network) client.Network { return lateMail{inner} })
		alice = alice.reopen(t)
		must(t, alice.stored(t, bob, "before"))
		time.Sleep(time.Minute)

		c, err := client.Open(cfg)
		must(t, err)
		must(t, c.Resume())
		backup := run(t, c, cfg)
		for i := range 3 {
			must(t, backup.stored(t, bob, fmt.Sprint("from the backup ", i)))
			must(t, alice.stored(t, bob, fmt.Sprint("from the original ", i)))
		}
		time.Sleep(time.Minute)
		if err := alice.stored(t, bob, "after the notice"); !errors.Is(err, fault.Denied) {
			t.Fatalf("the original: got %v, want denied", err)
		}
		alice.cfg = undelayed
		linkCopy(t, backup, alice, bob)
	})
}

func TestRunningCopyResumes(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		must(t, alice.stored(t, bob, "before"))
		alice.stop()
		cfg := alice.copyProfile(t)
		alice = alice.reopen(t)
		must(t, alice.stored(t, bob, "since"))
		alice.stop()

		backup := start(t, cfg)
		if err := backup.stored(t, bob, "waits"); !errors.Is(err, fault.Denied) {
			t.Fatalf("the backup: got %v, want denied", err)
		}
		time.Sleep(time.Hour)
		must(t, backup.Resume())
		must(t, backup.WaitAlone(patient(t)))
		must(t, backup.stored(t, bob, "goes on"))
		must(t, bob.stored(t, backup, "welcome back"))
		time.Sleep(time.Minute)
		if !backup.allTexts(t)["welcome back"] {
			t.Error("the resumed copy is not subscribed to its mailbox")
		}
	})
}

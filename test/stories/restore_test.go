package stories

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestMailArrivesAfterARestore(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		commands bool // each message is sent by a new process, as with sessionctl
		days     int  // that the copy is old, with a new directory on each
	}{"running": {}, "commands": {commands: true}, "old copy": {days: 3}} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "commands")
			swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
				w.Honest = false // devices may notice that what was acknowledged is gone
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				alice.knows(t, bob)
				talk := func(what string, n int) {
					for _, text := range numbered(what, n) {
						alice.stored(t, alice.writes(t, bob.id(), text))
						bob.gets(t, text)
						if c.commands {
							alice.stop()
							alice.reopen(t)
						}
					}
					bob.writes(t, alice.id(), "answer "+what)
					alice.gets(t, "answer "+what)
				}
				restore := w.Backup(t)
				for range c.days {
					alice.stop()
					bob.stop()
					w.Off(t, 24*time.Hour)
					alice.reopen(t)
					bob.reopen(t)
					time.Sleep(time.Minute)
				}
				talk("before", 10)
				time.Sleep(time.Minute)
				restore()
				talk("after", 15)
			})
		})
	}
}

func TestDevicesFollowASecondRestoreInTheSameMinute(t *testing.T) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 1, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		talk(t, alice, bob, "before")
		backup, err := w.SaveBackup(patient(t))
		must(t, "save a backup", err)
		var sets []uint64
		for _, host := range []string{"wrong", "right"} {
			w.Restore(t, backup, host)
			must(t, "pass the file to a running client", alice.UpdateClusterFile(w.ClusterFile()))
			bob.stop()
			bob.cfg.Cluster = w.ClusterFile()
			bob.reopen(t)
			talk(t, alice, bob, "on the "+host+" machine")
			s, err := w.Status(patient(t), 0)
			must(t, "status", err)
			sets = append(sets, s.DirectoryVersion/directory.VersionsPerSet)
		}
		if sets[0] != sets[1] { // fake time is before the clock counts
			t.Errorf("got the signer sets %d, want one twice", sets)
		}
	})
}

// pull runs a stopped device as `sessionctl sync pull` does, and returns the notices that it gave.
func (d *device) pull(t *testing.T) (notices []string, err error) {
	t.Helper()
	d.reopen(t)
	defer d.stop()
	ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
	defer stop()
	if err = d.SyncToHeads(ctx); err == nil {
		err = d.Idle(ctx)
	}
	return d.notices(t), err
}

// notices returns the texts of the notices that are waiting, except those in conversations.
func (d *device) notices(t *testing.T) (texts []string) {
	ctx, stop := context.WithTimeout(t.Context(), time.Millisecond)
	defer stop()
	for {
		e, err := d.events.Next(ctx)
		if err != nil {
			return texts
		}
		if e.Kind == client.EventNotice && e.Message == nil {
			texts = append(texts, e.Text)
		}
	}
}

func pullAll(t *testing.T, devices ...*device) {
	t.Helper()
	for _, d := range devices {
		_, err := d.pull(t)
		must(t, "pull on "+d.cfg.Label, err)
	}
}

// quit stops devices once they have stored everything.
func quit(t *testing.T, devices ...*device) {
	t.Helper()
	time.Sleep(40 * time.Second) // a second replica confirms the last messages
	for _, d := range devices {
		must(t, "flush "+d.cfg.Label, d.Idle(patient(t)))
		d.stop()
	}
}

// restoreStory plays a story in which devices may warn that acknowledged data is gone.
func restoreStory(t *testing.T, story func(t *testing.T, w *swarmtest.World)) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		story(t, w)
	})
}

func (d *device) wantTexts(t *testing.T, with ident.Peer, want ...string) {
	t.Helper()
	if got := d.texts(t, with.String()); !slices.Equal(got, want) {
		t.Errorf("%s has %q, want %q", d.cfg.Label, got, want)
	}
}

func TestRestoreIsReportedOnceAndRestartsAreNot(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		alice, bob := create(t, w, "alice"), create(t, w, "bob") // bob never writes: he has not accepted her
		alice.stored(t, alice.writes(t, bob.id(), "kept"))
		bob.gets(t, "kept")
		bob.stop()
		restore := w.Backup(t)
		alice.stored(t, alice.writes(t, bob.id(), "read"))
		wantNotices := func(when string, want int) {
			t.Helper()
			got, err := bob.pull(t)
			if err != nil || len(got) != want || want == 1 && !strings.Contains(got[0], "restored") {
				t.Errorf("%s: got notices %q, %v; want %d", when, got, err, want)
			}
		}
		wantNotices("after a restart", 0)
		restore()
		alice.stored(t, alice.writes(t, bob.id(), "new"))
		wantNotices("after the restore", 1)
		wantNotices("again", 0)
		bob.reopen(t)
		bob.wantTexts(t, alice.id(), "kept", "read", "new")
	})
}

func TestAccountsNewerThanTheBackupComeBackWithTheirMail(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		restore := w.Backup(t)
		alice, bob := create(t, w, "alice"), create(t, w, "bob")
		a, b := alice.id(), bob.id()
		bob.knows(t, alice)
		first := alice.writes(t, b, "delivered")
		bob.gets(t, "delivered")
		quit(t, bob)
		edited, deleted := alice.writes(t, b, "typo"), alice.writes(t, b, "deleted")
		file, err := alice.Send(patient(t), b, client.Outgoing{Text: "file",
			Files: []client.File{{Name: "a.txt", Data: strings.NewReader("contents")}}})
		must(t, "send file", err)
		alice.stored(t, file)
		own := func(s client.Sent) client.MessageHandle {
			return alice.Message(client.Ref{Author: a, ID: s.ID})
		}
		_, err = own(edited).Edit(patient(t), "edited")
		must(t, "edit", err)
		_, err = own(deleted).DeleteForEveryone(patient(t))
		must(t, "delete", err)
		_, err = own(first).Edit(patient(t), "delivered and edited")
		must(t, "edit", err)
		must(t, "set nick", alice.Contact(b).SetNick(patient(t), "bobby"))
		quit(t, alice)

		restore()
		alice.reopen(t) // bob's mailbox is still missing
		late := alice.writes(t, b, "after")
		time.Sleep(time.Minute)
		if r, _ := alice.Receipt(t.Context(), late.ID); r.State != client.StateQueued {
			t.Fatalf("message to a lost mailbox is %v (%v), want queued", r.State, r.Cause)
		}
		bob.reopen(t)
		alice.stored(t, late)
		got := bob.gets(t, "file")
		quit(t, alice)
		texts := bob.texts(t, a.String())
		slices.Sort(texts)
		if want := []string{"after", "delivered and edited", "edited", "file"}; !slices.Equal(texts, want) {
			t.Errorf("bob has %q, want %q", texts, want)
		}
		r, err := bob.OpenAttachment(patient(t), got.Attachments[0])
		must(t, "open file", err)
		defer r.Close()
		if data, err := io.ReadAll(r); string(data) != "contents" {
			t.Errorf("file: got %q, %v", data, err)
		}

		// The phrase finds the account and its documents.
		c, _, err := client.Restore(patient(t), config(t, w, "new"), alice.words,
			client.RestoreOptions{NoWait: true})
		must(t, "recover", err)
		defer c.Close()
		if contact, err := c.Contact(b).Get(t.Context()); contact.Nick != "bobby" {
			t.Errorf("contact after recovery: got %+v, %v, want the nick bobby", contact, err)
		}
	})
}

func TestRevokedDeviceStaysOutAfterARestore(t *testing.T) {
	testenv.Extended(t)
	for name, remove := range map[string]func(t *testing.T, w *swarmtest.World, owner, lost *device) *device{
		"revoked": func(t *testing.T, _ *swarmtest.World, owner, lost *device) *device {
			must(t, "revoke", owner.Device(lost.device).Revoke(patient(t)))
			return owner
		},
		"by newer": func(t *testing.T, w *swarmtest.World, owner, lost *device) *device {
			newer := owner.link(t, w, "newer")
			quit(t, owner)
			for _, d := range []*device{owner, lost} {
				must(t, "revoke", newer.Device(d.device).Revoke(patient(t)))
			}
			return newer
		},
		"by phrase": func(t *testing.T, w *swarmtest.World, owner, _ *device) *device {
			must(t, "rename", second(owner.Device(owner.device).Rename(patient(t), "a lost generation")))
			owner.stop()
			d := &device{cfg: config(t, w, "recovered")}
			var err error
			d.Client, _, err = client.Restore(patient(t), d.cfg, owner.words,
				client.RestoreOptions{NoWait: true})
			must(t, "recover", err)
			d.run(t)
			return d
		},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.LongExcept(t, "revoked")
			restoreStory(t, func(t *testing.T, w *swarmtest.World) {
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				lost := alice.link(t, w, "lost")
				quit(t, lost)
				restore := w.Backup(t)
				alice = remove(t, w, alice, lost)
				a := alice.id()
				quit(t, alice)
				restore()

				pullAll(t, alice)
				if _, err := lost.pull(t); !errors.Is(err, client.ErrDenied) {
					t.Errorf("pull on the removed device: got %v, want denied", err)
				}
				bob.stored(t, bob.writes(t, a, "secret"))
				alice.reopen(t)
				alice.gets(t, "secret")
				alice.writes(t, bob.id(), "answer")
				bob.gets(t, "answer")
				must(t, "rename", second(alice.Device(alice.device).Rename(patient(t), "still rotates")))
			})
		})
	}
}

func second[T any](_ T, err error) error { return err }

func TestGroupsComeBackAfterARestore(t *testing.T) {
	testenv.Extended(t)
	for _, form := range []client.GroupForm{client.GroupShared, client.GroupOwnKeys} {
		t.Run(fmt.Sprint(form), func(t *testing.T) {
			testenv.LongExcept(t, "shared")
			restoreStory(t, func(t *testing.T, w *swarmtest.World) {
				alice, bob := create(t, w, "alice"), create(t, w, "bob")
				carol, dave := create(t, w, "carol"), create(t, w, "dave")
				for _, d := range []*device{bob, carol, dave} {
					d.knows(t, alice)
				}
				name := "old"
				g, err := alice.CreateGroup(patient(t), client.GroupInfo{Name: &name}, form)
				must(t, "create group", err)
				old := g.ID
				must(t, "add", alice.Group(old).Add(patient(t), 0, bob.id(), carol.id(), dave.id()))
				for _, d := range []*device{alice, bob, carol, dave} {
					d.sees(t, old, "all are in", joined(4))
				}
				removed := carol.id()
				quit(t, carol, dave) // they miss everything until the restore
				restore := w.Backup(t)

				must(t, "remove", alice.Group(old).Remove(patient(t), removed))
				bob.sees(t, old, "carol is out", joined(3))
				bob.stored(t, bob.writes(t, old, "lost"))
				fresh := alice.founds(t, bob) // commits of both, in turns
				must(t, "rekey", alice.Group(fresh).Rekey(patient(t)))
				quit(t, alice, bob)
				restore()

				bob.reopen(t)
				must(t, "sync beside groups that are behind", bob.SyncToHeads(patient(t)))
				bob.writes(t, old, "after")
				bob.writes(t, fresh, "fresh")
				time.Sleep(time.Minute)
				alice.reopen(t)
				alice.gets(t, "fresh")
				dave.reopen(t)
				carol.reopen(t)
				carol.sees(t, old, "she is out", is(client.GroupRemoved))
				time.Sleep(6 * time.Minute) // the longest pause between attempts
				for d, want := range map[*device]int{alice: 1, bob: 1, dave: 1, carol: 0} {
					for _, text := range []string{"lost", "after"} {
						texts := slices.DeleteFunc(d.texts(t, old.String()),
							func(s string) bool { return s != text })
						if len(texts) != want {
							t.Errorf("%s has %q %d times, want %d", d.cfg.Label, text, len(texts), want)
						}
					}
				}
				must(t, "rekey", alice.Group(old).Rekey(patient(t)))
				bob.sees(t, old, "the warning is gone", func(g client.Group) bool { return g.Warning == "" })
			})
		})
	}
}

func TestOldAccountComesBackWithoutItsPhrase(t *testing.T) {
	testenv.Extended(t)
	restoreStory(t, func(t *testing.T, w *swarmtest.World) {
		bob := create(t, w, "bob")
		restore := w.Backup(t)
		alice := create(t, w, "alice")
		a := alice.id()
		alice.writes(t, bob.id(), "before")
		bob.gets(t, "before")
		quit(t, alice, bob)
		w.Off(t, 46*24*time.Hour) // longer than devices keep the journal of a group
		alice.reopen(t)
		quit(t, alice)
		restore()

		pullAll(t, alice)
		alice.reopen(t)
		bob.reopen(t)
		bob.writes(t, a, "after")
		alice.gets(t, "after")
		alice.wantTexts(t, bob.id(), "before", "after")
	})
}

package client_test

import (
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
)

func TestFreedFilesStayAwayUntilTheyAreOpened(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		_, alice, bob, _ := keeping(t, m)
		old, photo, shared := lost{"old", 50_000}, lost{"photo", 100_000}, lost{"shared", 20_000}
		bob.sendFile(t, alice.id(), old, func(o *client.Outgoing) { o.Keep = time.Minute })
		bob.sendFile(t, alice.id(), photo)
		bob.sendFile(t, alice.id(), shared)
		time.Sleep(time.Hour)
		_, err := alice.Send(patient(t), alice.id(), client.Outgoing{}.Sharing(alice.attachment(t, shared)))
		must(t, err)

		before, err := alice.Storage(patient(t))
		must(t, err)
		chat := before.Conversations[0]
		if len(before.Conversations) != 2 || chat.Conversation != bob.id().String() || chat.Files != 3 ||
			chat.Expired != 1 || chat.Bytes != before.Files || before.Files != bytesOfFiles(alice.cfg.Dir) {
			t.Fatalf("got %+v, want Bob's three files first, with %d bytes", before, bytesOfFiles(alice.cfg.Dir))
		}
		free := func(which client.Freeing, files, expired int) {
			t.Helper()
			had := bytesOfFiles(alice.cfg.Dir)
			got, err := alice.Conversation(bob.id()).FreeFiles(patient(t), which)
			want := had - bytesOfFiles(alice.cfg.Dir)
			if err != nil || got.Files != files || got.Expired != expired || !which.DryRun && got.Bytes != want {
				t.Errorf("%+v: got %+v, %v, want %d files, %d expired, %d bytes", which, got, err, files, expired, want)
			}
		}
		free(client.Freeing{Expired: true, DryRun: true}, 3, 1)
		free(client.Freeing{Expired: true, Before: time.Now().Add(-2 * time.Hour)}, 0, 0)
		free(client.Freeing{}, 2, 0)
		alice.wantFiles(t, "after freeing what the nodes have", "old shared shared")
		free(client.Freeing{Expired: true}, 1, 1)

		_, err = bob.Message(alice.attachment(t, photo).Ref()).Edit(patient(t), "photo, edited")
		must(t, err)
		alice = alice.reopen(t)
		time.Sleep(time.Minute)
		alice.wantFiles(t, "after an edit and a restart", "shared shared")
		if err := alice.reads(t, old); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a freed file that has expired: got %v, want NotFound", err)
		}
		must(t, alice.reads(t, photo))
		alice = alice.reopen(t)
		alice.wantFiles(t, "once it was opened", "photo shared shared")
	})
}

func TestFreeingSparesFilesThatAreYetToBeSent(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		both := friends(t, m, "Alice", "Bob")
		alice, bob, f := both[0], both[1], lost{"waiting", 10}
		alice.stop()
		offline, err := client.Open(alice.cfg)
		must(t, err)
		_, err = offline.Send(patient(t), bob.id(), client.Outgoing{Text: f.name, Files: []client.File{f.file()}})
		must(t, err)
		if got, err := offline.Conversation(bob.id()).FreeFiles(patient(t), client.Freeing{Expired: true}); err != nil || got.Files > 0 {
			t.Errorf("got %+v, %v, want nothing freed", got, err)
		}
		run(t, offline, alice.cfg)
		bob.message(t, f.name)
		must(t, bob.reads(t, f))
	})
}

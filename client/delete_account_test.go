package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestDeletedAccountEndsEverywhere(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, words := create(t, m, "Alice")
		others := friends(t, m, "Bob", "Carol")
		bob, carol := others[0], others[1]
		stranger, strangerWords := create(t, m, "Stranger")
		for _, d := range others {
			_, err := alice.AddContact(patient(t), d.id(), "")
			must(t, err)
			_, err = d.AddContact(patient(t), alice.id(), "")
			must(t, err)
		}
		family, own := alice.group(t, "family"), alice.group(t, "own")
		alice.add(t, family.ID, bob)
		alice.in(t, family.ID, "Bob has joined", members(2))
		alice.add(t, family.ID, carol)
		alice.in(t, family.ID, "Carol has joined", members(3))
		must(t, alice.Username("alice").Claim(patient(t), nil))
		stranger.send(t, alice.id(), "a request")
		alice.message(t, "a request")
		alice.backUp(t)
		volumes := alice.volumes(t)
		laptop := link(t, m, alice, words, "laptop")
		laptop.whole(t)
		laptop.stop()

		if _, err := alice.DeleteAccount(patient(t), strangerWords); !errors.Is(err, client.ErrDenied) {
			t.Fatalf("with another account's phrase: got %v, want denied", err)
		}
		for range 2 {
			if got, err := alice.DeleteAccount(patient(t), words); err != nil || len(got.Remaining) > 0 {
				t.Fatalf("delete: got %+v, %v", got, err)
			}
			alice = alice.reopen(t)
		}

		if g := bob.in(t, family.ID, "Alice has left", members(2)); g.Role != client.RoleAdmin {
			t.Errorf("the longest member is %s, want an admin", g.Role)
		}
		alice.in(t, own.ID, "it is disbanded", status(client.GroupDisbanded))
		must(t, bob.Username("alice").Claim(patient(t), nil))
		if p := contactOf(t, carol, alice.id()); !p.Deleted || len(p.Events) != 1 {
			t.Errorf("a contact sees %+v, want a deleted account and no recovery", p)
		}
		if _, err := carol.Send(patient(t), alice.id(), client.Outgoing{Text: "hello?"}); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a contact sends: got %v, want not found", err)
		}
		_, err := carol.Schedule(patient(t), alice.id(), client.Outgoing{Text: "later"}, time.Now().Add(time.Hour))
		if !errors.Is(err, client.ErrNotFound) {
			t.Errorf("a contact schedules a message: got %v, want not found", err)
		}
		sent := stranger.send(t, alice.id(), "hello?")
		if _, err := stranger.Wait(patient(t), sent.ID, client.StateStored); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("an account that was not told sends: got %v, want not found", err)
		}

		time.Sleep(20 * 24 * time.Hour)
		laptop = laptop.reopen(t)
		time.Sleep(time.Minute)
		if a := laptop.Account(); !a.Deleted || !a.Revoked || a.Replaced {
			t.Errorf("a device that was offline has %+v, want a deleted account", a)
		}
		for _, ns := range []envelope.Namespace{envelope.Inbox, envelope.Days, envelope.Devices, envelope.Vault,
			envelope.Sync, envelope.Access, envelope.Push, account.BackupCopies} {
			if held := m.Held(alice.Mailbox(), ns); len(held) > 0 {
				t.Errorf("namespace %d holds %d envelopes, want none", ns, len(held))
			}
		}
		if n := blobBytes(m, volumes); n > 0 {
			t.Errorf("the nodes hold %d bytes of the backup, want none", n)
		}
		_, _, err = client.Restore(patient(t), config(t, m, "again"), words, client.RestoreOptions{NoWait: true})
		if !errors.Is(err, client.ErrNotFound) || !strings.Contains(err.Error(), "deleted") {
			t.Errorf("restore: got %v, want that the account was deleted", err)
		}
	})
}

// Each run is killed after one more request than the run before.
func TestInterruptedDeletionIsRepeated(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		net := &tapped{}
		cfg := config(t, m, "Alice")
		cfg.SetNetwork(func(inner client.Network) client.Network { net.Network = inner; return net })
		alice, words := createWith(t, cfg, "Alice")
		bob, _ := create(t, m, "Bob")
		befriend(t, alice, bob)
		alice.backUp(t)
		volumes := alice.volumes(t)
		runs := 0
		for err := error(errLost); err != nil && runs < 100; runs++ {
			ctx, kill := context.WithCancel(patient(t))
			left := runs + 1
			net.tap(func(string, *envelope.Request, *envelope.Response) error {
				if left--; left > 0 {
					return nil
				}
				kill()
				return errLost
			})
			_, err = alice.DeleteAccount(ctx, words)
			kill()
			alice.kill(t)
			net.tap(nil)
			alice = alice.reopen(t)
			time.Sleep(time.Second)
		}
		vault := m.Held(alice.Mailbox(), envelope.Vault)
		if n := blobBytes(m, volumes); runs < 5 || runs == 100 || n > 0 || len(vault) > 0 {
			t.Errorf("after %d runs the backup has %d bytes and the vault %d envelopes, want none", runs, n, len(vault))
		}
		if !contactOf(t, bob, alice.id()).Deleted {
			t.Error("the contact was not told")
		}
	})
}

package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRevokedDeviceIsOutAndSaysSo(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice1, _ := create(t, cluster, "Alice")
		bob, _ := create(t, cluster, "Bob")
		if _, err := alice1.AddContact(patient(t), bob.id(), "bobby"); err != nil {
			t.Fatal(err)
		}
		alice2 := linkByInvite(t, cluster, alice1, "alice-2")
		alice3 := linkByInvite(t, cluster, alice1, "alice-3")
		lost := alice2.Account().Device
		text, late := invite(t, config(t, cluster, "late"))
		go func() { <-late }()

		if err := alice1.Device(alice1.Account().Device).Revoke(patient(t)); !errors.Is(err, fault.Invalid) {
			t.Errorf("revoke itself: got %v, want invalid", err)
		}
		if err := alice1.Device(ident.DeviceID{1}).Revoke(patient(t)); !errors.Is(err, fault.NotFound) {
			t.Errorf("revoke nobody: got %v, want not found", err)
		}
		if err := alice1.Device(lost).Revoke(patient(t)); err != nil {
			t.Fatal(err)
		}
		alice2.next(t, "its own end", func(e client.Event) bool {
			return e.Kind == client.EventDevice &&
				e.Device.Kind == "revoked"
		})
		for name, try := range map[string]func() error{
			"read": func() error { return alice2.SyncToHeads(patient(t)) },
			"write": func() error {
				_, err := alice2.Send(patient(t), bob.id(),
					client.Outgoing{Text: "x"})
				return err
			},
			"approve": func() error { _, err := alice2.ApproveDevice(patient(t), "ABCD-EFGH"); return err },
			"link":    func() error { _, err := alice2.LinkDevice(patient(t), text); return err },
			"revoke":  func() error { return alice2.Device(alice1.Account().Device).Revoke(patient(t)) },
			"rename":  func() error { _, err := alice2.Device(lost).Rename(patient(t), "mine"); return err },
		} {
			if err := try(); !errors.Is(err, fault.Denied) {
				t.Errorf("a revoked device may %s: got %v, want denied", name, err)
			}
		}
		if a := alice2.Account(); !a.Revoked {
			t.Error("its account does not say that it was revoked")
		}
		// The others go on, and what is new is under keys that the revoked device does not have.
		alice3.next(t, "revocation", func(e client.Event) bool {
			return e.Kind == client.EventDevice && e.Device.Kind == "revoked" && e.Device.Device == lost &&
				e.Device.By != nil && *e.Device.By == alice1.Account().Device
		})
		bob.send(t, alice1.id(), "without the second")
		alice1.message(t, "without the second")
		alice3.message(t, "without the second")
		if contacts, err := bob.Contacts(t.Context()); err != nil || len(contacts) != 1 ||
			len(contacts[0].Events) != 0 {
			t.Errorf("Bob's view: got %+v, %v, want no event: nobody sees a revocation", contacts, err)
		}
		ds, err := alice3.Devices(t.Context())
		if err != nil || len(ds.Devices) != 3 || ds.Devices[2].ID != lost ||
			ds.Devices[2].Status != "revoked" {
			t.Errorf("devices: got %+v, %v, want two and a revoked one", ds.Devices, err)
		}
		// Its owner found it again: it joins anew, keeps its conversations, and is another device from then
		// on.
		alice2.stop()
		text, joined := invite(t, alice2.cfg)
		if _, err := alice3.LinkDevice(patient(t), text); err != nil {
			t.Fatal(err)
		}
		c := <-joined
		if c == nil {
			t.FailNow()
		}
		back := run(t, c, alice2.cfg)
		if a := back.Account(); a.Device == lost || a.Revoked || a.ID != alice1.id() {
			t.Errorf("joined anew: got %+v, want another device of Alice", a)
		}
		bob.send(t, alice1.id(), "welcome back")
		back.message(t, "welcome back")
	})
}

func TestRenamedDeviceHasItsNameEverywhere(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice1, _ := create(t, cluster, "Alice")
		alice2 := linkByInvite(t, cluster, alice1, "alice-2")
		id := alice1.Account().Device
		if d, err := alice2.Device(id).Rename(patient(t), "kitchen"); err != nil || d.Label != "kitchen" ||
			d.LastSeen.IsZero() {
			t.Fatalf("rename: got %+v, %v, want kitchen", d, err)
		}
		if err := alice1.SyncToHeads(patient(t)); err != nil {
			t.Fatal(err)
		}
		if a := alice1.Account(); a.Label != "kitchen" {
			t.Errorf("the renamed device calls itself %q, want kitchen", a.Label)
		}
		for _, name := range []string{"kitchen", id.String(), id.String()[:8]} {
			if d, err := alice1.ResolveDevice(t.Context(), name); err != nil || d.ID != id || !d.This {
				t.Errorf("find %q: got %+v, %v, want the first device", name, d, err)
			}
		}
		if _, err := alice1.ResolveDevice(t.Context(), "attic"); !errors.Is(err, fault.NotFound) {
			t.Errorf("find attic: got %v, want not found", err)
		}
		if _, err := alice1.Device(id).Rename(patient(t), " "); !errors.Is(err, fault.Invalid) {
			t.Errorf("an empty label: got %v, want invalid", err)
		}
		other := alice2.Account().Device
		if _, err := alice2.Device(other).Rename(patient(t), "Kitchen"); err != nil {
			t.Fatal(err)
		}
		_, err := alice2.ResolveDevice(t.Context(), "kitchen")
		if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), id.String()) ||
			!strings.Contains(err.Error(), other.String()) {
			t.Errorf("two of one name: got %v, want the IDs of both", err)
		}
	})
}

// TestTwoDevicesActAtOnce renames and links at the same time: one wins the compare-and-set, the other goes on
// from there.
func TestTwoDevicesActAtOnce(t *testing.T) {
	testenv.Slow(t)
	inFakeTime(t, func(t *testing.T, cluster mailboxes) {
		alice1, _ := create(t, cluster, "Alice")
		alice2 := linkByInvite(t, cluster, alice1, "alice-2")
		cfg := config(t, cluster, "alice-3")
		text, joined := invite(t, cfg)
		renamed := make(chan error, 1)
		go func() {
			_, err := alice2.Device(alice2.Account().Device).Rename(patient(t), "pocket")
			renamed <- err
		}()
		if _, err := alice1.LinkDevice(patient(t), text); err != nil {
			t.Errorf("link: %v", err)
		}
		if err := <-renamed; err != nil {
			t.Errorf("rename: %v", err)
		}
		c := <-joined
		if c == nil {
			t.FailNow()
		}
		alice3 := run(t, c, cfg)
		if err := alice3.SyncToHeads(patient(t)); err != nil {
			t.Fatal(err)
		}
		if d, err := alice3.ResolveDevice(t.Context(), "pocket"); err != nil ||
			d.ID != alice2.Account().Device {
			t.Errorf("the third device finds pocket: got %+v, %v", d, err)
		}
	})
}

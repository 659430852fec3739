package stories

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

// enroll sends a change of the roster as a modified client would.
func enroll(t *testing.T, w *swarmtest.World, change []byte) error {
	t.Helper()
	conn, err := rpc.DialNode(w.Nodes()[0].ID, []string{w.Nodes()[0].ClientAddr}, w.Net.Host("modified").DialContext)
	must(t, "dial", err)
	defer conn.Close()
	return rpc.Enroll(patient(t), conn, change)
}

// sharedKey returns the admission key that all devices of d's account have.
func (d *device) sharedKey(t *testing.T) private.SigningKey {
	t.Helper()
	entropy, err := phrase.Decode(d.words)
	must(t, "decode", err)
	return account.NewRoot(entropy).AdmissionKey(d.Account().Cluster)
}

func (d *device) approves(t *testing.T, other *device) bool {
	t.Helper()
	time.Sleep(20 * time.Second)
	contacts, err := d.Contacts(t.Context())
	must(t, "list contacts", err)
	for _, c := range contacts {
		if c.ID == other.id() {
			return c.Approved
		}
	}
	return false
}

func TestRevokedDeviceNeitherInvitesNorCreatesContacts(t *testing.T) {
	testenv.Extended(t)
	club(t, func(t *testing.T, w *swarmtest.World) {
		must(t, "allow", w.SetLimit(patient(t), "user-invites", 5))
		alice := invited(t, w, "alice")
		laptop, tablet := alice.join(t, w, "laptop"), alice.join(t, w, "tablet")
		stash, err := laptop.Invite(patient(t), client.InviteOptions{})
		must(t, "invite", err)
		laptop.stop()
		tablet.stop()
		must(t, "revoke", alice.Device(laptop.device).Revoke(patient(t)))

		_, change, err := admission.NewLink(rand.Reader, w.ClusterFile().Link(), "", 1, unixms.Of(time.Now().Add(time.Hour)))
		must(t, "make link", err)
		if err := enroll(t, w, change.Sign(alice.sharedKey(t))); !errors.Is(err, client.ErrDenied) {
			t.Errorf("invite with the revoked device's key: got %v, want Denied", err)
		}
		forged, err := admission.ParseLink(invite(t, w, "forged"))
		must(t, "parse", err)
		forged.Inviter, forged.Token = alice.id(), admission.Token(alice.sharedKey(t), change)
		tablet.reopen(t) // it invites before it has read about the removal
		honest, err := tablet.Invite(patient(t), client.InviteOptions{})
		must(t, "invite from a remaining device", err)
		for name, link := range map[string]string{"stashed": stash.Link, "forged": forged.Text(), "honest": honest.Link} {
			d, err := accept(t, w, name, link)
			must(t, "accept the "+name+" invitation", err)
			if got, want := alice.approves(t, d), name == "honest"; got != want {
				t.Errorf("the %s invitation makes a contact: got %v, want %v", name, got, want)
			}
		}

		laptop.reopen(t) // it still connects, to learn that it was revoked
		time.Sleep(time.Minute)
		if !laptop.Account().Revoked {
			t.Error("the laptop has not learned that it was revoked")
		}
	})
}

func TestLostDeviceLosesTheCluster(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		must(t, "allow", w.SetLimit(patient(t), "user-invites", 5))
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		lost, offline := alice.join(t, w, "lost"), alice.join(t, w, "offline")
		stash, err := lost.Invite(patient(t), client.InviteOptions{})
		must(t, "invite", err)
		alice.knows(t, bob)
		lost.stop()
		offline.stop()
		backup, err := w.SaveBackup(patient(t))
		must(t, "save backup", err)
		must(t, "revoke as lost", alice.Device(lost.device).Expel(patient(t), alice.words))

		isOut := func(when string) {
			_, err := lost.pull(t)
			wantRefusal(t, "the lost device "+when, err, reason.TextDeviceRemoved)
			_, err = accept(t, w, "thief", stash.Link)
			wantRefusal(t, "its invitation "+when, err, "revoked")
		}
		isOut("after its removal")

		offline.reopen(t)
		remaining := []*device{alice, offline, offline.join(t, w, "joined"), alice.link(t, w, "restored")}
		for _, d := range remaining {
			d.stop()
			d.reopen(t)
			talk(t, d, bob, "from "+d.cfg.Label)
		}

		quit(t, append(remaining, bob)...)
		w.Restore(t, backup, w.NodeHost(0))
		alice.reopen(t)
		time.Sleep(5 * time.Minute)
		isOut("after a restore of the cluster")
	})
}

func TestRecoveryEndsTheAccessOfAllDevicesButNotTheContest(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		alice.stop()
		cfg := config(t, w, "thief")
		c, _, err := client.Restore(patient(t), cfg, alice.words, client.RestoreOptions{NoWait: true})
		must(t, "recover", err)
		thief := &device{Client: c, cfg: cfg}
		thief.run(t)
		quit(t, thief)

		_, err = alice.pull(t)
		wantRefusal(t, "the excluded device", err, reason.TextDeviceRemoved)
		alice.reopen(t)
		must(t, "present the phrase", alice.AdmitByPhrase(alice.words))
		if r, err := alice.Contest(patient(t)); err != nil || !r.Recorded {
			t.Fatalf("contest: got %+v, %v, want it recorded", r, err)
		}

		must(t, "take the account back", alice.Device(thief.device).Expel(patient(t), alice.words))
		alice.stop()
		pullAll(t, alice)
		_, err = thief.pull(t)
		wantRefusal(t, "the thief's device", err, reason.TextDeviceRemoved)
	})
}

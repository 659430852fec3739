package stories

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/unixms"
)

func inviteSteward(t *testing.T, w *swarmtest.World) string {
	t.Helper()
	time.Sleep(time.Second) // it must be later than a revocation
	link, change, err := admission.NewLink(rand.Reader, w.ClusterFile().Link(), "steward", 1, unixms.Of(time.Now().Add(time.Hour)))
	must(t, "make link", err)
	change.Verb = admission.InviteSteward
	must(t, "invite", w.ChangeRoster(patient(t), change))
	return link.Text()
}

// wantSharedKeyNeverSteward runs admit, and watches the roster for 20 seconds.
func (d *device) wantSharedKeyNeverSteward(t *testing.T, w *swarmtest.World, admit func()) {
	t.Helper()
	shared := admission.Key(d.sharedKey(t).Public())
	w.Net.Shape(memnet.Quality{Delay: 100 * time.Millisecond}, d.cfg.Label) // so that its requests are apart
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for range 1000 {
			time.Sleep(20 * time.Millisecond)
			r, err := w.Roster(t.Context())
			if err != nil {
				t.Errorf("read the roster: %v", err)
				return
			}
			if slices.ContainsFunc(r.Users, func(u admission.User) bool { return u.Key == shared && u.Steward && u.ListedAt == 0 }) {
				t.Error("the key that the removed device has is a steward's")
				return
			}
		}
	})
	defer watcher.Wait()
	admit()
}

func TestLostPhoneStaysOutWhenItsUserIsInvitedAgain(t *testing.T) {
	for _, accepts := range []string{"the remover", "a device that missed the removal"} {
		t.Run(accepts, func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) {
				alice := invited(t, w, "alice")
				appoint(t, w, "alice", true)
				phone, tablet := alice.join(t, w, "phone"), alice.join(t, w, "tablet")
				quit(t, phone, tablet)
				must(t, "revoke as lost", alice.Device(phone.device).Expel(patient(t), alice.words))
				quit(t, alice)
				revoke(t, w, "alice", "")
				link := inviteSteward(t, w)

				phone.reopen(t)
				wantRefusal(t, "the phone with the invitation", phone.AcceptInvitation(patient(t), link), reason.TextDeviceRemoved)
				phone.stop()

				d := alice
				if accepts != "the remover" {
					d = tablet
				}
				d.words = alice.words
				d.reopen(t)
				d.wantSharedKeyNeverSteward(t, w, func() { must(t, "accept", d.AcceptInvitation(patient(t), link)) })
				d.stop()
				_, err := phone.pull(t)
				wantRefusal(t, "the phone", err, reason.TextDeviceRemoved)
				for _, d := range []*device{alice, tablet} {
					pullAll(t, d)
					d.reopen(t)
					_, err := d.Steward().State(patient(t))
					must(t, "act as a steward on "+d.cfg.Label, err)
				}
			})
		})
	}
}

func TestRemovedPhoneIsNoStewardOfAContinuedCluster(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		w.Honest = false
		alice := invited(t, w, "alice")
		phone := alice.join(t, w, "phone")
		phone.stop()
		must(t, "remove", alice.Device(phone.device).Revoke(patient(t)))
		quit(t, alice)
		w.Continue(t, "new-host", true)
		link := inviteSteward(t, w)
		alice.reopen(t)
		must(t, "accept the new link", alice.AcceptNewLink(patient(t), link))
		alice.wantSharedKeyNeverSteward(t, w, func() { must(t, "accept", alice.AcceptInvitation(patient(t), link)) })
		_, err := alice.Steward().State(patient(t))
		must(t, "act as a steward", err)
	})
}

func TestThiefsInvitationStaysEndedAndItsMakerIsTold(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		appoint(t, w, "alice", true)
		phone := alice.join(t, w, "phone")
		thiefs := phone.flyer(t, false)
		withdrawn, err := phone.Invite(patient(t), client.InviteOptions{Label: "withdrawn"})
		must(t, "invite", err)
		time.Sleep(time.Minute)
		alice.invitations(t, 2)
		alice.stop()
		must(t, "withdraw", phone.WithdrawInvitation(patient(t), withdrawn.ID))
		quit(t, phone)

		appoint(t, w, "alice", false)
		time.Sleep(time.Second) // until the node shows the changed entry
		appoint(t, w, "alice", true)
		if _, err := accept(t, w, "accomplice", thiefs); !errors.Is(err, client.ErrNotAdmitted) {
			t.Errorf("the thief's invitation: got %v, want a refusal", err)
		}

		time.Sleep(time.Hour)
		notices, err := alice.pull(t)
		must(t, "pull", err)
		if len(notices) != 1 || !strings.Contains(notices[0], `ended your invitation "flyer"`) {
			t.Errorf("Alice was told %q, want a notice only of the invitation that the cluster has ended", notices)
		}
		alice.reopen(t)
		fresh, err := alice.Invite(patient(t), client.InviteOptions{})
		must(t, "invite again", err)
		l, err := admission.ParseLink(fresh.Link)
		must(t, "parse", err)
		// Its newcomer uses it up, and goes offline before greeting Alice.
		must(t, "redeem", enroll(t, w, l.Redeem(private.KeyOf([32]byte{1}).Signing())))
		time.Sleep(2 * time.Hour)
		if open := alice.invitations(t, 1); open[0].ID != fresh.ID || open[0].Withdrawn {
			t.Errorf("got %+v, want only the new invitation", open)
		}
	})
}

package webui

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (b *browser) seesNo(container, text string) {
	b.t.Helper()
	if got := b.html(container); strings.Contains(got, text) {
		b.t.Errorf("%s: got %s, want no %q", container, got, text)
	}
}

func (b *browser) device() string { return b.sess.Client.Account().Device.String() }

// linkNew returns the page of a new device of b's account.
func (b *browser) linkNew(w *swarmtest.World) *browser {
	other := newBrowser(b.t, w, "")
	linked := make(chan error, 1)
	must(b.t, other.srv.cfg.Service.JoinAccount(b.t.Context(), other.sess.ConfigIn(w.ClusterFile()),
		client.JoinOptions{OnInvite: func(text string, _ ident.DeviceID) {
			go func() {
				_, err := b.sess.Client.LinkDevice(b.t.Context(), text)
				linked <- err
			}()
		}}))
	must(b.t, <-linked)
	must(b.t, other.srv.openAtStart())
	time.Sleep(time.Minute)
	b.do("dismiss", "at", "9999999999999")
	other.do("dismiss", "at", "9999999999999")
	return other
}

// putOffPhrase creates an account whose user chooses "Remind me later".
func putOffPhrase(t *testing.T, w *swarmtest.World) (b *browser, words string) {
	b = newBrowser(t, w, "")
	b.do("start.cluster", "link", w.ClusterFile().Link().String())
	b.do("start.create", "name", "Alice")
	b.sees("start", "Remind me later")
	b.do("setup", "next", "")
	words, err := b.sess.Client.KeptPhrase()
	must(t, err)
	return b, words
}

const onlyCopy = "only copy of your recovery phrase"

func TestEveryDeviceKnowsWhereTheUnsavedPhraseIs(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		phone, words := putOffPhrase(t, w)
		for _, dialog := range []string{"device-add", "pair", "move"} {
			phone.do("dialog", "name", dialog)
			phone.sees("dialog", `data-name="phrase-ask"`)
		}
		laptop := phone.linkNew(w)
		laptop.sees("banners", onlyCopy)
		laptop.do("dialog", "name", "revoke", "device", phone.device())
		laptop.sees("dialog", onlyCopy)
		laptop.sees("dialog", `data-name="revoke-anyway"`)
		laptop.do("dialog", "name", "revoke-anyway", "device", phone.device())
		laptop.sees("dialog", "a thief can take over your account")
		laptop.sees("dialog", "another 24 hours")

		// A copy ends the reminders, but the phone still has the words.
		laptop.do("phrase.check", "phrase", words)
		laptop.seesNo("banners", onlyCopy)
		laptop.do("dialog", "name", "revoke-lost", "device", phone.device())
		laptop.sees("dialog", "a thief can take over your account")
		phone.do("dialog", "name", "device-add")
		phone.seesNo("dialog", onlyCopy)
		phone.do("phrase.forget")
		time.Sleep(time.Minute)
		laptop.seesNo("dialog", "a thief can take over your account")

		// A thief could have pressed that button.
		laptop.do("device.revoke", "device", phone.device())
		laptop.do("page", "name", "devices")
		laptop.sees("page", "Showed and erased the recovery phrase")
	})
}

func TestUnsavedPhraseBlocksNoRemoval(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		phone, _ := putOffPhrase(t, w)
		laptop, tablet := phone.linkNew(w), phone.linkNew(w)
		phone.do("device.expel", "device", tablet.device()) // with the words that it keeps
		tablet.sees("banners", "no longer part of it")
		laptop.do("device.revoke", "device", phone.device())
		phone.sees("banners", "was removed from your account")
		laptop.do("page", "name", "security")
		laptop.sees("page", "was on a removed device")
	})
}

func TestStolenDeviceIsShutOut(t *testing.T) { shutOutStolenDevice(t, false) }

func TestStolenDeviceIsShutOutAfterItHasRemovedThisOne(t *testing.T) { shutOutStolenDevice(t, true) }

func shutOutStolenDevice(t *testing.T, thiefIsFaster bool) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		laptop, words := putOffPhrase(t, w)
		laptop.do("phrase.forget")
		phone, bob := laptop.linkNew(w), newBrowser(t, w, "Bob")
		laptop.do("write", "name", bob.id())
		laptop.do("group.create", "name", "Club", "member", bob.id())
		time.Sleep(time.Minute)
		groups, err := bob.sess.Client.Groups(t.Context())
		must(t, err)
		club := groups[0].ID.String()
		bob.do("group.join", "link", club)
		laptop.do("dialog", "name", "revoke", "device", phone.device())
		laptop.sees("dialog", "Could somebody else have it?")
		laptop.sees("dialog", `data-name="revoke-lost"`)
		laptop.do("dialog", "name", "revoke-lost", "device", phone.device())
		laptop.sees("dialog", `name="phrase"`)
		if thiefIsFaster {
			phone.do("device.revoke", "device", laptop.device())
		}
		laptop.do("device.expel", "device", phone.device(), "phrase", words)
		phone.sees("banners", "no longer part of it")
		time.Sleep(time.Minute)
		laptop.do("open", "peer", bob.id())
		laptop.do("send", "peer", bob.id(), "text", "it was stolen")
		bob.do("open", "peer", laptop.id())
		bob.sees("rows", "it was stolen")
		bob.do("accept", "peer", laptop.id())
		bob.do("send", "peer", laptop.id(), "text", "oh dear")
		laptop.sees("rows", "oh dear")
		laptop.do("open", "peer", club)
		bob.do("send", "peer", club, "text", "still here")
		laptop.sees("rows", "still here")
		laptop.seesNo("banners", "danger")
	})
}

func TestBackupIsOfferedOnceMore(t *testing.T) {
	testenv.Extended(t)
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		const offer = "Back them up?"
		b, _ := putOffPhrase(t, w)
		b.do("send", "peer", b.id(), "text", "a note")
		offeredAfter := func(d time.Duration) (offered bool) {
			b.inTab(func(p *page) {
				p.Now = p.Now.Add(d)
				offered, _ = p.OffersBackup()
			})
			return offered
		}
		b.seesNo("banners", offer)
		if offeredAfter(6*24*time.Hour) || !offeredAfter(7*24*time.Hour) {
			t.Error("the backup is not offered from the seventh day on")
		}
		other := b.linkNew(w)
		if offeredAfter(8 * 24 * time.Hour) {
			t.Error("the backup is offered for two devices")
		}
		b.do("device.revoke", "device", other.device())
		if !offeredAfter(8 * 24 * time.Hour) {
			t.Error("the backup is not offered after the other device was removed")
		}
		b.do("setting", "name", prefBackup, "value", "yes")
		if offeredAfter(80 * 24 * time.Hour) {
			t.Error("the backup is offered after the user has declined")
		}
	})
}

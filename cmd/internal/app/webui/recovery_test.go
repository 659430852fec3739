package webui

import (
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

func TestPhraseIsOfferedWhenTheServerHasLostTheKeys(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		const banner = `data-name="reinstate"`
		restore := w.Backup(t)
		phone, laptop := newBrowser(t, w, ""), newBrowser(t, w, "")
		_, err := phone.srv.cfg.Service.CreateAccount(t.Context(), phone.sess.ConfigIn(w.ClusterFile()),
			client.CreateOptions{Name: "Alice", KeepPhrase: true})
		must(t, err)
		must(t, phone.srv.openAtStart())
		words, err := phone.sess.Client.KeptPhrase()
		must(t, err)

		// The laptop is linked, but does not run before the restore, so it has no journal.
		linked := make(chan error, 1)
		must(t, laptop.srv.cfg.Service.JoinAccount(t.Context(), laptop.sess.ConfigIn(w.ClusterFile()),
			client.JoinOptions{OnInvite: func(text string, _ ident.DeviceID) {
				go func() {
					_, err := phone.sess.Client.LinkDevice(t.Context(), text)
					linked <- err
				}()
			}}))
		must(t, <-linked)
		phone.srv.closeProfile(start{Step: "busy"})
		restore()

		must(t, laptop.srv.openAtStart())
		laptop.sees("banners", banner)
		laptop.do("dialog", "name", "reinstate")
		laptop.sees("dialog", `name="phrase"`)
		laptop.do("relink", "phrase", words)
		time.Sleep(time.Minute)
		if got := laptop.html("banners"); strings.Contains(got, banner) {
			t.Fatalf("after the phrase: got %s, want no such banner", got)
		}
		bob := newBrowser(t, w, "Bob")
		sent, err := bob.sess.Client.Send(t.Context(), laptop.sess.Client.Account().ID, client.Outgoing{Text: "hello"})
		must(t, err)
		_, err = bob.sess.Client.Wait(t.Context(), sent.ID, client.StateStored)
		must(t, err)
	})
}

package webui

import (
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/text/locale"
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

// savedFile returns the text that static/phrase.js saves of a page's sheet.
func savedFile(t *testing.T, page, words string) string {
	_, sheet, found := strings.Cut(page, `<div class="sheet">`)
	if !found {
		t.Fatalf("got %s, want the sheet", page)
	}
	sheet, _, _ = strings.Cut(sheet, "</div>")
	var paragraphs []string
	for _, part := range regexp.MustCompile(`(?s)<(h1|p|ol)\b[^>]*>(.*?)</(?:h1|p|ol)>`).FindAllStringSubmatch(sheet, -1) {
		text := html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(part[2], ""))
		if part[1] == "ol" {
			text = words
		}
		paragraphs = append(paragraphs, text)
	}
	return strings.Join(paragraphs, "\n\n") + "\n"
}

func TestSavedPhraseIsAcceptedInEveryLanguage(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		b := newBrowser(t, w, "")
		_, err := b.srv.cfg.Service.CreateAccount(t.Context(), b.sess.ConfigIn(w.ClusterFile()),
			client.CreateOptions{Name: "Alice", KeepPhrase: true})
		must(t, err)
		must(t, b.srv.openAtStart())
		words, err := b.sess.Client.KeptPhrase()
		must(t, err)
		files := map[string]bool{}
		for _, language := range locale.Languages() {
			b.setLanguage(language.Tag)
			b.do("phrase.show")
			file := savedFile(t, b.html("dialog"), words)
			files[file] = true
			must(t, b.sess.Client.CheckPhrase(file))

			b.do("phrase.check", "phrase", file+phrase.Encode(phrase.KeyOf([32]byte{1})))
			want := language.Text("This text has several recovery phrases; enter only the one for this account")
			if got := b.take("done"); !strings.Contains(got, want) {
				t.Errorf("%s, with two phrases: got %q, want %q", language.Tag, got, want)
			}
		}
		if len(files) != len(locale.Languages()) {
			t.Errorf("got %d different files, want one for each of %d languages", len(files), len(locale.Languages()))
		}
	})
}

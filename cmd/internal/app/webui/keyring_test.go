package webui

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// memoryKeyring is a Keyring on a desktop that does nothing else.
type memoryKeyring struct {
	Desktop
	entries sync.Map
	absent  bool
}

func (k *memoryKeyring) Works() bool { return !k.absent }

func (k *memoryKeyring) Add() (password, entry string, err error) {
	if k.absent {
		return "", "", errors.ErrUnsupported
	}
	password, entry = rand.Text(), rand.Text()
	k.entries.Store(entry, password)
	return password, entry, nil
}

func (k *memoryKeyring) Get(entry string) (string, error) {
	if password, ok := k.entries.Load(entry); ok {
		return password.(string), nil
	}
	return "", errors.New("no such entry")
}

func (*memoryKeyring) Notify(string, string, string, bool, func()) {}
func (*memoryKeyring) StartsAtLogin() bool                         { return false }

func (k *memoryKeyring) install(cfg *Config) {
	cfg.Desktop, cfg.Keyring = k, k
	cfg.Session.Unlock = func(locked *client.Locked) (string, error) {
		if password, err := k.Get(locked.Entry); err == nil {
			return password, nil
		}
		return "", locked
	}
}

func (b *browser) wantKeyring(when string, want bool) {
	b.t.Helper()
	time.Sleep(time.Minute)
	locked := client.LockOf(b.sess.ProfileDir())
	if got := locked != nil && locked.Entry != ""; got != want {
		b.t.Fatalf("%s: the keyring has the password: %v, want %v", when, got, want)
	}
}

func (b *browser) restart() {
	b.srv.closeProfile(start{Step: "busy"})
	b.sess.Password = ""
	must(b.t, b.srv.openAtStart())
	time.Sleep(time.Second)
}

// creates makes an account on the first screen, and returns its phrase.
func (b *browser) creates(w *swarmtest.World) string {
	b.srv.setStart(func(st *start) { *st = start{Step: "choose", config: b.sess.ConfigIn(w.ClusterFile())} })
	b.do("start.create", "name", "Alice")
	time.Sleep(time.Minute)
	words, err := b.sess.Client.KeptPhrase()
	must(b.t, err)
	return words
}

func TestNewProfileMovesToTheKeyringOnceItsPhraseIsConfirmed(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		keyring := &memoryKeyring{}
		b := newBrowser(t, w, "", keyring.install)
		words := b.creates(w)
		if service.PhraseIsSaved(t.Context(), b.sess.Client) {
			t.Error("the phrase counts as saved during the setup")
		}
		b.do("setup", "step", "")
		b.restart()
		b.wantKeyring("with the phrase put off", false)
		b.do("phrase.check", "phrase", words)
		b.wantKeyring("with the phrase confirmed", true)

		b.restart()
		b.do("dialog", "name", "phrase-show")
		b.do("phrase.show")
		b.sees("dialog", "I have them") // without a password that the user has never seen
		_, err := b.sess.Client.Send(t.Context(), b.sess.Client.Account().ID, client.Outgoing{Text: "a note"})
		must(t, err)

		keyring.entries.Clear()
		b.restart()
		b.do("unlock", "phrase", strings.Repeat("abandon ", 23)+"art")
		if got := b.take("done"); b.sess.Client != nil || !strings.Contains(got, "not the recovery phrase") {
			t.Fatalf("another phrase: got %s, want a refusal", got)
		}
		b.do("unlock", "phrase", words)
		time.Sleep(time.Minute)
		b.restart()
		if notes, err := b.sess.Client.Messages(context.Background(), client.Filter{}); err != nil || len(notes) != 1 {
			t.Fatalf("after a reset of the keyring: got %d messages, %v, want the note", len(notes), err)
		}

		b.do("password", "new", "typed", "again", "typed")
		if err := b.sess.Client.CheckPassword(words); err == nil {
			t.Error("the phrase opens a profile with a typed password")
		}
	})
}

func TestKeyringIsOnlyOfferedForOtherProfiles(t *testing.T) {
	inFakeTime(t, func(t *testing.T, w *swarmtest.World) {
		const offer = `data-name="keyring"`
		keyring := new(memoryKeyring)
		accepts, declines := newBrowser(t, w, "", keyring.install), newBrowser(t, w, "Bob", new(memoryKeyring).install)
		words, err := accepts.srv.cfg.Service.CreateAccount(t.Context(), accepts.sess.ConfigIn(w.ClusterFile()), client.CreateOptions{Name: "Alice"})
		must(t, err)
		must(t, accepts.srv.openAtStart())
		accepts.sees("banners", offer)
		accepts.wantKeyring("before the answer", false)
		accepts.do("dialog", "name", "keyring")
		accepts.sees("dialog", "cron or SSH")
		accepts.do("keyring")
		accepts.wantKeyring("without the phrase", false)
		accepts.do("keyring", "phrase", words)
		accepts.wantKeyring("after the answer", true)
		accepts.restart()
		keyring.entries.Clear()
		accepts.do("password", "new", "typed", "again", "typed")
		if err := accepts.sess.Client.CheckPassword("typed"); err != nil {
			t.Errorf("a password that is set while the keyring fails: %v", err)
		}

		declines.do("setting", "name", prefKeyring, "value", keyringSettled)
		declines.restart()
		without := newBrowser(t, w, "", (&memoryKeyring{absent: true}).install)
		without.do("phrase.check", "phrase", without.creates(w))
		for _, b := range []*browser{declines, without} {
			b.wantKeyring("declined, or no keyring", false)
			if got := b.html("banners"); strings.Contains(got, offer) {
				t.Errorf("got %s, want no offer", got)
			}
		}
	})
}

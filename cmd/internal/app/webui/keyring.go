package webui

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
)

// Without a password, a copy of the disk opens a profile. So the desktop app keeps a random one in the system keyring. The recovery
// phrase opens such a profile too, which is why that waits until the user has a copy of the phrase.

// A Keyring is the system's store of passwords, which the user's login unlocks. Its methods can wait for the user.
type Keyring interface {
	Works() bool
	// Add stores a new random password.
	Add() (password, entry string, err error)
	Get(entry string) (password string, err error)
}

// The values of prefKeyring. It is "" in a profile that commands may be using, or that has never seen the phrase. Its user is asked.
const (
	keyringNew     = "new"     // the app has made the account, and moves it once the phrase is confirmed
	keyringDue     = "due"     // the user has shown a copy of the phrase
	keyringSettled = "settled" // the user has chosen, or the profile has moved
)

// keyringState is an account's part of the above.
type keyringState struct {
	moving sync.Mutex
	works  atomic.Bool // known only while there is something to offer
	known  atomic.Pointer[keyringEntry]
}

// A keyringEntry is remembered in case the keyring is locked or reset while the app runs. Its password is the phrase until a lost
// entry is replaced.
type keyringEntry struct{ name, password string }

// lock returns how the profile is locked, or nil.
func (a *account) lock() *client.Locked {
	locked, _ := errors.AsType[*client.Locked](a.c.CheckPassword(""))
	return locked
}

// hasPassword reports whether the profile has a password that the user types.
func (a *account) hasPassword() bool {
	locked := a.lock()
	return locked != nil && locked.Entry == ""
}

// InKeyring reports whether the profile's password is in the system keyring.
func (p *page) InKeyring() bool { return p.lock() != nil && !p.hasPassword() }

// password returns the profile's password: the typed one, unless it is in the keyring.
func (a *account) password(typed string) string {
	locked := a.lock()
	if locked == nil || locked.Entry == "" || a.srv.cfg.Keyring == nil {
		return typed
	}
	if known := a.keyring.known.Load(); known != nil && known.name == locked.Entry {
		return known.password
	}
	stored, _ := a.srv.cfg.Keyring.Get(locked.Entry) // a command has replaced the entry
	return stored
}

// rememberPassword notes the password that has opened the profile, if it stands for an entry of the keyring.
func (a *account) rememberPassword(password string) {
	if locked := a.lock(); locked != nil && locked.Entry != "" && password != "" {
		a.keyring.known.Store(&keyringEntry{locked.Entry, password})
	}
}

// typedPassword is password for a form.
func (k *call) typedPassword() string { return k.password(k.args.Get("password")) }

// moveToKeyring replaces the profile's password, which is old, with a new one in the keyring.
func (a *account) moveToKeyring(old string) error {
	password, entry, err := a.srv.cfg.Keyring.Add()
	if err != nil {
		return problem("The system keyring cannot store the password")
	}
	if err := a.c.SetPassword(old, password, entry); err != nil {
		return err
	}
	a.rememberPassword(password)
	defer a.srv.redraw()
	return a.c.SetPreference(a.ctx, prefKeyring, keyringSettled)
}

// useKeyring is the user's choice of the keyring. It takes the phrase, without which a reset of the keyring would lose the profile.
func (k *call) useKeyring() error {
	if k.srv.cfg.Keyring == nil {
		return errNoDesktop
	}
	if err := k.c.CheckPhrase(k.args.Get("phrase")); err != nil {
		return err
	}
	k.keyring.moving.Lock()
	defer k.keyring.moving.Unlock()
	if err := k.moveToKeyring(k.typedPassword()); err != nil {
		return err
	}
	k.toast(k.T("The system keyring now protects your messages"))
	return nil
}

// replaceLostEntry gives a profile that its phrase has opened a new password in the keyring.
func (a *account) replaceLostEntry(phrase string) {
	a.keyring.moving.Lock()
	defer a.keyring.moving.Unlock()
	_ = a.moveToKeyring(phrase) // otherwise the next start asks for the phrase again
}

// mayUseKeyring reports whether the app may move the profile, or offer to.
func (a *account) mayUseKeyring() bool {
	cfg := &a.srv.cfg
	return cfg.Keyring != nil && cfg.Desktop != nil && !cfg.Session.Forwarded && a.lock() == nil
}

// watchKeyring moves a profile that the app has made when its phrase is saved, and finds out whether to offer that for another.
func (a *account) watchKeyring() {
	for probed := false; ; {
		changed := a.c.PreferencesChanged()
		switch state := a.preference(prefKeyring); {
		case state == keyringSettled || !a.mayUseKeyring():
		case state == keyringDue || state == keyringNew && a.preference(prefUnsaved) == "":
			a.moveOnce()
		case state == "" && !probed:
			probed = true
			a.keyring.works.Store(a.srv.cfg.Keyring.Works())
			a.srv.redraw()
		}
		select {
		case <-changed:
		case <-a.ctx.Done():
			return
		}
	}
}

// moveOnce tries the move. If the machine has no keyring now, commands may come to rely on the open profile, so a later one is
// only offered.
func (a *account) moveOnce() {
	a.keyring.moving.Lock()
	defer a.keyring.moving.Unlock()
	if a.moveToKeyring("") != nil && a.ctx.Err() == nil {
		_ = a.c.SetPreference(a.ctx, prefKeyring, "") // a failed store ends the process
	}
}

// OffersKeyring reports whether to ask the user about the keyring.
func (p *page) OffersKeyring() bool {
	return p.keyring.works.Load() && p.Pref(prefKeyring) == "" && p.mayUseKeyring() && service.PhraseIsSaved(p.ctx, p.c)
}

// CanUseKeyring reports whether the settings offer the keyring.
func (p *page) CanUseKeyring() bool {
	return p.srv.cfg.Keyring != nil && p.srv.cfg.Desktop != nil && !p.InKeyring() && service.PhraseIsSaved(p.ctx, p.c)
}

// makeProfile is makeAccount for a profile that has had none, and that moves to the keyring by itself. state is its prefKeyring.
func (s *Server) makeProfile(state string, setUp func(context.Context, client.Config) error) error {
	return s.makeAccount(func(ctx context.Context, cfg client.Config) error {
		if err := setUp(ctx, cfg); err != nil {
			return err
		}
		if s.cfg.Keyring != nil && s.cfg.Desktop != nil {
			_ = s.cfg.Session.Client.SetPreference(s.ctx, prefKeyring, state) // without it, the keyring is offered
		}
		return nil
	})
}

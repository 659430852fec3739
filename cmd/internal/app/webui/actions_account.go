package webui

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// set changes a setting. Those that name a program are not for the page.
func (k *call) set() error {
	name, value := k.args.Get("name"), k.args.Get("value")
	switch {
	case slices.Contains([]string{prefTheme, prefNotify, prefOffered, prefEvict, prefSpelling, prefHelpKey, prefTone, prefLock,
		prefBackup, prefKeyring}, name):
		defer k.srv.redraw()
		return k.c.SetPreference(k.ctx, name, value)
	case name == "links" || name == "download-size" || name == service.LanguageSetting ||
		slices.Contains(client.SettingNames(), name):
		return op((*svc).SetSetting)(k)
	}
	return fault.New(fault.Denied, "", "the setting %q can be changed only on the command line", name)
}

func (k *call) setProxy() error {
	if _, err := proxy.Parse(k.args.Get("proxy")); err != nil {
		return err
	}
	defer k.srv.redraw()
	_, err := k.svc.SetSetting(k.ctx, sessionapi.SettingRequest{Name: "proxy", Value: k.args.Get("proxy")})
	return err
}

// setupStep returns the step that a new account has yet to take, or "".
func (a *account) setupStep() string {
	if step := a.preference(prefSetup); step != "username" { // the last step of releases up to 0.6
		return step
	}
	return ""
}

// advanceSetup moves through the steps after creating an account.
func (k *call) advanceSetup() error {
	defer k.srv.redraw()
	next := k.args.Get("next")
	if !slices.Contains([]string{"", "phrase", "confirm"}, next) || k.setupStep() == "" {
		return fault.New(fault.Invalid, "", "the setup is complete")
	}
	if k.args.Has("word") {
		kept, err := k.c.KeptPhrase()
		if err != nil {
			return err
		}
		for i, n := range askedWords(k.me) {
			if typed := k.args["word"]; i >= len(typed) ||
				!strings.EqualFold(strings.TrimSpace(typed[i]), strings.Fields(kept)[n-1]) {
				return problem("That is not word number {number}; go back and check your copy", "number", n)
			}
		}
		if err := k.forgetPhrase(); err != nil {
			return err
		}
	}
	defer k.notePhraseUnsaved()
	return k.c.SetPreference(k.ctx, prefSetup, next)
}

// askedWords returns the positions, from 1, of the two words that confirm a saved phrase.
func askedWords(me ident.AccountID) []int { return []int{1 + int(me[1])%12, 13 + int(me[2])%12} }

func (k *call) showPhrase() error {
	words, err := k.c.KeptPhrase()
	if err == nil {
		k.showDialog("phrase", url.Values{"word": strings.Fields(words)})
	}
	return err
}

func (k *call) checkPhrase() error {
	if err := k.c.NotePhraseSaved(k.args.Get("phrase")); err != nil {
		return err
	}
	k.toast(k.T("These words restore this account"))
	if k.preference(prefKeyring) == keyringNew {
		return k.c.SetPreference(k.ctx, prefKeyring, keyringDue)
	}
	return nil
}

func (k *call) forgetPhrase() error {
	if _, err := k.c.ForgetPhrase(); err != nil {
		return err
	}
	return k.c.SetPreference(k.ctx, prefUnsaved, "")
}

// addDevice takes what a new device shows: its invitation, or the code of its request.
func (k *call) addDevice() (err error) {
	typed, noHistory := strings.TrimSpace(k.args.Get("code")), k.args.Get("history") == ""
	if strings.Contains(strings.ToUpper(typed), "STARLING") {
		_, err = k.svc.LinkDevice(k.ctx, sessionapi.DeviceLinkRequest{Invitation: typed,
			NoHistory: noHistory})
	} else {
		_, err = k.svc.ApproveDevice(k.ctx, sessionapi.DeviceApproveRequest{Code: typed,
			NoHistory: noHistory})
	}
	if err == nil {
		k.toast(k.T("The device is linked"))
	}
	return err
}

func (k *call) sendHistory() error {
	err := op((*svc).SendHistory)(k)
	if err == nil {
		k.toast(k.T("Your messages are on their way to that device"))
	}
	return err
}

// dismiss removes a notice, or the warnings about device events up to a time.
func (k *call) dismiss() error {
	defer k.srv.redraw()
	if at := k.number("at"); at != 0 {
		return k.c.SetPreference(k.ctx, prefSeen, strconv.FormatInt(at, 10))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.notices = slices.DeleteFunc(k.notices, func(n notice) bool { return n.text == k.args.Get("text") })
	return nil
}

func (k *call) setPassword() error {
	password := k.args.Get("new")
	if password != k.args.Get("again") {
		return problem("The two new passwords differ")
	}
	k.keyring.moving.Lock()
	defer k.keyring.moving.Unlock()
	if err := k.c.SetPassword(k.typedPassword(), password, ""); err != nil {
		return err
	}
	k.keyring.known.Store(nil)
	if err := k.c.SetPreference(k.ctx, prefKeyring, keyringSettled); err != nil {
		return err
	}
	k.srv.redraw()
	if password == "" {
		k.toast(k.T("Password removed"))
	} else {
		k.toast(k.T("Password set"))
	}
	return nil
}

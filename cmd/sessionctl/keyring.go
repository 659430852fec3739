package main

import (
	"crypto/rand"
	"errors"

	"github.com/zalando/go-keyring"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
)

// keyringService is this program's name in the system keyring.
const keyringService = "starling"

// systemKeyring keeps the passwords of a profile. It implements webui.Keyring.
type systemKeyring struct{ profile string }

// Works reports whether the keyring answers.
func (k systemKeyring) Works() bool {
	_, err := keyring.Get(keyringService, k.profile+"-")
	return errors.Is(err, keyring.ErrNotFound)
}

// Add stores a new random password, and returns it once it has read it back.
func (k systemKeyring) Add() (password, entry string, err error) {
	password, entry = rand.Text(), k.profile+"-"+rand.Text()[:8]
	if err := keyring.Set(keyringService, entry, password); err != nil {
		return "", "", err
	}
	stored, err := k.Get(entry)
	if err == nil && stored != password {
		err = errors.New("it returns another password than it was given")
	}
	return password, entry, err
}

// Get returns the password of an entry.
func (systemKeyring) Get(entry string) (string, error) { return keyring.Get(keyringService, entry) }

// askPassword gets the profile's password from the system keyring or from the user.
func (a *app) askPassword(locked *client.Locked) (string, error) {
	if locked.Entry == "" {
		return a.ReadPassword("Password of profile "+a.Profile, "", "--password-file")
	}
	password, err := systemKeyring{}.Get(locked.Entry)
	if err == nil {
		return password, nil
	}
	if !a.NoInput && !a.JSON && render.IsTerminal(a.In) {
		a.Warn("the system keyring does not give the password of profile %s: %v", a.Profile, err)
		return a.ReadPassword("Recovery phrase", "", "--password-file")
	}
	return "", &cli.Error{What: "open profile " + a.Profile + ": cannot get its password from the system keyring",
		Cause: err, Code: "STO-107", Exit: cli.ExitDenied, Try: []string{
			a.Self() + " password set   # at a terminal; the recovery phrase opens the profile too",
			a.Self() + " --password-file phrase.txt password set --keyring   # if the keyring was reset"}}
}

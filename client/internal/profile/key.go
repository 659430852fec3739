package profile

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/masterkey"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
)

// MasterKey reads the master key of the profile in dir, or generates one if the profile has no encrypted files yet. The
// recovery phrase stands in for a password that is in the system keyring. Errors: masterkey.Locked, Corrupt, Internal.
func MasterKey(dir, password string) (private.Key, error) {
	key, found, err := masterkey.Read(dir, password)
	if locked, ok := errors.AsType[*masterkey.Locked](err); ok && locked.Wrong && locked.Entry != "" {
		if rescued, ok := rescueKey(dir, password); ok {
			return rescued, nil
		}
	}
	if found || err != nil {
		return key, err
	}
	had, err := Holds(dir, "secrets", "secrets.new", "store.db", "joiner", PhraseFile)
	if had {
		err = fault.New(fault.Corrupt, "open profile", "the file is missing, and nothing else can be decrypted without it")
	}
	if err != nil {
		return key, err
	}
	return masterkey.Generate(dir)
}

// KeysOf returns the keys that derive from MasterKey. Errors: masterkey.Locked, Damage, Internal.
func KeysOf(dir, password string) (k masterkey.FileKeys, err error) {
	master, err := MasterKey(dir, password)
	if err != nil {
		return k, DamageOf(masterkey.PlainFile, err)
	}
	return masterkey.Derive(master), nil
}

// SetPassword changes the password of the profile in dir: see masterkey.Protect. Errors: those of Open.
func SetPassword(dir, old, password, entry string) error {
	p, err := Open(dir, old)
	if err != nil {
		return err
	}
	keys, err := core.LoadKeyring(p.Secrets)
	if err == nil || errors.Is(err, fault.NotFound) {
		err = p.SetPassword(old, password, entry, keys)
	}
	return errors.Join(err, p.Close())
}

// SetPassword is the function SetPassword for a profile that is open. keys is nil if it has no account yet.
func (p *Profile) SetPassword(old, password, entry string, keys *core.Keyring) error {
	// The store's lock keeps two changes from removing each other's key file.
	return p.DB.View(func(*store.Tx) error {
		key, err := MasterKey(p.Dir, old)
		if err != nil {
			return err
		}
		// Until the phrase can open the profile, it must not depend on the keyring. Once it has a typed password, the phrase must not.
		if password != "" && entry != "" {
			err = p.writeRescue(key, keys)
		} else {
			err = removeRescue(p.Dir)
		}
		if err != nil {
			return err
		}
		return masterkey.Protect(p.Dir, key, password, entry)
	})
}

// CheckPassword implements client.Client.CheckPassword.
func (p *Profile) CheckPassword(password string) error {
	key, err := MasterKey(p.Dir, password)
	key.Wipe()
	return err
}

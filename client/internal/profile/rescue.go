package profile

import (
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/masterkey"
	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
)

// Nobody knows a password that is in the system keyring, so the recovery phrase opens such a profile too.

// rescueKey returns the master key if words are the recovery phrase.
func rescueKey(dir, words string) (key private.Key, ok bool) {
	wrap, err := os.ReadFile(filepath.Join(dir, masterkey.RescueFile))
	if err != nil {
		return key, false
	}
	entropy, err := phrase.Decode(words)
	if err != nil {
		return key, false
	}
	defer entropy.Wipe()
	root := account.NewRoot(entropy)
	defer root.Wipe()
	key, err = root.OpenProfileKey(wrap)
	return key, err == nil
}

// writeRescue seals the master key to the phrase. Without an account it leaves that to EnsureRescue.
func (p *Profile) writeRescue(key private.Key, keys *core.Keyring) (err error) {
	if keys == nil {
		return nil
	}
	var wrap []byte
	keys.Read(func(s *account.State) { wrap, err = s.WrapProfileKey(key) })
	if err == nil {
		err = safefile.Replace(filepath.Join(p.Dir, masterkey.RescueFile), wrap)
	}
	if err != nil {
		return fault.Wrap(fault.Internal, "seal the profile's key to the recovery phrase", err)
	}
	return nil
}

func removeRescue(dir string) error {
	return secrets.New(filepath.Join(dir, masterkey.RescueFile), private.Key{}).Remove() // overwritten first
}

// EnsureRescue lets the phrase open a profile whose password is in the system keyring, if it cannot yet.
func (p *Profile) EnsureRescue(password string, keys *core.Keyring) error {
	if locked := masterkey.LockOf(p.Dir); locked == nil || locked.Entry == "" {
		return nil
	}
	if held, err := Holds(p.Dir, masterkey.RescueFile); held || err != nil {
		return err
	}
	key, err := MasterKey(p.Dir, password)
	if err != nil {
		return err
	}
	defer key.Wipe()
	return p.writeRescue(key, keys)
}

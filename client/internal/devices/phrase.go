package devices

import (
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A KeptPhrase says which device has kept the recovery phrase, because the user put off saving it. The zero value means none.
type KeptPhrase struct {
	Device ident.DeviceID // it may have left the account
	Saved  bool           // the user has shown a copy since
}

// Unsaved reports whether the device's copy is the only one.
func (k KeptPhrase) Unsaved() bool { return k.Device != ident.DeviceID{} && !k.Saved }

// KeptPhrase returns what the account's documents say of its phrase.
func (c *Manager) KeptPhrase(tx *store.Tx) (k KeptPhrase) {
	b, _ := c.core.Docs(tx).Get(devicesync.SettingPhrase, "")
	if len(b) > len(k.Device) {
		k.Device, k.Saved = ident.DeviceID(b), b[len(k.Device)] == 1
	}
	return k
}

// ChangeKeptPhrase lets change modify the account's KeptPhrase, and tells the other devices if it does.
func (c *Manager) ChangeKeptPhrase(change func(*KeptPhrase)) error {
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		k := c.KeptPhrase(tx)
		before := k
		change(&k)
		if k == before {
			return tx.Err()
		}
		var value []byte
		if k.Device != (ident.DeviceID{}) {
			value = slices.Concat(k.Device[:], devicesync.Bool(k.Saved))
		}
		if err := c.core.Docs(tx).Set(unixms.Of(fx.Now), devicesync.SettingPhrase, "", value); err != nil {
			return err
		}
		fx.Kick(c.core.Me)
		fx.Emit(core.Event{Kind: core.EventAccount, Text: "devices"})
		return c.core.SaveDocuments(tx)
	})
}

// NotePhraseSaved records that the user has a copy of the phrase.
func (c *Manager) NotePhraseSaved() error {
	return c.ChangeKeptPhrase(func(k *KeptPhrase) { k.Saved = k.Device != ident.DeviceID{} })
}

// notePhraseEntered is NotePhraseSaved after a use of the phrase, unless the words may have come from this profile.
func (c *Manager) notePhraseEntered() error {
	if b, err := c.profile.File(profile.PhraseFile).Load(); err == nil {
		clear(b)
		return nil
	}
	return c.NotePhraseSaved()
}

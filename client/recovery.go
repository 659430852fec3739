package client

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/client/internal/secrets"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
)

// CheckPhrase reports whether words are this account's recovery phrase. Errors: Invalid (mistyped; see
// package phrase), Denied (the phrase of another account).
func (c *Client) CheckPhrase(words string) error {
	root, err := c.devices.RootOf(words)
	if err != nil {
		return err
	}
	root.Wipe()
	return nil
}

// KeepPhrase stores the recovery phrase in the profile, which is not done by default. Errors: those of
// CheckPhrase.
func (c *Client) KeepPhrase(words string) error {
	if err := c.CheckPhrase(words); err != nil {
		return err
	}
	entropy, err := phrase.Decode(words)
	if err != nil {
		return err
	}
	defer entropy.Wipe()
	b := entropy.Reveal()
	return c.profile.File(profile.PhraseFile).Replace(b[:])
}

// KeptPhrase returns the phrase that KeepPhrase stored. Errors: NotFound.
func (c *Client) KeptPhrase() (string, error) {
	entropy, err := loadPhrase(c.profile.File(profile.PhraseFile))
	if err != nil {
		return "", err
	}
	defer entropy.Wipe()
	return phrase.Encode(entropy), nil
}

func loadPhrase(f *secrets.File) (entropy private.Key, err error) {
	b, err := f.Load()
	if errors.Is(err, fault.NotFound) {
		return entropy, fault.New(fault.NotFound, "show recovery phrase", "the phrase is not stored on this device").
			Because(reason.PhraseNotKept)
	}
	if err != nil {
		return entropy, profile.DamageOf(profile.PhraseFile, err)
	}
	defer clear(b)
	if len(b) != 32 {
		return entropy, fault.New(fault.Corrupt, "show recovery phrase", "has %d bytes, want 32", len(b))
	}
	return private.KeyOf([32]byte(b)), nil
}

// NotePhraseUnsaved tells the account's devices that the user has put off saving the recovery phrase, which this one keeps, so
// that they can warn before it is lost: see [Devices.PhraseUnsaved]. It does not undo NotePhraseSaved. Errors: those of
// KeptPhrase.
func (c *Client) NotePhraseUnsaved() error {
	if _, err := c.KeptPhrase(); err != nil {
		return err
	}
	me := c.core.Keys.Device()
	return c.devices.ChangeKeptPhrase(func(k *devices.KeptPhrase) { k.Device = me })
}

// NotePhraseSaved is CheckPhrase for words that the user has read from a copy. It ends [Devices.PhraseUnsaved] on all devices.
func (c *Client) NotePhraseSaved(words string) error {
	if err := c.CheckPhrase(words); err != nil {
		return err
	}
	return c.devices.NotePhraseSaved()
}

// ForgetPhrase erases the stored phrase and reports whether there was one. The account's devices take it that the user has a copy.
func (c *Client) ForgetPhrase() (had bool, err error) {
	me := c.core.Keys.Device()
	if err := c.devices.ChangeKeptPhrase(func(k *devices.KeptPhrase) {
		if k.Device == me {
			*k = devices.KeptPhrase{}
		}
	}); err != nil {
		return false, err
	}
	f := c.profile.File(profile.PhraseFile)
	if _, err := f.Load(); errors.Is(err, fault.NotFound) {
		return false, f.Remove()
	}
	return true, f.Remove()
}

// RecoveryUnfinished reports whether [DeviceHandle.Expel] was interrupted while it recovered the account for this device. Only
// another call finishes that, because it needs the phrase. The device that it names does not matter.
func (c *Client) RecoveryUnfinished() bool { return c.devices.RecoveryUnfinished() }

// ContestResult reports how far a contest was published.
type ContestResult struct {
	Recorded bool // it is stored beside the account's certificates, where all contacts find it
	Told     int  // recent contacts that were notified
	Failed   int  // recent contacts that could not be notified
}

// Contest disputes the recovery that excluded this device. The objection is stored where it cannot be deleted
// and is sent to recent contacts, who stop writing to the account until they verify it again. Calling it
// again retries what failed; the contacts are told even if it cannot be stored. It needs Run.
//
// Errors: NotFound (no recovery has excluded this device); Limited or Unavailable if it was neither stored nor sent.
func (c *Client) Contest(ctx context.Context) (out ContestResult, err error) {
	r, err := c.devices.Contest(ctx)
	return ContestResult(r), err
}

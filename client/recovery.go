package client

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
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

// KeepPhrase keeps the recovery phrase in the profile, which no device does unless it is asked to. Errors are
// those of CheckPhrase.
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
	return c.core.Profile.File("phrase").Replace(b[:])
}

// KeptPhrase returns the recovery phrase that KeepPhrase kept. NotFound: it is not on this device.
func (c *Client) KeptPhrase() (string, error) {
	b, err := c.core.Profile.File("phrase").Load()
	if errors.Is(err, fault.NotFound) {
		return "", fault.New(fault.NotFound, "show recovery phrase", "the phrase is not stored on this "+
			"device")
	}
	if err != nil {
		return "", core.DamageOf("phrase", err)
	}
	defer clear(b)
	if len(b) != 32 {
		return "", fault.New(fault.Corrupt, "show recovery phrase", "has %d bytes, want 32", len(b))
	}
	return phrase.Encode(private.KeyOf([32]byte(b))), nil
}

// ForgetPhrase destroys what KeepPhrase kept, and reports whether there was anything.
func (c *Client) ForgetPhrase() (had bool, err error) {
	f := c.core.Profile.File("phrase")
	if _, err := f.Load(); errors.Is(err, fault.NotFound) {
		return false, f.Remove()
	}
	return true, f.Remove()
}

// ContestResult says who was told of a contest.
type ContestResult struct {
	Recorded bool // it lies beside the account's certificates, where every contact finds it
	Told     int  // recent contacts whose inbox has it
	Failed   int  // recent contacts who could not be told now
}

// Contest objects to the recovery that left this device out: the owner did not make it. The objection is
// stored once, where nobody can delete it, and goes to the inboxes of recent contacts, who stop writing to
// the account until they have verified it again. It needs Run, and may be called again for those who were not
// told.
//
// Errors: NotFound (no recovery has left this device out), Unavailable.
func (c *Client) Contest(ctx context.Context) (out ContestResult, err error) {
	r, err := c.devices.Contest(ctx)
	return ContestResult(r), err
}

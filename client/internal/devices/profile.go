package devices

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/profile"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// These functions decide whether Create, Restore and Join may use a directory. They never overwrite or remove
// a user's data, and assume that a damaged profile has some.

// ProfileForCreate locks a directory that has no account, and removes the remains of an interrupted init unless
// they include its phrase.
func ProfileForCreate(dir, password string) (*profile.Profile, error) {
	p, err := profile.Make(dir, password)
	if err != nil {
		return nil, err
	}
	stage, err := p.Stage()
	if err == nil && stage == profile.StageNew {
		if entropy, err := p.File(profile.PhraseFile).Load(); err == nil {
			clear(entropy)
			return p, nil
		}
	}
	if err == nil && (stage == "" || stage == profile.StageNew) {
		if p, err = reset(p, "create account"); err == nil {
			return p, nil
		}
		return nil, err
	}
	if err == nil {
		err = errOccupied("create account", p, stage)
	}
	return nil, errors.Join(err, p.Close())
}

// reset removes the remains of an unfinished account from a profile. If they include a user's data, it closes
// the profile instead. Errors: Exists, Damage.
func reset(p *profile.Profile, op string) (*profile.Profile, error) {
	stage, err := p.Stage()
	vacant := false
	if err == nil {
		vacant, err = p.Vacant()
	}
	switch {
	case err != nil:
		return nil, errors.Join(err, p.Close())
	case !vacant:
		return nil, errors.Join(errOccupied(op, p, stage), p.Close())
	case stage == "":
		return p, nil
	}
	if err := p.Wipe(); err != nil {
		return nil, err
	}
	return profile.Make(p.Dir, "")
}

// errOccupied returns the error for a profile that is already in use.
func errOccupied(op string, p *profile.Profile, stage string) error {
	switch stage {
	case profile.StageReady:
		return fault.New(fault.Exists, op, "%q holds an account already", p.Dir)
	case profile.StageRestore:
		return fault.New(fault.Exists, op, "an account is being restored in %q: finish it with its phrase",
			p.Dir)
	}
	return fault.New(fault.Exists, op, "a device is being linked in %q: finish it", p.Dir)
}

// Abandon closes a profile, and removes it if it is still empty.
func Abandon(p *profile.Profile) error {
	if vacant, err := p.Vacant(); err != nil || !vacant {
		return errors.Join(err, p.Close())
	}
	return p.Wipe()
}

// ProfileForRestore locks a directory that is empty, holds an unfinished restore of the same account, or
// holds its messages without usable keys.
func ProfileForRestore(dir, password string, id ident.AccountID) (*profile.Profile, error) {
	p, err := profile.Make(dir, password)
	if err != nil {
		return nil, err
	}
	stage, err := p.Stage()
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	keys, err := p.Keyring()
	switch {
	case err == nil && keys.Account() == id && needsPhrase(p, stage, keys):
		return p, nil
	case errors.Is(err, fault.NotFound) && stage == profile.StageReady:
		if of := p.Account(); of != id && of != (ident.AccountID{}) {
			return nil, errors.Join(fault.New(fault.Denied, "restore account",
				"%q has the messages of another account, %s", dir, core.Short(of)).
				Because(reason.OtherAccount), p.Close())
		}
		return p, nil
	}
	return reset(p, "restore account")
}

// needsPhrase reports whether a profile's restore is unfinished, or its mailbox no longer accepts its keys.
func needsPhrase(p *profile.Profile, stage string, keys *core.Keyring) bool {
	if stage == profile.StageReady {
		return inactive(keys) || p.OutOfStep()
	}
	return stage == profile.StageRestore
}

// inactive reports whether the keys are revoked, copied, or not part of the account yet.
func inactive(k *core.Keyring) bool {
	_, g, _ := k.Summary()
	return g == 0 || k.CheckActive("") != nil
}

// ProfileForJoin locks a directory that is empty, or holds an unfinished Join, a revoked device, a copy of a
// profile that is in use elsewhere, or messages without keys. old is its keyring, if it has one.
func ProfileForJoin(dir, password string) (p *profile.Profile, old *core.Keyring, err error) {
	if p, err = profile.Make(dir, password); err != nil {
		return nil, nil, err
	}
	stage, err := p.Stage()
	if err != nil {
		return nil, nil, errors.Join(err, p.Close())
	}
	if stage == profile.StageNew || stage == profile.StageRestore {
		p, err = reset(p, "join account")
		return p, nil, err
	}
	old, err = p.Keyring()
	switch {
	case errors.Is(err, fault.NotFound):
		return p, nil, nil
	case err != nil:
		return nil, nil, errors.Join(err, p.Close())
	case stage == profile.StageReady:
		if !inactive(old) {
			return nil, nil, errors.Join(errOccupied("join account", p, stage), p.Close())
		}
	}
	return p, old, nil
}

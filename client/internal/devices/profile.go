package devices

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Which directories Create, Restore and Join may put an account in. Nothing that somebody could miss is ever
// overwritten or removed, and a profile that is damaged may hold anything.

// ProfileForCreate locks a directory without an account; what an init left that died is removed.
func ProfileForCreate(dir, password string) (*core.Profile, error) {
	p, err := core.MakeProfile(dir, password)
	if err != nil {
		return nil, err
	}
	stage, err := p.Stage()
	if err == nil && (stage == "" || stage == core.StageNew) {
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

// reset returns the profile without what an unfinished account left in it, and closes it if somebody could
// miss that. Errors: Exists, Damage.
func reset(p *core.Profile, op string) (*core.Profile, error) {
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
	return core.MakeProfile(p.Dir, "")
}

// errOccupied is the error of a profile that is to get an account and holds something already.
func errOccupied(op string, p *core.Profile, stage string) error {
	switch stage {
	case core.StageReady:
		return fault.New(fault.Exists, op, "%q holds an account already", p.Dir)
	case core.StageRestore:
		return fault.New(fault.Exists, op, "an account is being restored in %q: finish it with its phrase",
			p.Dir)
	}
	return fault.New(fault.Exists, op, "a device is being linked in %q: finish it", p.Dir)
}

// Abandon closes a profile in which nothing began, and removes what was made for that.
func Abandon(p *core.Profile) error {
	if vacant, err := p.Vacant(); err != nil || !vacant {
		return errors.Join(err, p.Close())
	}
	return p.Wipe()
}

// ProfileForRestore locks a directory that is empty, holds an unfinished restore of the same account, or its
// messages with keys that are out of it, or with none.
func ProfileForRestore(dir, password string, id ident.AccountID) (*core.Profile, error) {
	p, err := core.MakeProfile(dir, password)
	if err != nil {
		return nil, err
	}
	stage, err := p.Stage()
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	keys, err := p.Keyring()
	switch {
	case err == nil && keys.Account() == id &&
		(stage == core.StageRestore || stage == core.StageReady && (inactive(keys) || p.Restoring())):
		return p, nil
	case errors.Is(err, fault.NotFound) && stage == core.StageReady:
		if of := p.Account(); of != id && of != (ident.AccountID{}) {
			return nil, errors.Join(fault.New(fault.Denied, "restore account",
				"%q has the messages of another account, %s", dir, core.Short(of)), p.Close())
		}
		return p, nil
	}
	return reset(p, "restore account")
}

// inactive reports whether the keys of a finished profile are of no use any more, or not yet.
func inactive(k *core.Keyring) bool {
	_, g, _ := k.Summary()
	return g == 0 || k.CheckActive("") != nil
}

// ProfileForJoin locks a directory that is empty, holds an unfinished Join, an account that left this device
// out, a copy of a profile that is in use elsewhere, or messages without the keys. old is the device's state
// if it has one.
func ProfileForJoin(dir, password string) (p *core.Profile, old *core.Keyring, err error) {
	if p, err = core.MakeProfile(dir, password); err != nil {
		return nil, nil, err
	}
	stage, err := p.Stage()
	if err != nil {
		return nil, nil, errors.Join(err, p.Close())
	}
	if stage == core.StageNew || stage == core.StageRestore {
		p, err = reset(p, "join account")
		return p, nil, err
	}
	old, err = p.Keyring()
	switch {
	case errors.Is(err, fault.NotFound):
		return p, nil, nil
	case err != nil:
		return nil, nil, errors.Join(err, p.Close())
	case stage == core.StageReady:
		if !inactive(old) {
			return nil, nil, errors.Join(errOccupied("join account", p, stage), p.Close())
		}
	}
	return p, old, nil
}

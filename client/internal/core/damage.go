package core

import (
	"errors"

	"github.com/starling-swarm/starling/internal/fault"
)

// Package client exports Damage, Locked and Repaired as aliases, which fixes their import path. Packages profile, masterkey and
// repair make them.

// Damage is the error for a damaged, truncated or missing profile file. Its kind is Corrupt.
type Damage struct {
	File  string // its name in the profile's directory
	Why   string // a short description
	cause error
}

func (d *Damage) Error() string { return d.File + ": " + d.Why }

// Unwrap returns the cause.
func (d *Damage) Unwrap() error { return d.cause }

// DamageOf wraps an error of kind Corrupt in a Damage for file. It returns other errors unchanged.
func DamageOf(file string, err error) error {
	var known *Damage
	var f *fault.Error
	if !errors.Is(err, fault.Corrupt) || errors.As(err, &known) || !errors.As(err, &f) {
		return err
	}
	why := f.Detail
	if why == "" {
		why = "it is damaged"
	}
	return &Damage{File: file, Why: why, cause: err}
}

// MissingFile returns the Damage for a missing file.
func MissingFile(file string) error {
	return DamageOf(file, fault.New(fault.Corrupt, "open profile", "it is gone"))
}

// Locked is the error for a profile that needs a password. Its kind is Denied.
type Locked struct {
	Wrong bool   // a wrong password was given
	Entry string // the password's entry in the system keyring; "": the user types it
}

func (e *Locked) Error() string {
	if e.Wrong {
		return "the password is wrong"
	}
	return "the profile has a password"
}

// Unwrap returns fault.Denied.
func (e *Locked) Unwrap() error { return fault.Denied }

// Repaired is the result of a repair of a profile.
type Repaired struct {
	Damaged  []string // names of the damaged or missing files; empty: nothing was changed
	Aside    string   // the directory that they were moved to; "": there was nothing to move
	Keys     bool     // the device's keys survived; otherwise another device or the phrase is needed
	Messages int      // number of messages in the store
	Lost     bool     // part of the store was unreadable
}

package profile

import (
	"errors"

	"github.com/starling-swarm/starling/internal/fault"
)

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

package core

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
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

// IsDiskFull reports whether err means that the local disk is full or over quota.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// RetryWhileDiskFull calls f with backoff while it fails with a full disk. It returns f's other errors or
// ctx's.
func (c *Core) RetryWhileDiskFull(ctx context.Context, f func() error) error {
	for delay := time.Duration(0); ; {
		err := f()
		if !IsDiskFull(err) {
			return err
		}
		delay = retry.NextDelay(delay, nil)
		retry.Sleep(ctx, delay)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// noteDisk emits an event when the disk becomes full and when it has space again.
func (c *Core) noteDisk(err error) {
	full := IsDiskFull(err)
	if full || err == nil {
		c.announceChange(func() bool { return c.full.Swap(full) != full }, Event{Kind: EventDisk, Cause: err})
	}
}

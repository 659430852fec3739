package core

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// Damage is the error of a profile of which a file is damaged, cut or gone. It is Corrupt.
type Damage struct {
	File  string // its name in the profile's directory
	Why   string // in a few words
	cause error
}

func (d *Damage) Error() string { return d.File + ": " + d.Why }

// Unwrap returns the cause.
func (d *Damage) Unwrap() error { return d.cause }

// DamageOf names the file that an error of kind Corrupt is about. Others stay as they are.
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

// MissingFile is the damage of a file that is not there.
func MissingFile(file string) error {
	return DamageOf(file, fault.New(fault.Corrupt, "open profile", "it is gone"))
}

// IsDiskFull reports whether err says that this machine's disk has no room.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// RetryWhileDiskFull calls f until the disk has room for what it writes, and returns its other errors and
// ctx's.
func (c *Core) RetryWhileDiskFull(ctx context.Context, f func() error) error {
	for delay := time.Duration(0); ; {
		err := f()
		if !IsDiskFull(err) {
			return err
		}
		delay = retry.NextDelay(delay, nil)
		if retry.Sleep(ctx, delay); ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// noteDisk tells once that the disk is full, and once that it is not any more.
func (c *Core) noteDisk(err error) {
	full := IsDiskFull(err)
	if (full || err == nil) && c.full.Swap(full) != full {
		c.Announce(Event{Kind: EventDisk, Cause: err})
	}
}

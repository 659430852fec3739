package core

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
)

// IsDiskFull reports whether err means that the local disk is full or over quota.
func IsDiskFull(err error) bool { return safefile.IsDiskFull(err) }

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

// FilesDir is the profile's subdirectory for encrypted files.
const FilesDir = "files"

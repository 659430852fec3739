package core

import (
	"context"
	"time"
)

// The cluster's limit keep-days sets every lifetime that matters to a device that is away: one that returns within
// it has missed nothing.

// Day is the unit of keep-days.
const Day = 24 * time.Hour

// leastLongKeep is the lower bound of LongKeep.
const leastLongKeep = 30 * Day

// leastSeenFor is the lower bound of SeenFor.
const leastSeenFor = 60 * Day

// KeepDays returns the cluster's limit keep-days.
func (c *Core) KeepDays() int { return c.Net.Directory().KeepDays() }

// RefreshLimits makes KeepDays current. Otherwise it can be a quarter of an hour old.
func (c *Core) RefreshLimits(ctx context.Context) error {
	if n, ok := c.Net.(interface{ Refresh(context.Context) error }); ok {
		return n.Refresh(ctx)
	}
	return nil
}

// Keep returns how long nodes keep direct mail, invitations, requests and histories.
func (c *Core) Keep() time.Duration { return time.Duration(c.KeepDays()) * Day }

// KeepTTL is Keep in seconds.
func (c *Core) KeepTTL() uint32 { return uint32(c.Keep() / time.Second) }

// LongKeep returns how long nodes keep group mail and the copies for an account's other devices.
func (c *Core) LongKeep() time.Duration { return max(c.Keep(), leastLongKeep) }

// LongTTL is LongKeep in seconds.
func (c *Core) LongTTL() uint32 { return uint32(c.LongKeep() / time.Second) }

// Memory returns how long a device remembers what only a returning device needs, such as deletions.
func (c *Core) Memory() time.Duration { return time.Duration(c.Net.Directory().MemoryDays()) * Day }

// SeenFor returns how long (sender, message ID) pairs and unverified messages are kept.
func (c *Core) SeenFor() time.Duration { return max(c.Memory(), leastSeenFor) }

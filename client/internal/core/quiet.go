package core

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A receipt or a copy that follows its message at once tells the nodes who sent that message. In quiet mode they
// wait for the next multiple of QuietPeriod, when those of all quiet accounts are sent together.

// QuietPeriod is the time between two such rounds.
const QuietPeriod = 10 * time.Minute

// Quiet reports whether the account is in quiet mode.
func (c *Core) Quiet(tx *store.Tx) bool { return c.Setting(tx, devicesync.SettingQuiet) }

// NextRound returns the first multiple of QuietPeriod after now.
func NextRound(now unixms.Time) unixms.Time {
	return unixms.Of(now.Time().Truncate(QuietPeriod).Add(QuietPeriod))
}

// CopyDue returns when a copy for the account's other devices, or an automatic answer, is due.
func (c *Core) CopyDue(tx *store.Tx, now unixms.Time) unixms.Time {
	if c.Quiet(tx) {
		return NextRound(now)
	}
	return now
}

// AnswerTime returns the time that an automatic answer states. In quiet mode that is the last round, so that it does not show
// when the question was fetched.
func (c *Core) AnswerTime(tx *store.Tx, now unixms.Time) unixms.Time {
	if c.Quiet(tx) {
		return NextRound(now).Add(-QuietPeriod)
	}
	return now
}

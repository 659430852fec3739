package inbox

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// NoteOnline records that the device is online. After an absence in which envelopes may have expired unread, if only
// those of older releases, it makes the devices compare their conversations and calls askDevices. After one that
// exceeds keep-days, it tells the user, and looks for contacts that were deleted or recovered and could not say so.
func (c *Inbox) NoteOnline(askDevices func(*store.Tx)) error {
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		now, last := unixms.Of(fx.Now), MetaOnlineAt.Get(tx)
		// Mail lives as long as keep-days said when it was stored.
		days := min(max(int(metaOnlineKeep.Get(tx)), directory.MinKeepDays), c.core.KeepDays())
		c.MarkOnline(tx, now)
		if last == 0 || now.Sub(last) < content.ShortestTTL*time.Second {
			return tx.Err()
		}
		MetaReturnedAt.Set(tx, now)
		c.core.Doubt(tx, fx)
		remedy := "their senders see that they were not delivered, and can resend them"
		if c.core.Keys.ManyDevices() {
			askDevices(tx)
			remedy = "your other devices send it those that they have when they are online"
		}
		if oldest := now.Add(-time.Duration(days) * core.Day); last < oldest {
			c.people.RecheckContacts(tx)
			fx.Emit(core.Event{Kind: core.EventNotice, Text: fmt.Sprintf("this device was offline for %d days, "+
				"and messages expire after %d: those sent %s may be missing; %s",
				now.Sub(last)/core.Day, days, core.Period(last.Time(), oldest.Time()), remedy),
				Reason: reason.Of(reason.LongOffline, "from", last.Time(), "to", oldest.Time())})
		}
		return tx.Err()
	})
}

// MarkOnline records that an absence starts no earlier than now.
func (c *Inbox) MarkOnline(tx *store.Tx, now unixms.Time) {
	MetaOnlineAt.Set(tx, now)
	metaOnlineKeep.Set(tx, uint64(c.core.KeepDays()))
}

// MarkedOnline reports whether the device was marked as online within the last hour.
func (c *Inbox) MarkedOnline(tx *store.Tx) bool {
	return c.core.NowMS().Sub(MetaOnlineAt.Get(tx)).Abs() < time.Hour
}

// KeepDaysRaised reports whether keep-days has grown since a recent mark, which may have been made with the directory of the
// last run.
func (c *Inbox) KeepDaysRaised(tx *store.Tx) bool {
	return c.MarkedOnline(tx) && uint64(c.core.KeepDays()) > metaOnlineKeep.Get(tx)
}

// NoteKeepDays corrects that mark, because the device may be closed before the next one.
func (c *Inbox) NoteKeepDays(context.Context) error {
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		metaOnlineKeep.Set(tx, uint64(c.core.KeepDays()))
		return tx.Err()
	})
}

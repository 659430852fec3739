package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// forgetOldRecords advances the day keys and the clock's mark, and drops the records that no device needs any longer.
func (c *Client) forgetOldRecords(context.Context) error {
	c.core.Advance()
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		c.core.NoteTime(tx, c.core.EstimatedTime())
		// The removals of timers must outlast the window in which devices compare their records, and any absence.
		horizon := min(history.WindowStart(c.core.NowMS()).Add(-core.Day), c.core.NowMS().Add(-c.core.Memory()))
		if now := c.core.NowMS(); now.Sub(metaForgotten.Get(tx)).Abs() >= core.Day { // these read whole tables
			tx.ForgetSeen(unixms.Of(c.core.Net.Now().Add(-c.core.SeenFor())))
			tx.ForgetChanges(horizon)
			metaForgotten.Set(tx, now)
		}
		tx.ForgetUnverified(unixms.Of(c.core.Net.Now().Add(-c.core.SeenFor())))
		tx.ForgetAudiences(horizon)
		c.core.PruneJournal(tx)
		if !c.core.SuspectsRestore(tx) { // nobody may have stored them again yet
			tx.ForgetKeptCommits(c.core.CappedTime(tx).Add(-envelope.RepairWindow))
		}
		return tx.Err()
	})
}

func hasEarlierMail(tx *store.Tx) bool { return devices.MetaUnreadable.Get(tx) != 0 }

// tellOfEarlierMail tells a new device's user once that there is mail which it cannot read, unless a history brings it.
func (c *Client) tellOfEarlierMail(ctx context.Context) error {
	if err := c.in.Sync(ctx); err != nil { // the rest of that mail, and the offer of a history
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		devices.MetaUnreadable.Set(tx, 0)
		if c.core.FloorLowered(tx) && !c.core.Keys.WasRecovered() {
			return tx.Err()
		}
		fx.Emit(core.Event{Kind: core.EventNotice,
			Text:   "messages from before this device was linked are available only if another device sends its history",
			Reason: reason.Of(reason.HistoryMissing)})
		return tx.Err()
	})
}

func (c *Client) wasOffline(tx *store.Tx) bool { return !c.in.MarkedOnline(tx) }

func (c *Client) noteOnline(context.Context) error {
	return c.in.NoteOnline(c.groups.AskForRecords)
}

package inbox

import (
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// NoteOnline records that the device is online. If it was away for so long that envelopes may have expired unread, it
// makes the devices compare their conversations, calls askDevices, and tells the user. An only device needs neither:
// the senders of expired mail are told.
func (c *Inbox) NoteOnline(askDevices func(*store.Tx)) error {
	if c.core.NowMS().Sub(unixms.Time(c.core.Number(store.MetaOnlineAt))).Abs() < time.Hour {
		return nil
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		now, last := unixms.Of(fx.Now), unixms.Time(tx.Number(store.MetaOnlineAt))
		tx.SetNumber(store.MetaOnlineAt, uint64(now))
		away := now.Sub(last)
		if last == 0 || away < content.MailTTL*time.Second {
			return tx.Err()
		}
		tx.SetNumber(store.MetaReturnedAt, uint64(now))
		c.core.Doubt(tx, fx)
		if c.core.Keys.ManyDevices() {
			askDevices(tx)
			fx.Emit(core.Event{Kind: core.EventNotice, Text: fmt.Sprintf("this device was offline for %d days, "+
				"and messages expire after %d: your other devices send it those that they have when they are online",
				away/(24*time.Hour), content.MailTTL/(24*3600))})
		}
		return tx.Err()
	})
}

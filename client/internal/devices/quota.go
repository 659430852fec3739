package devices

import (
	"context"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/unixms"
)

// The mailbox's quota is checked periodically, and after many messages, which can arrive within minutes.
const (
	quotaCheckEvery    = 6 * time.Hour
	QuotaCheckMessages = 1_000
)

// crowded is the fill level in percent from which mail that all devices have is deleted early. It would only
// serve to repair a damaged profile, and room for new mail matters more.
const crowded = 50

// clockSkew is the allowed difference between the devices' fetch times and the nodes' clocks.
const clockSkew = 5 * time.Minute

// erasableBefore returns the instant before which all devices have fetched the inbox and erased its keys.
func (c *Manager) erasableBefore() (unixms.Time, error) {
	acked, err := c.ackedTime()
	if err != nil || acked.IsZero() {
		return 0, err
	}
	at := unixms.Of(acked)
	c.core.Keys.Read(func(s *account.State) { at = min(at, s.OpensFrom()) })
	return at, nil
}

// fetchedByAll fetches new mail, and returns an instant before which all devices have all mail.
func (c *Manager) fetchedByAll(ctx context.Context) (at unixms.Time, err error) {
	t, err := c.core.VerifiedTime(ctx)
	if err != nil {
		return 0, err
	}
	if err := c.fetchUpTo(ctx, t); err != nil {
		return 0, err
	}
	acked, err := c.ackedTime()
	if err != nil || acked.IsZero() {
		return 0, err
	}
	// Unseen mail is newer than seen mail, whatever the clocks say. The Update also syncs the mail that
	// arrived since the fetch, before the nodes delete it.
	err = c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		confirmed, _ := core.UnconfirmedOf(tx)
		at = tx.NewestMail(confirmed.From)
		return tx.Err()
	})
	if c.core.Keys.ManyDevices() {
		at = min(at, unixms.Of(acked.Add(-clockSkew)))
	}
	return at, err
}

// emptyInbox deletes the inbox's mail before an instant, unless that is done already, and returns the
// mailbox's info, which may be nil.
func (c *Manager) emptyInbox(ctx context.Context, before unixms.Time) (*envelope.MailboxInfo, error) {
	emptied := unixms.Time(0)
	if err := c.core.View(func(tx *store.Tx) error {
		emptied = unixms.Time(tx.Number(store.MetaSpent))
		return tx.Err()
	}); err != nil {
		return nil, err
	}
	ops := []envelope.Op{envelope.Info{}}
	if before > emptied {
		ops = []envelope.Op{envelope.DeleteBefore{Namespace: envelope.Inbox, Before: before}, envelope.Info{}}
	}
	resp, _, err := c.core.OwnRequest(ctx, &envelope.Request{Ops: ops})
	if err != nil {
		return nil, err
	}
	return resp.Results[len(ops)-1].Info, c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		tx.Advance(store.MetaSpent, uint64(max(before, 0)))
		return tx.Err()
	})
}

// CheckQuota deletes mail that no device needs, and warns the user if the mailbox still fills up. Otherwise
// only senders would notice a full mailbox.
func (c *Manager) CheckQuota(ctx context.Context) error {
	now, due, cursor := c.core.NowMS(), false, uint64(c.core.Cursor())
	err := c.core.View(func(tx *store.Tx) error {
		due = now.Sub(unixms.Time(tx.Number(store.MetaRoomAt))) >= quotaCheckEvery ||
			cursor >= tx.Number(store.MetaRoomSeq)+QuotaCheckMessages
		return tx.Err()
	})
	if err != nil || !due {
		return err
	}
	before, err := c.erasableBefore()
	if err != nil {
		return err
	}
	info, err := c.emptyInbox(ctx, before)
	if err == nil && info != nil && info.Filled >= crowded {
		if before, err = c.fetchedByAll(ctx); err == nil {
			info, err = c.emptyInbox(ctx, before)
		}
	}
	if err != nil {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		tx.SetNumber(store.MetaRoomAt, uint64(now))
		tx.SetNumber(store.MetaRoomSeq, cursor)
		if info == nil {
			return tx.Err() // the node gave no info; another may next time
		}
		switch told := tx.Number(store.MetaRoomTold) == 1; {
		case told && info.Filled < core.RoomAgain:
			tx.SetNumber(store.MetaRoomTold, 0)
		case !told && info.Filled >= core.NearlyFull:
			tx.SetNumber(store.MetaRoomTold, 1)
			fx.Emit(core.Event{Kind: core.EventNotice,
				Text: fmt.Sprintf("this account's mailbox is %d %% full. When it is full, messages to you "+
					"stay queued with their senders. Messages are removed after 14 days, or once all "+
					"your devices have them; the cluster's operator can raise the quota",
					info.Filled)})
		}
		return tx.Err()
	})
}

package devices

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// quotaCheckEvery is how often the mailbox's quota is checked, unless much mail arrives: see inbox.Inbox.Filling.
const quotaCheckEvery = 6 * time.Hour

// Fill levels of the inbox in percent.
const (
	// From crowded on, mail that all devices have is deleted early. It would only serve to repair a damaged profile.
	crowded = 50
	// From overcrowded on, so is mail that this device has. The others get it when they compare their conversations.
	overcrowded = 75
)

// clockSkew is the allowed difference between the devices' fetch times and the nodes' clocks.
const clockSkew = 5 * time.Minute

// erasableBefore returns the instant before which all devices have fetched the inbox and erased its keys.
func (c *Manager) erasableBefore() unixms.Time {
	acked := core.Load(c.core, c.ackedTime)
	if acked.IsZero() {
		return 0
	}
	at := unixms.Of(acked)
	c.core.Keys.Read(func(s *account.State) { at = min(at, s.OpensFrom()) })
	return at
}

// fetchMail fetches new mail, and returns instants before which this device, and all devices, have all mail.
func (c *Manager) fetchMail(ctx context.Context) (own, all unixms.Time, err error) {
	t, err := c.core.VerifiedTime(ctx)
	if err != nil {
		return 0, 0, err
	}
	// Unseen mail is newer than seen mail, whatever the clocks say. fetch confirms what was seen before it, or
	// reads it again.
	own = core.Load(c.core, inbox.MetaNewestMail.Get)
	if err := c.fetch(ctx); err != nil {
		return 0, 0, err
	}
	if err := c.noteFetched(t); err != nil {
		return 0, 0, err
	}
	own = min(own, core.Load(c.core, inbox.MetaNewestMail.Get), unixms.Of(t.Add(clockSkew)))
	if !c.core.Keys.ManyDevices() {
		// A device never fetches the mail from before it joined, with which a thief may have filled the inbox. The
		// number of a certificate is the time at which the nodes stored it.
		c.core.Keys.Read(func(s *account.State) { own = max(own, min(unixms.Time(s.FirstSeq()), unixms.Of(t))) })
		return own, own, nil
	}
	acked := core.Load(c.core, c.ackedTime)
	if acked.IsZero() {
		return own, 0, nil
	}
	return own, min(own, unixms.Of(acked.Add(-clockSkew))), nil
}

// emptyInbox deletes the inbox's mail before an instant, unless that is done already, and returns the
// mailbox's info, which may be nil.
func (c *Manager) emptyInbox(ctx context.Context, before unixms.Time) (*envelope.MailboxInfo, error) {
	ops := []envelope.Op{envelope.Info{}}
	if before > core.Load(c.core, metaSpent.Get) {
		ops = []envelope.Op{envelope.DeleteBefore{Namespace: envelope.Inbox, Before: before}, envelope.Info{}}
	}
	for range core.MaxDeleteRounds {
		resp, _, err := c.core.OwnRequest(ctx, &envelope.Request{Ops: ops})
		if err != nil {
			return nil, err
		}
		if !resp.Results[0].More {
			return resp.Results[len(ops)-1].Info, c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
				metaSpent.Advance(tx, max(before, 0))
				return tx.Err()
			})
		}
	}
	return nil, fault.New(fault.Unavailable, "empty inbox", "mail is left after %d requests", core.MaxDeleteRounds)
}

// makeRoom deletes as much of the inbox as its fill level requires, and returns the mailbox's info, which may be nil.
func (c *Manager) makeRoom(ctx context.Context) (*envelope.MailboxInfo, error) {
	info, err := c.emptyInbox(ctx, c.erasableBefore())
	if err != nil || info == nil || info.Filled < crowded {
		return info, err
	}
	mayRefuse := info.Filled >= core.NearlyFull
	info, err = c.emptyCrowdedInbox(ctx)
	if mayRefuse { // afterwards, so that no contest is refused between the look and the deletion
		err = errors.Join(err, c.core.Update(c.people.SuspectContests))
	}
	return info, err
}

// emptyCrowdedInbox fetches the mail and deletes it early. It returns the mailbox's info, which may be nil.
func (c *Manager) emptyCrowdedInbox(ctx context.Context) (*envelope.MailboxInfo, error) {
	own, all, err := c.fetchMail(ctx)
	if err != nil {
		return nil, err
	}
	if info, err := c.emptyInbox(ctx, all); err != nil || info == nil || info.Filled < overcrowded || own == all {
		return info, err
	}
	// The other devices are provided for first, so that a crash cannot lose that step.
	if err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		c.core.NoteDropped(tx, fx)
		c.core.Doubt(tx, fx)
		fx.Kick(c.core.Me)
		return c.groups.ShareRecords(tx)
	}); err != nil {
		return nil, err
	}
	return c.emptyInbox(ctx, own)
}

// QuotaDue reports whether CheckQuota has work.
func (c *Manager) QuotaDue(tx *store.Tx) bool {
	return c.core.NowMS().Sub(metaRoomAt.Get(tx)) >= quotaCheckEvery || c.in.Filling(tx)
}

// CheckQuota deletes mail from a mailbox that fills up, and warns the user if that does not help. Otherwise
// only senders would notice a full mailbox.
func (c *Manager) CheckQuota(ctx context.Context) error {
	now, fetched := c.core.NowMS(), core.Load(c.core, inbox.MetaRoomBytes.Get)
	info, err := c.makeRoom(ctx)
	if err != nil {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		metaRoomAt.Set(tx, now)
		counted := inbox.MetaRoomBytes.Get(tx)
		inbox.MetaRoomBytes.Set(tx, counted-min(fetched, counted))
		if info == nil {
			return tx.Err() // the node gave no info; another may next time
		}
		switch told := metaRoomTold.Get(tx); {
		case told && info.Filled < core.RoomAgain:
			metaRoomTold.Set(tx, false)
		case !told && info.Filled >= core.NearlyFull:
			metaRoomTold.Set(tx, true)
			fx.Emit(core.Event{Kind: core.EventNotice,
				Text: fmt.Sprintf("this account's mailbox is %d %% full. When it is full, messages to you "+
					"stay queued with their senders. The cluster's operator can raise the quota",
					info.Filled),
				Reason: reason.Of(reason.MailboxFilling, "percent", info.Filled)})
		}
		return tx.Err()
	})
}

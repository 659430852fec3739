package client

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/devices"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync/history"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

const upkeepEvery = time.Hour

// upkeep is the device's periodic maintenance: it publishes day records, advances and erases day keys, starts
// the weekly generation, and writes snapshots.
type upkeep struct {
	round   chan struct{} // held during a round; not a mutex, because a round waits for the network
	restore chan struct{} // held by storeLostData
	woken   chan struct{}
}

func (u *upkeep) init() {
	u.round, u.restore, u.woken = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
}

// wake makes the next round start now.
func (u *upkeep) wake() {
	notify.Wake(u.woken)
}

func (c *Client) upkeepLoop(ctx context.Context) error {
	defer func() { _ = c.core.SaveLastTime() }() // without it, the next start has an earlier time
	delay := time.Duration(0)
	for {
		if err := c.core.WaitOnline(ctx); err != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if !c.awaitChange(ctx) {
				return ctx.Err()
			}
			continue
		}
		err := c.upkeepRound(ctx)
		if err != nil {
			c.core.Log.Debug("upkeep failed", "error", err)
			delay = retry.NextDelay(delay, err)
		} else {
			delay = c.out.UntilQueryDue(c.out.UntilPollDue(upkeepEvery))
		}
		retry.Wait(ctx, c.upkeep.woken, delay)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err == nil {
			delay = 0
		}
	}
}

// awaitChange waits until the client is online or the link state changes. It returns false if ctx ends.
func (c *Client) awaitChange(ctx context.Context) bool {
	changed := c.core.Link.Changed.Watch()
	if online, _ := c.core.Link.Get(); online {
		return true
	}
	select {
	case <-changed:
		return true
	case <-ctx.Done():
		return false
	}
}

func (c *Client) upkeepRound(ctx context.Context) error {
	select {
	case c.upkeep.round <- struct{}{}:
		defer func() { <-c.upkeep.round }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.core.Keys.CheckActive("") != nil {
		return nil
	}
	c.groups.WakeScheduler() // its timers may lag behind the wall clock
	// A failing task does not stop the others.
	var failed error
	for _, task := range []func(context.Context) error{
		c.docs.StateRelease, // first, because a command may end before the round does
		c.noteOnline, c.out.CorrectDates, c.joinInvitedGroups, c.storeLostData, c.CompleteRepair, c.devices.PublishDayKeys, c.people.RefreshCerts,
		c.settleGreetings, c.tellSteward, c.people.TellLagging,
		c.in.SendOwed, c.out.PollRecipients, c.devices.CheckOwnContest, c.devices.PublishDevices,
		c.docs.CatchUp, c.docs.RepeatRemovals, c.docs.PublishAccess, c.docs.SnapshotIfDue,
		c.docs.DropSpentKeys, c.tidyInvitations,
		c.devices.WarnOfSilence, c.devices.RotateIfDue, c.devices.EraseSeeds, c.devices.CollectTombstones, c.devices.CheckQuota,
		func(ctx context.Context) error { return c.out.FailExpired(ctx, c.in.Sync) },
	} {
		failed = errors.Join(failed, task(ctx))
		if ctx.Err() != nil {
			return failed
		}
	}
	backup, err := c.backups.Status()
	if err != nil {
		return errors.Join(failed, err)
	}
	return errors.Join(failed, c.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		c.core.NoteTime(tx, c.core.EstimatedTime())
		tx.ForgetSeen(unixms.Of(c.core.Net.Now().Add(-c.core.SeenFor())))
		// Deletions must outlast the window in which devices compare their records, and any absence.
		horizon := min(history.WindowStart(c.core.NowMS()).Add(-core.Day), c.core.NowMS().Add(-c.core.Memory()))
		tx.ForgetChanges(horizon, backup.On)
		tx.ForgetUnverified(unixms.Of(c.core.Net.Now().Add(-c.core.SeenFor())))
		c.core.PruneJournal(tx)
		c.tellOfEarlierMail(tx, fx)
		return c.convs.ForgetSharedDeletions(tx, fx, horizon)
	}))
}

// tellOfEarlierMail tells a new device's user once that there is mail which it cannot read, unless a history brings it.
func (c *Client) tellOfEarlierMail(tx *store.Tx, fx *core.Effects) {
	if devices.MetaUnreadable.Get(tx) == 0 {
		return
	}
	devices.MetaUnreadable.Set(tx, 0)
	if c.core.FloorLowered(tx) && !c.core.Keys.WasRecovered() {
		return
	}
	fx.Emit(core.Event{Kind: core.EventNotice,
		Text:   "messages from before this device was linked are available only if another device sends its history",
		Reason: reason.Of(reason.HistoryMissing)})
}

func (c *Client) noteOnline(context.Context) error {
	return c.in.NoteOnline(c.groups.AskForRecords)
}

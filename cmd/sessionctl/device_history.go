package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/sessionapi"
	"github.com/starling-swarm/starling/internal/stall"
)

const (
	// historyTimeout bounds how long a command waits for a history that does not advance. The next command
	// resumes it.
	historyTimeout = 30 * time.Minute
	// offerWithin is how soon the device that let this one in says that it hands its history over.
	offerWithin = 3 * time.Second
)

// handover is what of this device another one gets.
type handover struct {
	none, noFiles bool
	filesMB       int64
}

// filesFlags lets people say which files go along.
func (h *handover) filesFlags(c *cobra.Command) {
	c.Flags().BoolVar(&h.noFiles, "no-files", false, "hand over messages only")
	c.Flags().Int64Var(&h.filesMB, "files-limit", client.HistoryFiles/1e6,
		"most `MB` of files that go along, the smallest first")
}

func (h *handover) flags(c *cobra.Command) {
	c.Flags().BoolVar(&h.none, "no-history", false, "do not hand the messages of this device to the new one")
	h.filesFlags(c)
}

// apply has c do so from now on. Errors: Invalid.
func (h *handover) apply(c *client.Client) error {
	if h.filesMB < 0 || h.filesMB > 1e6 {
		return fault.New(fault.Invalid, "hand the history over", "--files-limit is %d MB, want 0 to 1000000",
			h.filesMB)
	}
	limit := h.filesMB * 1e6
	if h.noFiles {
		limit = 0
	}
	c.KeepHistory(h.none)
	c.LimitHistoryFiles(limit)
	return nil
}

func (a *app) historySendCommand() *cobra.Command {
	var what handover
	c := &cobra.Command{
		Use:   "history-send [DEVICE]",
		Short: "Hand the messages of this device to another one of the account",
		Long: `history-send gives another device all conversations that this one has: message text, states,
reactions, edits. What the other device has already stays. A device that joins gets this by itself from the
device that let it in; use the verb when that was declined, was interrupted for more than two weeks, or when
another device knows more.

Files that the nodes do not have any more, or drop within a week, go along if this device has them: the
smallest first, 200 MB in all unless --files-limit says otherwise.

DEVICE is an ID, the beginning of one, or a label; without it, the newest other device. The history travels
encrypted through the cluster, where it lies until the other device has it, two weeks at most. Ctrl-C is safe:
it goes on with the next command or the daemon.`,
		Example: `  sessionctl device history-send
  sessionctl device history-send "kitchen tablet" --files-limit 2000`,
		Args: between(0, "DEVICE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.OpenSynced(cmd.Context())
			if err != nil {
				return err
			}
			d, err := a.historyTarget(cmd.Context(), c, args)
			if err != nil {
				return err
			}
			if err := what.apply(c); err != nil {
				return err
			}
			if err := c.Device(d.ID).SendHistory(cmd.Context()); err != nil {
				return a.WrapError("device history-send", err)
			}
			t, err := a.seeHistoryOff(cmd, c, d.ID)
			if err != nil {
				return err
			}
			if !t.Done {
				done, total, unit := progressOf(t)
				return &cli.Error{What: fmt.Sprintf("device history-send: %d of %d %s are on their way to %s",
					done, total, unit, render.Printable(d.Label)),
					Cause: context.DeadlineExceeded,
					Try:   []string{a.Self() + " device history-send " + d.ID.String()[:8] + "   # goes on"}}
			}
			return a.Answer("history", sessionapi.HistoryOf(t), func(w io.Writer, st render.Style) {
				fmt.Fprintf(w, "%s %s are there for %s; it takes them in when it is online\n",
					st.Green("✓"), amountOf(t), render.Printable(d.Label))
				a.sayLeft(t)
			})
		},
	}
	what.filesFlags(c)
	return c
}

// amountOf says what a history has.
func amountOf(t client.HistoryTransfer) string {
	if t.FilesTotal == 0 {
		return fmt.Sprintf("%d messages", t.Total)
	}
	return fmt.Sprintf("%d messages and %s of files", t.Total, render.Size(t.FilesTotal))
}

// sayLeft says which files did not come along.
func (a *app) sayLeft(t client.HistoryTransfer) {
	if t.FilesLeft == 0 {
		return
	}
	where := a.Self()
	if !t.Outgoing {
		where = "on the device that has them: sessionctl"
	}
	a.Say("%d larger files that the nodes may not have any more did not come along. To get them, type "+
		"%s device history-send --files-limit MB", t.FilesLeft, where)
}

// progressOf counts what of a history has come: its messages, then its files.
func progressOf(t client.HistoryTransfer) (done, total int, unit string) {
	if t.Messages < t.Total || t.FilesTotal == 0 {
		return t.Messages, t.Total, "messages"
	}
	return int(t.Files / 1e6), int(t.FilesTotal / 1e6), "MB of files"
}

// historyTarget is the device that was named, or the newest other one.
func (a *app) historyTarget(ctx context.Context, c *client.Client, args []string) (client.Device, error) {
	if len(args) > 0 {
		return a.find(c).Device(ctx, args[0])
	}
	ds, err := c.Devices(ctx)
	if err != nil {
		return client.Device{}, err
	}
	var newest client.Device
	for _, d := range ds.Devices {
		if !d.This && d.Status == "active" && !d.AddedAt.Before(newest.AddedAt) {
			newest = d
		}
	}
	if newest.ID == (ident.DeviceID{}) {
		return newest, cli.Fail("device history-send",
			fault.New(fault.NotFound, "find device", "this account has no other device"),
			a.Other()+" device link   # on the new device")
	}
	return newest, nil
}

// seeHistoryOff stays until what this device hands to another one is stored, with progress, and returns how
// far it came. A second Ctrl-C is not needed: what is left goes on with the next command.
func (a *app) seeHistoryOff(cmd *cobra.Command, c *client.Client,
	to ident.DeviceID) (client.HistoryTransfer, error) {
	ctx, cancel := a.historyDeadline(cmd.Context(), c)
	defer cancel()
	find := func() (t client.HistoryTransfer) {
		all, _ := c.Histories(context.WithoutCancel(ctx))
		for _, h := range all {
			if h.Outgoing && h.Device == to {
				t = h
			}
		}
		return t
	}
	stop := a.Progress("handing the history over", func() (int, int, string) { return progressOf(find()) })
	err := c.WaitHistoriesSent(ctx)
	stop()
	if errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	return find(), err
}

// handHistory stays for the history that a device gets which was just let in; none of it is part of the
// answer.
func (a *app) handHistory(cmd *cobra.Command, c *client.Client, d client.Device) {
	t, err := a.seeHistoryOff(cmd, c, d.ID)
	switch {
	case t.Total == 0:
	case t.Done:
		a.Say("%s are on their way to %s", amountOf(t), render.Printable(d.Label))
		a.sayLeft(t)
	case err == nil || errors.Is(err, context.Canceled):
		done, total, unit := progressOf(t)
		a.Warn("%d of %d %s are on their way to %s; the rest goes with the next command", done, total, unit,
			render.Printable(d.Label))
	default:
		a.Warn("the history was not handed over: %v", err)
	}
}

// awaitHistory stays until a device that has just joined has the history that it is handed. Whoever is
// impatient presses Ctrl-C: contacts and conversations are there first, and the rest comes with the next
// command.
func (a *app) awaitHistory(cmd *cobra.Command, c *client.Client) {
	ctx, cancel := a.historyDeadline(cmd.Context(), c)
	defer cancel()
	events := c.Events()
	defer events.Close()
	a.Start(ctx, c)
	stop := a.Waiting("looking for the history")
	offered := a.offeredHistory(ctx, c, events)
	stop()
	if !offered {
		a.Say("No history came along. On the device that let this one in: sessionctl device history-send")
		return
	}
	find := func() (t client.HistoryTransfer) {
		all, _ := c.Histories(context.WithoutCancel(ctx))
		for _, h := range all {
			if !h.Outgoing {
				t = h
			}
		}
		return t
	}
	stop = a.Progress("fetching the history", func() (int, int, string) { return progressOf(find()) })
	err := c.WaitHistories(ctx)
	stop()
	if t := find(); err == nil {
		a.Say("%s of before are here", amountOf(t))
		a.sayLeft(t)
	} else {
		done, total, unit := progressOf(t)
		a.Warn("%d of %d %s of before are here; the rest comes with the next command", done, total, unit)
	}
}

// offeredHistory waits a little for the word that a history comes.
func (a *app) offeredHistory(ctx context.Context, c *client.Client, events *client.Subscription) bool {
	if err := c.WaitOnline(ctx); err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, offerWithin)
	defer cancel()
	for {
		if all, err := c.Histories(context.WithoutCancel(ctx)); err == nil && len(all) > 0 {
			return true
		}
		if _, err := events.Next(ctx); err != nil {
			return false
		}
	}
}

// historyDeadline ends ctx after --timeout, or by default once no history has advanced for historyTimeout.
func (a *app) historyDeadline(ctx context.Context, c *client.Client) (context.Context, context.CancelFunc) {
	if a.Timeout > 0 {
		return a.Deadline(ctx, historyTimeout)
	}
	ctx, cancel := stall.WithTimeout(ctx, historyTimeout)
	events := c.Events()
	go func() {
		defer events.Close()
		for last := time.Now(); ; {
			e, err := events.Next(ctx)
			if err != nil {
				return
			}
			if e.Kind == client.EventHistory {
				stall.Extend(ctx, time.Since(last))
				last = time.Now()
			}
		}
	}()
	return ctx, cancel
}

package service

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

const (
	// historyTimeout is how long a command waits for a history transfer that makes no progress. The next
	// command resumes the transfer.
	historyTimeout = 30 * time.Minute
	// offerTimeout is how long a new device waits for the offer of a history.
	offerTimeout = 3 * time.Second
)

// configureHistory sets what c transfers to other devices from now on. Errors: Invalid.
func (s *Service) configureHistory(c *client.Client, noHistory bool, files sessionapi.HistoryFiles) error {
	limit := client.AllHistoryFiles
	if mb := files.FilesLimit; mb != nil {
		if *mb < 0 || *mb > 1e6 {
			return fault.New(fault.Invalid, "transfer history", "%s is %d MB, want 0 to 1000000",
				s.param("files_limit"), *mb)
		}
		limit = *mb * 1e6
	}
	if files.NoFiles {
		limit = 0
	}
	c.KeepHistory(noHistory)
	c.LimitHistoryFiles(limit)
	return nil
}

// SendHistory uploads this device's messages for another device of the account.
func (s *Service) SendHistory(ctx context.Context,
	r sessionapi.HistorySendRequest) (out Change[client.HistoryTransfer], err error) {
	c, err := s.sess.OpenSynced(ctx)
	if err != nil {
		return out, err
	}
	d, err := s.historyTarget(ctx, c, r.Device)
	if err != nil {
		return out, err
	}
	if err := s.configureHistory(c, false, r.HistoryFiles); err != nil {
		return out, err
	}
	if err := c.Device(d.ID).SendHistory(ctx); err != nil {
		return out, s.sess.WrapError("device history-send", err)
	}
	if s.interactive { // the client keeps running, and years of files can take hours
		return changed(client.HistoryTransfer{Device: d.ID, Outgoing: true}, "sending the history to %s", d.Label)
	}
	t, err := s.awaitHistoryUpload(ctx, c, d.ID)
	if err != nil {
		return out, err
	}
	if !t.Done {
		return out, cli.Fail("device history-send: uploaded "+historyProgressText(t), context.DeadlineExceeded,
			s.hint("device history-send "+d.ID.String()[:8]+"   # resumes the transfer"))
	}
	s.warnOfSkippedFiles(t)
	return changed(t, "uploaded %s for %s; it imports them when it is online", historySize(t), d.Label)
}

// historyTarget returns the named device, or the newest other active one.
func (s *Service) historyTarget(ctx context.Context, c *client.Client,
	name string) (d client.Device, err error) {
	if name != "" {
		return s.find(c).Device(ctx, name)
	}
	all, err := c.Devices(ctx)
	if err != nil {
		return d, err
	}
	for _, other := range all.Devices {
		if !other.This && other.Status == "active" && !other.AddedAt.Before(d.AddedAt) {
			d = other
		}
	}
	if d.ID == (ident.DeviceID{}) {
		return d, cli.Fail("device history-send", fault.New(fault.NotFound, "", "this account has no other device"),
			s.sess.Other()+" device link   # on the new device")
	}
	return d, nil
}

func historySize(t client.HistoryTransfer) string {
	if t.FilesTotal == 0 {
		return render.Count(t.Total, "message")
	}
	return render.Count(t.Total, "message") + " and " + render.Size(t.FilesTotal) + " of files"
}

// historyProgress counts a transfer's messages and, once those are complete, its files.
func historyProgress(t client.HistoryTransfer) (done, total int, unit string) {
	if t.Messages < t.Total || t.FilesTotal == 0 {
		return t.Messages, t.Total, "messages"
	}
	return int(t.Files / 1e6), int(t.FilesTotal / 1e6), "MB of files"
}

func historyProgressText(t client.HistoryTransfer) string {
	done, total, unit := historyProgress(t)
	return fmt.Sprintf("%d of %d %s", done, total, unit)
}

func (s *Service) warnOfSkippedFiles(t client.HistoryTransfer) {
	if t.FilesLeft == 0 {
		return
	}
	s.ui.Say("%s over the size limit were skipped, and the nodes may no longer have them. To transfer them, "+
		"run this on the device that has them: sessionctl device history-send --files-limit MB",
		render.Count(t.FilesLeft, "file"))
}

// watchHistory shows the progress of the last transfer that match selects, until wait returns.
func (s *Service) watchHistory(ctx context.Context, c *client.Client, what string,
	match func(client.HistoryTransfer) bool, wait func(context.Context) error) (client.HistoryTransfer, error) {
	current := func() (t client.HistoryTransfer) {
		all, _ := c.Histories(context.WithoutCancel(ctx))
		for _, h := range all {
			if match(h) {
				t = h
			}
		}
		return t
	}
	defer s.ui.Progress(what, func() (int, int, string) { return historyProgress(current()) })()
	err := wait(ctx)
	return current(), err
}

// awaitHistoryUpload waits until the history for a device is stored. A timeout is not an error.
func (s *Service) awaitHistoryUpload(ctx context.Context, c *client.Client,
	to ident.DeviceID) (client.HistoryTransfer, error) {
	ctx, cancel := s.historyDeadline(ctx, c)
	defer cancel()
	t, err := s.watchHistory(ctx, c, "uploading the history",
		func(h client.HistoryTransfer) bool { return h.Outgoing && h.Device == to }, c.WaitHistoriesSent)
	if errors.Is(err, context.DeadlineExceeded) {
		err = nil
	}
	return t, err
}

// reportHistoryUpload waits for the history of a newly linked device and reports the outcome to the UI.
func (s *Service) reportHistoryUpload(ctx context.Context, c *client.Client, d client.Device) {
	t, err := s.awaitHistoryUpload(ctx, c, d.ID)
	switch label := render.Printable(d.Label); {
	case t.Total == 0:
	case t.Done:
		s.ui.Say("uploaded %s for %s", historySize(t), label)
		s.warnOfSkippedFiles(t)
	case err == nil || errors.Is(err, context.Canceled):
		s.warn(reason.Of(reason.HistoryContinues),
			"uploaded %s for %s; the next command sends the rest", historyProgressText(t), label)
	default:
		s.warn(reason.Of(reason.HistoryFailed, "cause", err),
			"the history was not transferred: %v", err)
	}
}

// AwaitHistory connects a newly linked device, waits for its history and reports the outcome to the UI. It
// can be cancelled safely: the next command resumes the transfer.
func (s *Service) AwaitHistory(ctx context.Context) {
	c := s.sess.Client
	ctx, cancel := s.historyDeadline(ctx, c)
	defer cancel()
	events := c.Events()
	defer events.Close()
	s.sess.Start(ctx, c)
	stop := s.ui.Waiting("looking for the history")
	offered := historyOffered(ctx, c, events)
	stop()
	if !offered {
		s.ui.Say("No history was offered. To get it, run this on the other device: sessionctl device history-send")
		return
	}
	t, err := s.watchHistory(ctx, c, "downloading the history",
		func(h client.HistoryTransfer) bool { return !h.Outgoing }, c.WaitHistories)
	if err != nil {
		s.ui.Warn("imported %s; the next command fetches the rest", historyProgressText(t))
		return
	}
	s.ui.Say("imported %s", historySize(t))
	s.warnOfSkippedFiles(t)
}

func historyOffered(ctx context.Context, c *client.Client, events *client.Subscription) bool {
	offered := func() bool {
		all, err := c.Histories(context.WithoutCancel(ctx))
		return err == nil && len(all) > 0
	}
	if offered() {
		return true
	}
	if err := c.WaitOnline(ctx); err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	for !offered() {
		if _, err := events.Next(ctx); err != nil {
			return false
		}
	}
	return true
}

// historyDeadline ends ctx after the caller's timeout, or by default after historyTimeout without progress.
func (s *Service) historyDeadline(ctx context.Context,
	c *client.Client) (context.Context, context.CancelFunc) {
	if s.sess.Timeout > 0 {
		return s.sess.Deadline(ctx, historyTimeout)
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
			if e.Kind == client.EventHistory || e.Kind == client.EventAccount && e.Text == "backup" {
				stall.Extend(ctx, time.Since(last))
				last = time.Now()
			}
		}
	}()
	return ctx, cancel
}

package session

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// maxLinger limits how long a command stays after its result to send copies and receipts.
const maxLinger = 6 * time.Second

// maxUpkeep limits how long it stays for other work that is making progress, if the user has set no timeout.
const maxUpkeep = time.Minute

// Start connects the open client to its cluster in the background and passes its events to OnEvent. It does
// nothing if the client already runs.
func (s *Session) Start(ctx context.Context, c *client.Client) {
	if s.Forwarded || s.stopRun != nil {
		return
	}
	s.applyFocus(ctx, c)
	s.Client, s.caughtUp = c, new(atomic.Bool)
	ctx, s.stopRun = context.WithCancel(context.WithoutCancel(ctx))
	s.ran = make(chan error, 1)
	diskFull, noteFullDisk := context.WithCancelCause(context.Background())
	s.diskFull = diskFull
	isFull := new(atomic.Bool)
	s.isFull = isFull
	fail := func(err error) {
		if client.IsDiskFull(err) {
			noteFullDisk(err)
			if s.survivesFullDisk.Load() {
				return
			}
		}
		s.fail(err)
	}
	events := c.Events()
	go func() {
		defer events.Close()
		for {
			e, err := events.Next(ctx)
			if err == nil && e.Kind == client.EventDisk {
				isFull.Store(e.Cause != nil)
			}
			switch {
			case errors.Is(err, fault.Limited): // a burst overflowed the subscription
			case err != nil:
				return
			case e.Kind == client.EventDisk && !s.LongRunning:
				fail(e.Cause)
			case s.OnEvent != nil:
				s.Failures().Try("announce an event", func() { s.OnEvent(ctx, c, e) })
			}
		}
	}()
	go func() {
		if s.BeforeRun != nil {
			s.BeforeRun(ctx)
		}
		err := c.Run(ctx)
		fail(err)
		s.ran <- err
	}()
}

// fail cancels the command with err, unless err is nil.
func (s *Session) fail(err error) {
	if err != nil && s.Fail != nil {
		s.Fail(err)
	}
}

// SurviveFullDisk keeps a full disk from cancelling the command, which reads or frees space. Its waits for the cluster still end.
func (s *Session) SurviveFullDisk() { s.survivesFullDisk.Store(true) }

// whileDiskHasRoom returns a context that also ends when the disk is found full.
func (s *Session) whileDiskHasRoom(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if s.diskFull == nil {
		return ctx, cancel
	}
	stop := context.AfterFunc(s.diskFull, func() { cancel(context.Cause(s.diskFull)) })
	return ctx, func(cause error) {
		stop()
		cancel(cause)
	}
}

// Online opens the profile and starts connecting, without waiting for the connection. Errors: those of Open.
func (s *Session) Online(ctx context.Context) (*client.Client, error) {
	c, err := s.Open(ctx)
	if err != nil {
		return nil, err
	}
	s.Start(ctx, c)
	return c, nil
}

// OnlineToSend is Online for a command that shows nothing new. If it starts the client, that follows no group without
// need.
func (s *Session) OnlineToSend(ctx context.Context) (*client.Client, error) {
	c, err := s.Open(ctx)
	if err != nil {
		return nil, err
	}
	if s.startsBriefRun() {
		c.DeferGroups()
	}
	s.Start(ctx, c)
	return c, nil
}

// Linger waits briefly until receipts and copies for the account's other devices have been sent. The next command does the
// rest. A forwarded command does not wait, because its client keeps running.
func (s *Session) Linger(ctx context.Context, c *client.Client) {
	if s.Forwarded {
		return
	}
	ctx, cancel := s.Within(ctx, maxLinger)
	defer cancel()
	_ = c.Idle(ctx)
}

// Maintain ends a command that has connected: it waits for the client's due work, such as erasing keys. A device that only
// runs commands has no other time for it.
func (s *Session) Maintain(ctx context.Context) {
	if s.Forwarded || s.stopRun == nil || !isOnline(s.Client) || s.foundOutage.Load() {
		return
	}
	withRoom, end := s.whileDiskHasRoom(ctx)
	defer end(nil)
	limited, cancel := s.Deadline(withRoom, maxUpkeep)
	defer cancel()
	defer s.Report.Waiting("syncing")()
	s.Client.Maintain(limited)
}

// Now returns the cluster's time as far as it is known, which is this machine's until the profile is open.
func (s *Session) Now() time.Time {
	if s == nil || s.Client == nil {
		return time.Now()
	}
	return s.Client.Now()
}

// WaitOnline returns once the inbox subscription is live. Errors: the client's, with hints.
func (s *Session) WaitOnline(ctx context.Context, c *client.Client) error {
	defer s.Report.Waiting("connecting")()
	return s.WrapError("connect", c.WaitOnline(ctx))
}

// Flush waits until the cluster has stored the command's changes. Without a connection they stay in the
// profile and are sent by the next command.
func (s *Session) Flush(ctx context.Context, c *client.Client, what string) error {
	withRoom, end := s.whileDiskHasRoom(ctx)
	defer end(nil)
	limited, cancel := s.Deadline(withRoom, DefaultTimeout)
	defer cancel()
	stop := s.Report.Waiting("syncing")
	err := c.FlushChanges(limited)
	stop()
	switch {
	case err == nil:
		s.Linger(ctx, c)
		return nil
	case s.survivesFullDisk.Load() && (client.IsDiskFull(err) || client.IsDiskFull(context.Cause(withRoom))):
		s.Report.Warn("%s: the disk was full, so the next command that connects tells your other devices", what)
		return nil
	case errors.Is(err, fault.Unavailable), errors.Is(err, context.DeadlineExceeded):
		return NetworkError(what+": saved on this device, but not synced yet", err,
			s.Self()+" sync push   # the next command that connects also sends it")
	}
	return cli.Fail(what, err)
}

// NoteOffline warns once if the cluster is unreachable. The client keeps trying.
func (s *Session) NoteOffline(ctx context.Context, c *client.Client) {
	go func() {
		if err := c.WaitOnline(ctx); errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
			s.warnOffline(c, "retrying", err)
		}
	}()
}

// Outage returns the word for the state of a client that cannot receive because of err.
func Outage(err error) string {
	if errors.Is(err, client.ErrOverloaded) {
		return "busy"
	}
	return "offline"
}

// isOnline reports whether the inbox subscription is live, without waiting.
func isOnline(c *client.Client) bool {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	return c.WaitOnline(now) == nil
}

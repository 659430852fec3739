package session

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// maxLinger bounds how long a command stays after its answer so that copies and receipts still leave.
const maxLinger = 6 * time.Second

// Start connects the open client to its cluster, in the background, and hands its events to OnEvent.
func (s *Session) Start(ctx context.Context, c *client.Client) {
	if s.Forwarded {
		return
	}
	s.Client = c
	ctx, s.stopRun = context.WithCancel(context.WithoutCancel(ctx))
	s.ran = make(chan error, 1)
	events := c.Events()
	go func() {
		defer events.Close()
		for {
			e, err := events.Next(ctx)
			if err != nil {
				return
			}
			if e.Kind == client.EventDisk && !s.LongRunning {
				s.fail(e.Cause)
				continue
			}
			if s.OnEvent != nil {
				s.OnEvent(ctx, c, e)
			}
		}
	}()
	go func() {
		err := c.Run(ctx)
		s.fail(err)
		s.ran <- err
	}()
}

// fail ends the command; what it waits for cannot come any more.
func (s *Session) fail(err error) {
	if err != nil && s.Fail != nil {
		s.Fail(err)
	}
}

// Online opens the profile and connects it. It does not wait for the connection. Errors: those of Open.
func (s *Session) Online(ctx context.Context) (*client.Client, error) {
	c, err := s.Open(ctx)
	if err != nil {
		return nil, err
	}
	s.Start(ctx, c)
	return c, nil
}

// Linger stays until what is due has left: copies for the account's other devices, receipts. The answer is
// printed by then, so Ctrl-C or the bound simply leave the rest in the outbox. The client of a guest stays
// anyway.
func (s *Session) Linger(ctx context.Context, c *client.Client) {
	if s.Forwarded {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxLinger)
	defer cancel()
	_ = c.Idle(ctx)
}

// OpenSynced opens the profile and brings it up to what the cluster holds now. Errors: those of Open; Unavailable
// and DeadlineExceeded if the cluster cannot be reached, Denied on a device that was removed, with what to
// type.
func (s *Session) OpenSynced(ctx context.Context) (*client.Client, error) {
	c, err := s.Online(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.fetch(ctx, c); err != nil {
		return nil, s.fetchError(ctx, err)
	}
	s.processGroups(ctx, c)
	return c, nil
}

// OpenCached is OpenSynced for what the profile can answer alone: where no node answers it serves at once what
// the profile knew last. That is reported when the profile is closed, after the answer.
func (s *Session) OpenCached(ctx context.Context) (*client.Client, error) {
	c, err := s.Online(ctx)
	if err != nil {
		return nil, err
	}
	return c, s.SyncWithGroups(ctx, c)
}

// SyncWithGroups is Sync that also sees to groups, as whoever was invited to one since is in at once. Errors:
// those of Sync.
func (s *Session) SyncWithGroups(ctx context.Context, c *client.Client) error {
	err := s.Sync(ctx, c)
	if err == nil && s.stale == nil {
		s.processGroups(ctx, c)
	}
	return err
}

// atOnce is how long a command that can do without the cluster waits before it asks whether any node answers.
const atOnce = 300 * time.Millisecond

// answerSoon is how long any node then has to answer.
const answerSoon = 2 * time.Second

// ifReachable is ctx until it is clear that no node of the cluster answers; that is its cause then. Who
// says how long to wait is waited for.
func (s *Session) ifReachable(ctx context.Context, c *client.Client) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if s.Timeout == 0 {
		go func() {
			first, stop := context.WithTimeout(ctx, atOnce)
			defer stop()
			if c.WaitOnline(first) == nil || ctx.Err() != nil {
				return
			}
			soon, stopAsking := context.WithTimeout(ctx, answerSoon)
			defer stopAsking()
			if err := c.AnyNode(soon); errors.Is(err, fault.Unavailable) ||
				errors.Is(err, context.DeadlineExceeded) {
				cancel(err)
			}
		}()
	}
	return ctx, func() { cancel(nil) }
}

// fetch takes in what the cluster holds.
func (s *Session) fetch(ctx context.Context, c *client.Client) error {
	limited, cancel := s.Deadline(ctx, DefaultTimeout)
	defer cancel()
	defer s.Report.Waiting("fetching")()
	return c.SyncToHeads(limited)
}

// fetchError is the error of a fetch that ctx did not let go on, or that failed.
func (s *Session) fetchError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.WrapError("fetch", err)
}

// WaitOnline returns once the inbox subscription is live. Errors: those of the client, with what to type.
func (s *Session) WaitOnline(ctx context.Context, c *client.Client) error {
	stop := s.Report.Waiting("connecting")
	defer stop()
	return s.WrapError("connect", c.WaitOnline(ctx))
}

// Flush waits until what a command changed has left for the other devices, and for others where it concerns
// them. Without a connection the change stays in the profile and leaves with the next command.
func (s *Session) Flush(ctx context.Context, c *client.Client, what string) error {
	limited, cancel := s.Deadline(ctx, DefaultTimeout)
	defer cancel()
	stop := s.Report.Waiting("sharing")
	err := c.Flush(limited)
	stop()
	switch {
	case err == nil:
		s.Linger(ctx, c)
		return nil
	case errors.Is(err, fault.Unavailable), errors.Is(err, context.DeadlineExceeded):
		return NetworkError(what+": done here, but not shared yet", err,
			s.Self()+" sync push   # it also leaves with the next command that gets through")
	}
	return cli.Fail(what, err)
}

// Sync brings a profile that is open up to what the cluster holds; offline, or if another copy of the
// profile is in use, what it knew last serves: see OpenCached. Errors: ctx's; Denied on a device that was
// removed.
func (s *Session) Sync(ctx context.Context, c *client.Client) error {
	reachable, cancel := s.ifReachable(ctx, c)
	defer cancel()
	err := s.fetch(reachable, c)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if reachable.Err() != nil {
		err = context.Cause(reachable)
	}
	if errors.Is(err, fault.Unavailable) || errors.Is(err, context.DeadlineExceeded) || c.Account().Copied {
		s.stale = explainTimeout(err)
		return nil
	}
	return s.fetchError(ctx, err)
}

// WarnIfStale reports once that what was answered is what the profile knew last.
func (s *Session) WarnIfStale() {
	if s.stale == nil {
		return
	}
	if try := s.RemovedHints(); try != nil {
		s.Report.Warn("this is what the profile knew last: %v\n%s", s.stale, strings.Join(try, "\n"))
	} else {
		s.Report.Warn("offline, this is what the profile knew last: %v", s.stale)
	}
	s.stale = nil
}

// processGroups stays until this device has done what others wait for, as far as that is quick: an admin's lets
// people in, and who accepts an invitation by itself asks to be let in.
func (s *Session) processGroups(ctx context.Context, c *client.Client) {
	all, err := c.Groups(ctx)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxLinger)
	defer cancel()
	stop := s.Report.Waiting("seeing to groups")
	defer stop()
	for _, g := range all {
		if g.Status == client.GroupWaiting {
			_ = c.Flush(ctx) // the request to join leaves
		}
		if !groupIdle(g) {
			_, _ = c.Group(g.ID).Wait(ctx, groupIdle)
		}
	}
}

// groupIdle reports whether nothing of a group waits for this device: no join of its own, nobody who may come
// in, nobody who has left.
func groupIdle(g client.Group) bool {
	joining := func(p client.GroupPending) bool { return p.Kind == "join" && !p.Held }
	if slices.ContainsFunc(g.Pending, joining) {
		return false
	}
	leaving := func(m client.GroupMember) bool { return m.Status == "removing" }
	if g.Role == client.RoleAdmin && slices.ContainsFunc(g.Members, leaving) {
		return false
	}
	return !slices.ContainsFunc(g.Pending,
		func(p client.GroupPending) bool { return sessionapi.WaitsFor(p) == sessionapi.WaitsForDevice })
}

// NoteOffline reports once if the cluster cannot be reached; the client keeps trying.
func (s *Session) NoteOffline(ctx context.Context, c *client.Client) {
	go func() {
		if err := c.WaitOnline(ctx); errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
			s.Report.Warn("offline, trying again: %v", err)
		}
	}()
}

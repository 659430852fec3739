package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/stall"
)

// SyncMode says whether an operation first fetches what the cluster holds.
type SyncMode int

// The sync modes.
const (
	SyncAuto   SyncMode = iota // reads fetch first, unless a long-running client is connected and caught up
	SyncNever                  // no operation fetches first
	SyncAlways                 // reads always fetch first
)

// OpenSynced opens the profile and fetches everything that the cluster holds for it, for operations that must
// not act on old state. Errors, with hints: those of Open; Unavailable or DeadlineExceeded if the cluster is
// unreachable; Denied if the device was revoked.
func (s *Session) OpenSynced(ctx context.Context) (*client.Client, error) {
	c, err := s.Online(ctx)
	if err != nil || s.SyncMode == SyncNever {
		return c, err
	}
	if err := s.fetch(ctx, c); err != nil {
		return nil, s.fetchError(ctx, err)
	}
	s.processGroups(ctx, c)
	return c, nil
}

// OpenCached opens the profile for a read. It fetches first unless IsCurrent, and falls back to local state
// if no node responds or the disk is full; WarnIfStale then reports that. Errors: those of Open and Sync.
func (s *Session) OpenCached(ctx context.Context) (*client.Client, error) {
	s.SurviveFullDisk()
	c, err := s.Online(ctx)
	if err != nil || s.IsCurrent() {
		return c, err
	}
	return c, s.SyncWithGroups(ctx, c)
}

// IsCurrent reports whether a read can skip fetching.
func (s *Session) IsCurrent() bool {
	if s.SyncMode == SyncNever || s.synced || s.stale != nil {
		return true
	}
	return s.SyncMode == SyncAuto && s.caughtUp != nil && s.caughtUp.Load() && isOnline(s.Client) &&
		s.Client.CheckActive() == nil
}

// Fetched reports whether this session has fetched from the cluster.
func (s *Session) Fetched() bool { return s.synced }

// KeepCurrent catches up each time the running client connects, until stop is called. From then on the
// cluster pushes every change, so reads in forks of the session are local.
func (s *Session) KeepCurrent() (stop func()) {
	if s.Forwarded {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	c, caughtUp, events := s.Client, s.caughtUp, s.Client.Events()
	var done sync.WaitGroup
	done.Go(func() {
		defer events.Close()
		defer caughtUp.Store(false)
		for {
			wait := time.Hour
			if !caughtUp.Load() && isOnline(c) {
				attempt, cancel := stall.WithTimeout(ctx, time.Minute)
				caughtUp.Store(c.SyncToHeads(attempt) == nil)
				cancel()
			}
			if !caughtUp.Load() {
				wait = DefaultTimeout
			}
			if !awaitLinkChange(ctx, events, wait, caughtUp) {
				return
			}
		}
	})
	return func() {
		cancel()
		done.Wait()
	}
}

// awaitLinkChange waits until the connection changes or wait has passed, and clears caughtUp if the
// connection may have been lost. It returns false once there can be no more events.
func awaitLinkChange(ctx context.Context, events *client.Subscription, wait time.Duration,
	caughtUp *atomic.Bool) bool {
	limited, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		switch e, err := events.Next(limited); {
		case e.Kind == client.EventOffline, errors.Is(err, fault.Limited):
			caughtUp.Store(false)
			return true
		case err != nil:
			return ctx.Err() == nil && limited.Err() != nil
		case e.Kind == client.EventOnline:
			return true
		}
	}
}

// SyncWithGroups is Sync followed by pending group work, such as joining a group that invited this account.
func (s *Session) SyncWithGroups(ctx context.Context, c *client.Client) error {
	err := s.Sync(ctx, c)
	if err == nil && s.synced {
		s.processGroups(ctx, c)
	}
	return err
}

// Sync fetches what the cluster holds, unless the mode is SyncNever. If the cluster is unreachable or another
// copy of the profile is active, it leaves a warning for WarnIfStale and succeeds. Errors: ctx's; Denied if
// the device was revoked.
func (s *Session) Sync(ctx context.Context, c *client.Client) error {
	if s.SyncMode == SyncNever {
		return nil
	}
	if s.survivesFullDisk.Load() && s.isFull != nil && s.isFull.Load() {
		s.stale = syscall.ENOSPC
		return nil
	}
	reachable, cancel := s.ifReachable(ctx, c)
	defer cancel()
	err := s.fetch(reachable, c)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if reachable.Err() != nil {
		err = context.Cause(reachable)
	}
	if client.IsDiskFull(err) && s.survivesFullDisk.Load() {
		s.stale = err
		return nil
	}
	if errors.Is(err, fault.Unavailable) || errors.Is(err, context.DeadlineExceeded) || c.Account().Copied {
		s.stale = cmp.Or(s.outageBehind(err), explainTimeout(err))
		return nil
	}
	return s.fetchError(ctx, err)
}

const (
	probeAfter   = 300 * time.Millisecond // without a connection, before nodes are probed
	probeTimeout = 2 * time.Second
)

// ifReachable returns a context that is cancelled as soon as the disk is full or no node responds to a probe. There
// is no probe if the user has set a timeout.
func (s *Session) ifReachable(ctx context.Context, c *client.Client) (context.Context, context.CancelFunc) {
	ctx, cancel := s.whileDiskHasRoom(ctx)
	if s.Timeout == 0 {
		go func() {
			first, stop := context.WithTimeout(ctx, probeAfter)
			defer stop()
			if c.WaitOnline(first) == nil || ctx.Err() != nil {
				return
			}
			probe, stopProbe := context.WithTimeout(ctx, probeTimeout)
			defer stopProbe()
			if err := c.ProbeNodes(probe); errors.Is(err, fault.Unavailable) ||
				errors.Is(err, context.DeadlineExceeded) {
				cancel(err)
			}
		}()
	}
	return ctx, func() { cancel(nil) }
}

func (s *Session) fetch(ctx context.Context, c *client.Client) error {
	limited, cancel := s.UntilStalled(ctx, DefaultTimeout)
	defer cancel()
	defer s.Report.Waiting("fetching")()
	err := s.SyncToHeads(limited, c)
	s.synced = err == nil
	return err
}

func (s *Session) fetchError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.WrapError("fetch", err)
}

// WarnIfStale warns once if a result came from local state because fetching failed.
func (s *Session) WarnIfStale() {
	if s.stale == nil {
		return
	}
	if client.IsDiskFull(s.stale) {
		s.Report.Warn("the disk is full, showing local data; to free space, see \"%s storage show\"", s.Self())
	} else if try := s.RemovedHints(); try != nil {
		s.Report.Warn("showing local data, which may be out of date: %v\n%s", s.stale, strings.Join(try, "\n"))
	} else {
		s.warnOffline(s.Client, "showing local data", s.stale)
	}
	s.stale = nil
}

// processGroups waits briefly for group work that depends on this device: an admin's device admits people,
// and an invited account sends its join request.
func (s *Session) processGroups(ctx context.Context, c *client.Client) {
	all, err := c.Groups(ctx)
	if err != nil {
		return
	}
	if s.focus.peer != nil && slices.ContainsFunc(all, func(g client.Group) bool { return !groupIdle(g) }) {
		s.focus = focus{} // a deferred group makes no progress
		if s.fetch(ctx, c) == nil {
			s.processGroups(ctx, c)
		}
		return
	}
	ctx, cancel := s.Within(ctx, maxLinger)
	defer cancel()
	defer s.Report.Waiting("updating groups")()
	for _, g := range all {
		if g.Status == client.GroupWaiting || g.Stranded != nil {
			_ = c.FlushChanges(ctx) // sends the join request, or looks for the successor
		}
		if !groupIdle(g) {
			_, _ = c.Group(g.ID).Wait(ctx, groupIdle)
		}
	}
}

// groupIdle reports whether a group has no join, admission or removal that waits for this device.
func groupIdle(g client.Group) bool {
	if g.Stranded != nil {
		return true
	}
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

package core

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// answerTimeout bounds the wait for a response before the cluster counts as unreachable. A new
// connection and a response take five round trips.
const answerTimeout = 10 * time.Second

// patienceFactor multiplies the patience for an extra wait when nodes respond but no circuit works, so that
// paths around the broken nodes can be tried.
const patienceFactor = 4

// watchSilence waits for the cluster and returns the reason to give up, or nil if ctx ends first.
func (c *Core) watchSilence(ctx context.Context) error {
	patience := c.Tunables.Unreachable
	if c.cfg.Patience > 0 {
		patience = c.cfg.Patience
	}
	retry.Sleep(ctx, patience)
	// On a slow line the directory takes longer than that.
	for began := time.Now(); ctx.Err() == nil && c.Net.Status().Receiving && time.Since(began) < stall.MaxWatched; {
		retry.Sleep(ctx, time.Second)
	}
	if ctx.Err() != nil {
		return nil
	}
	why, answers := c.Diagnose(ctx)
	if answers {
		retry.Sleep(ctx, patienceFactor*patience)
		why = cmp.Or(c.Net.Status().Mailbox.Err("your"), why)
	}
	if ctx.Err() != nil {
		return nil
	}
	return why
}

var errBusy = fault.Wrap(fault.Unavailable, "connect", fault.ErrBusy)

// onBusy corrects the reason of a client that is not online, because the cluster turns out to answer.
func (c *Core) onBusy() {
	c.announceChange(func() bool {
		online, cause := c.Link.Get()
		return !online && (cause == nil || errors.Is(cause, fault.Unavailable) && !errors.Is(cause, fault.ErrNotAdmitted))
	}, Event{Kind: EventOffline, Cause: errBusy})
}

// ProxyTime returns the time that a proxy may add to a request on a new connection.
func (c *Core) ProxyTime() time.Duration {
	if c.cfg.Proxied != nil && c.cfg.Proxied() {
		return proxy.Timeout
	}
	return 0
}

// Diagnose explains to the user why requests fail, and reports whether any node responds. Errors:
// Unavailable.
func (c *Core) Diagnose(ctx context.Context) (why error, nodesAnswer bool) {
	if c.Net.Status().Busy {
		return errBusy, true
	}
	ctx, stop := context.WithTimeout(ctx, answerTimeout+c.ProxyTime())
	defer stop()
	if err := c.Net.Probe(ctx); errors.Is(err, fault.ErrVersion) {
		return fault.Wrap(fault.Unavailable, "connect", err), false
	} else if errors.Is(err, directory.ErrOtherAdmins) {
		return fault.Wrap(fault.Unavailable, "connect", directory.ErrOtherAdmins), false
	} else if err != nil {
		c.Log.Debug("no node answers", "error", err)
		silent := fault.New(fault.Unavailable, "connect", "no node of cluster %q answers", c.Cluster.Name)
		if c.cfg.ProxyError != nil {
			silent.Cause = c.cfg.ProxyError()
		}
		return silent, false
	}
	return fault.New(fault.Unavailable, "connect",
		"nodes of cluster %q answer, but no request gets through", c.Cluster.Name), true
}

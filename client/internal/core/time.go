package core

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/circuit"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// maxStep is the largest jump between two time checks that needs no confirmation by further nodes.
const maxStep = 24 * time.Hour

// askClocks is how many nodes' clocks must agree with this machine's.
const askClocks = 2

// EstimatedTime returns the earlier of the local time and the network's time, without contacting any node.
func (c *Core) EstimatedTime() time.Time { return earlier(c.localTime(), c.Net.Now()) }

// ClusterTime returns the client time. While no node has told it, it assumes that the local clock is as far behind as it was last
// time. The clock may have been set since, so nothing is erased by it, and one that was ahead is not corrected: a message would leave early.
func (c *Core) ClusterTime() time.Time {
	skew := time.Duration(c.lastSkew.Load())
	if skew <= 0 || c.Net.Status().TimeKnown {
		return c.Net.Now()
	}
	return c.localTime().Add(skew)
}

func (c *Core) localTime() time.Time {
	switch {
	case c.cfg.Wall != nil:
		return c.cfg.Wall()
	case c.cfg.Clock != nil:
		return c.cfg.Clock()
	}
	return time.Now()
}

// HidingTime returns the time up to which expired messages are not shown. It is the local time while the cluster rejects that
// as too late, because either clock may be the wrong one.
func (c *Core) HidingTime() unixms.Time {
	now := c.Net.Now()
	if local := c.localTime(); local.Sub(now) > circuit.SkewRefused {
		return unixms.Of(local)
	}
	return unixms.Of(now)
}

// TimeInDoubt returns for how long the client time has depended on the local clock alone, or 0 if a node has confirmed it.
func (c *Core) TimeInDoubt() time.Duration { return c.Net.Status().TimeInDoubt }

// ClockHasJumped reports whether the client time is more than maxStep after the last that was confirmed.
func (c *Core) ClockHasJumped() bool {
	mark := Load(c, metaClock.Get)
	return mark == 0 || c.NowMS().Sub(mark) > maxStep
}

// CappedTime returns the client time, but at most maxStep after the last that was confirmed. It is for erasing in a transaction,
// which cannot wait for VerifiedTime.
func (c *Core) CappedTime(tx *store.Tx) unixms.Time {
	if mark := metaClock.Get(tx); mark != 0 {
		return min(c.NowMS(), mark.Add(maxStep))
	}
	return c.NowMS()
}

// lastTime returns the time before which the client time is not taken to be, or the zero time.
func (c *Core) lastTime() time.Time {
	if ms := Load(c, metaLastTime.Get); ms != 0 {
		return ms.Time()
	}
	return time.Time{}
}

// LastConfirmedTime returns the latest recorded time that a node has confirmed, or 0.
func LastConfirmedTime(tx *store.Tx) unixms.Time { return metaLastTime.Get(tx) }

// ConfirmTime returns once the client time does not depend on the local clock alone. Errors: Unavailable.
func (c *Core) ConfirmTime(ctx context.Context) error {
	if c.TimeInDoubt() == 0 {
		return nil
	}
	if _, err := c.Net.Times(ctx, 1, nil); err != nil {
		return err
	}
	if c.TimeInDoubt() > 0 {
		return fault.New(fault.Unavailable, "ask time", "no node has answered since this machine's clock jumped")
	}
	return nil
}

// renewLastTime calls SaveLastTime once a minute, for a process that is killed.
func (c *Core) renewLastTime() {
	now := time.Now()
	if last := c.timeSaved.Load(); last == nil || now.Sub(*last) >= time.Minute {
		c.timeSaved.Store(&now)
		_ = c.SaveLastTime() // the next start then has an earlier time
	}
}

// SaveLastTime records the client time for the next start, if a node has confirmed it.
func (c *Core) SaveLastTime() error {
	if c.TimeInDoubt() > 0 {
		return nil
	}
	skew := c.Net.Status().Skew
	return c.UpdateLazy(func(tx *store.Tx, fx *Effects) error {
		metaLastTime.Set(tx, unixms.Of(fx.Now))
		metaSkew.Set(tx, uint64(skew))
		return tx.Err()
	})
}

// NoteTime raises the clock's high-water mark to t, unless that is a jump of more than maxStep.
func (c *Core) NoteTime(tx *store.Tx, t time.Time) {
	if mark := metaClock.Get(tx); mark == 0 || t.Sub(mark.Time()) <= maxStep {
		metaClock.Advance(tx, unixms.Of(t))
	}
}

// VerifiedTime returns a time that has passed according to the local clock, the network's and those of two
// nodes, and after a jump those of two more. Irreversible actions (erasing keys, excluding devices) use it,
// so that a fast clock does no harm.
func (c *Core) VerifiedTime(ctx context.Context) (time.Time, error) {
	t := c.EstimatedTime()
	asked, at, err := c.askTime(ctx, nil)
	if err != nil {
		return t, err
	}
	t = earlier(t, at)
	var mark unixms.Time
	if err := c.View(func(tx *store.Tx) error {
		mark = metaClock.Get(tx)
		return nil
	}); err != nil {
		return t, err
	}
	if mark != 0 && t.Sub(mark.Time()) > maxStep {
		if at, err = c.confirmJump(ctx, asked, t); err != nil {
			return t, err
		}
		t = earlier(t, at)
	}
	return t, c.UpdateLazy(func(tx *store.Tx, _ *Effects) error {
		metaClock.Advance(tx, unixms.Of(t))
		return nil
	})
}

// confirmJump returns a time that twice as many nodes as usual have reached, or all of a small cluster. The circuits of a
// connection mostly have that many already. Asking further nodes takes longer than a brief run lasts.
func (c *Core) confirmJump(ctx context.Context, asked map[ident.NodeID]time.Time, t time.Time) (time.Time, error) {
	all, want := slices.SortedFunc(maps.Values(asked), time.Time.Compare), c.atMostMembers(2*askClocks)
	if want > 0 && len(all) >= want {
		if reached := all[len(all)-want]; t.Sub(reached) < time.Minute {
			return reached, nil
		}
	}
	_, at, err := c.askTime(ctx, asked)
	return at, err
}

// atMostMembers limits a number of nodes to those that the cluster has.
func (c *Core) atMostMembers(n int) int {
	d := c.Net.Directory()
	if d == nil {
		return n
	}
	members := slices.DeleteFunc(slices.Clone(d.Nodes), func(n directory.Node) bool { return n.State == directory.Removed })
	return min(n, len(members))
}

// askTime returns nodes' times, and the latest instant that two of them and at least half of them have
// reached.
func (c *Core) askTime(ctx context.Context,
	besides map[ident.NodeID]time.Time) (map[ident.NodeID]time.Time, time.Time, error) {
	want := c.atMostMembers(askClocks) // a cluster of one node has no second opinion
	times, err := c.Net.Times(ctx, want, besides)
	if err != nil {
		return nil, time.Time{}, err
	}
	jobs.Answered(ctx)
	if len(times) < max(want, 1) {
		return nil, time.Time{}, fault.New(fault.Unavailable, "ask time", "%d nodes reported their time, "+
			"want %d",
			len(times), want)
	}
	all := slices.SortedFunc(maps.Values(times), time.Time.Compare)
	return times, all[(len(all)-1)/2], nil
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Period formats the time between two instants for a notice.
func Period(from, to time.Time) string {
	const layout = "2006-01-02 15:04"
	if to.Sub(from) < time.Minute { // both could read the same
		to = from.Add(time.Minute)
	}
	return "from " + from.UTC().Format(layout) + " to " + to.UTC().Format(layout) + " UTC"
}

package devices

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// RotationDue reports whether RotateIfDue has work.
func (c *Manager) RotationDue(tx *store.Tx) bool { return c.rotatesAt(tx, c.core.EstimatedTime()) }

// rotatesAt reports whether it is this device's turn at t, or its slot key is old.
func (c *Manager) rotatesAt(tx *store.Tx, t time.Time) bool {
	// The client time dates the generations. By an earlier t, each new one would seem to be from the future, and be replaced.
	now := c.core.Net.Now()
	var turn time.Time
	var current bool
	c.core.Keys.Read(func(s *account.State) { turn, current = s.RotationDue(now) })
	if !current || c.awaitsReplay(tx) {
		return false
	}
	return turn.Equal(now) || !t.Before(turn) || slotKeyIsOld(tx, t)
}

// RotateIfDue starts the next generation when that is due, and removes silent devices.
func (c *Manager) RotateIfDue(ctx context.Context) error {
	c.core.RenewFenceSoon() // beside the reads
	t, err := c.prepareRotation(ctx)
	if err != nil {
		return err
	}
	_, was, _ := c.core.Keys.Summary()
	if !c.holdsAt(c.rotatesAt, t) {
		return nil
	}
	if err := c.groups.FollowTakeOvers(ctx); err != nil { // no group may delay the new keys
		c.core.Log.Debug("take-overs not checked before a new generation", "error", err)
	}
	silent, err := c.removable(t)
	if err != nil {
		return err
	}
	return c.Rotate(ctx, account.Rotation{Silent: silent}, func(s *account.State) bool { return s.G() > was })
}

// prepareRotation returns a verified time. If a rotation is due then, this device has applied the other devices' announcements
// and generations up to it.
func (c *Manager) prepareRotation(ctx context.Context) (time.Time, error) {
	// A run that was too short for the rotation has fetched for the erasure. Only a removal needs newer reports than that.
	fetched := core.Load(c.core, metaFetched.Get).Time()
	if age := c.core.EstimatedTime().Sub(fetched); age >= 0 && age < maxReuse && c.holdsAt(c.rotatesAt, fetched) {
		if silent, err := c.removable(c.core.EstimatedTime()); err == nil && len(silent) == 0 {
			return fetched, c.core.CheckRestore(ctx)
		}
	}
	t, err := c.core.VerifiedTime(ctx)
	if err != nil || !c.holdsAt(c.rotatesAt, t) {
		return t, err
	}
	return t, c.Hooks.SyncAll(ctx)
}

// ErasureDue reports whether EraseSeeds has work.
func (c *Manager) ErasureDue(tx *store.Tx) bool {
	t := c.core.EstimatedTime()
	return c.mustFetch(tx, t) || c.mayErase(tx, t)
}

// EraseSeeds erases day keys by the rule in docs/internals/formats/accounts.md, section 5.10. It first fetches and
// stores all mail encrypted to them, then notifies the other devices, and erases the keys that no device needs.
func (c *Manager) EraseSeeds(ctx context.Context) error {
	c.core.Advance()
	if !core.Load(c.core, c.ErasureDue) {
		return nil
	}
	t, err := c.fetchIfDue(ctx)
	if err != nil || !c.holdsAt(c.mayErase, t) {
		return err
	}
	// Received messages are committed without a sync, but must be on disk before their keys are erased. An
	// Update syncs the earlier transactions.
	if err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error { return c.in.KeepHeld(tx) }); err != nil {
		return err
	}
	acked := core.Load(c.core, c.ackedTime)
	return c.core.Keys.Change(func(s *account.State) error {
		s.Erase(t, acked)
		return nil
	})
}

// holdsAt evaluates a condition in a transaction of its own.
func (c *Manager) holdsAt(condition func(*store.Tx, time.Time) bool, t time.Time) bool {
	return core.Load(c.core, func(tx *store.Tx) bool { return condition(tx, t) })
}

// mustFetch reports whether, at t, a day has ended or the cluster was restored since this device last fetched.
func (c *Manager) mustFetch(tx *store.Tx, t time.Time) bool {
	own := metaFetched.Get(tx)
	if own < c.core.RestoreTime(tx) { // the other devices wait for this one's report
		return true
	}
	endedSince := func(since unixms.Time) func(uint32) bool {
		return func(day uint32) bool { return account.Over(day, unixms.Of(t)) && !account.Over(day, since) }
	}
	// The other devices also wait for a new one's report on the days just before it was linked, whose keys it lacks.
	linked := c.linkedAt()
	if c.core.Keys.ManyDevices() && slices.ContainsFunc([]uint32{linked.Day() - 2, linked.Day() - 1}, endedSince(max(own, linked))) {
		return true
	}
	return c.retains(endedSince(own))
}

// linkedAt returns when this device joined its account, or 0 if it has left.
func (c *Manager) linkedAt() (at unixms.Time) {
	c.core.Keys.Read(func(s *account.State) {
		me, _ := core.FindDevice(s, s.Device())
		at = me.AddedAt
	})
	return at
}

// mayErase reports whether a day key may be erased at t.
func (c *Manager) mayErase(tx *store.Tx, t time.Time) bool {
	var acked unixms.Time
	if at := c.ackedTime(tx); !at.IsZero() {
		acked = unixms.Of(at)
	}
	return c.retains(func(day uint32) bool { return account.MayErase(day, unixms.Of(t), acked) })
}

// retains reports whether this device has the key of a day that matches.
func (c *Manager) retains(match func(day uint32) bool) (found bool) {
	c.core.Keys.Read(func(s *account.State) {
		found = slices.ContainsFunc(s.Retained(), func(v account.DayVersion) bool { return match(v.Day) })
	})
	return found
}

// ackedTime returns the instant up to which all devices have fetched, as far as this one knows.
func (c *Manager) ackedTime(tx *store.Tx) (t time.Time) {
	c.core.Keys.Read(func(s *account.State) {
		t = s.Acked(metaFetched.Get(tx), func(id ident.DeviceID) unixms.Time {
			// A new device cannot open mail from before it was linked.
			d, _ := core.FindDevice(s, id)
			return max(MetaFetchedBy.For(id.String()).Get(tx), d.AddedAt)
		})
	})
	return t
}

// fetchIfDue returns a verified time. If mustFetch holds then, it has durably stored all mail up to it, and notified the other
// devices.
func (c *Manager) fetchIfDue(ctx context.Context) (t time.Time, err error) {
	began := c.core.EstimatedTime()
	fetches := c.holdsAt(c.mustFetch, began)
	// A brief run has no time for one after the other.
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		t, err = c.core.VerifiedTime(ctx)
		return err
	})
	if fetches {
		both.Go(func() error { return c.fetch(ctx) })
	}
	if err := both.Wait(); err != nil {
		return t, err
	}
	if began.Before(t) {
		t = began
	}
	if !fetches || !c.holdsAt(c.mustFetch, t) {
		return t, nil
	}
	return t, c.noteFetched(t)
}

// fetch applies all mail. A second replica must confirm that there is no more. Otherwise keys are erased only at their hard
// limit (account.MayErase).
func (c *Manager) fetch(ctx context.Context) error { return c.in.ConfirmAfter(ctx, c.Hooks.SyncOwn) }

// noteFetched puts the fetched mail on disk, and notifies the other devices that this one has all mail up to t.
func (c *Manager) noteFetched(t time.Time) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		metaFetched.Advance(tx, unixms.Of(t))
		c.queueReport(tx, fx)
		return tx.Err()
	})
}

// queueReport tells the other devices, if there are any, how far this one has fetched.
func (c *Manager) queueReport(tx *store.Tx, fx *core.Effects) {
	if !c.core.Keys.ManyDevices() {
		return
	}
	metaReported.Set(tx, unixms.Of(fx.Now))
	tx.AddDelivery(&store.Delivery{Kind: store.DeliveryFetched, Peer: c.core.Me.Key(), SentAt: metaFetched.Get(tx)})
	fx.Kick(c.core.Me)
}

// RepeatReport queues this device's last report again if it is newer than the generation that was just adopted, as after a restore
// of the cluster. It was then encrypted to a key that the other devices lack, and they would wait for the next day's.
func (c *Manager) RepeatReport(tx *store.Tx, fx *core.Effects, _ *account.Adoption) error {
	reported, outdated := metaFetched.Get(tx), false
	c.core.Keys.Read(func(s *account.State) {
		cert, ok := s.Cert()
		outdated = ok && cert.Created < reported
	})
	if outdated && c.core.RestoreTime(tx) != 0 {
		c.queueReport(tx, fx)
	}
	return tx.Err()
}

// ReportAgain queues this device's last report again after the cluster has lost data. The other devices would keep their day
// keys until the next.
func (c *Manager) ReportAgain(tx *store.Tx, fx *core.Effects) error {
	if metaFetched.Get(tx) != 0 {
		c.queueReport(tx, fx)
	}
	return tx.Err()
}

// ApplyFetched records how far another device has fetched.
func (c *Manager) ApplyFetched(tx *store.Tx, fx *core.Effects, body []byte, storedAt unixms.Time) error {
	var f account.Fetched
	var refused error
	if err := c.core.Keys.Change(func(s *account.State) error {
		f, refused = s.ApplyFetched(body, storedAt)
		return nil
	}); err != nil {
		return err
	}
	if refused != nil {
		// Forged, or of a device that is no longer part of the account: it changes nothing.
		c.core.Log.Debug("acknowledgement dropped", "error", refused)
		return nil
	}
	MetaFetchedBy.For(f.Device.String()).Advance(tx, max(f.UpTo, 0))
	if f.Device != c.core.Keys.Device() {
		c.core.Wake()
	}
	return tx.Err()
}

package devices

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// RotateIfDue starts the next generation when it is this device's turn or its slot key is old, and removes silent devices.
func (c *Manager) RotateIfDue(ctx context.Context) error {
	var was ident.Generation
	due := func(t time.Time) (is bool) {
		old := c.slotKeyIsOld(t)
		c.core.Keys.Read(func(s *account.State) {
			at, ok := s.RotationDue(t)
			was, is = s.G(), ok && (old || !t.Before(at))
		})
		return is
	}
	if !due(c.core.EstimatedTime()) || c.awaitsReplay() {
		return nil
	}
	t, err := c.core.VerifiedTime(ctx)
	if err != nil || !due(t) {
		return err
	}
	// Apply the other devices' announcements first; one of them may also have rotated already.
	if err := c.Hooks.SyncAll(ctx); err != nil || !due(t) {
		return err
	}
	if c.awaitsReplay() {
		return nil
	}
	if err := c.groups.FollowTakeOvers(ctx); err != nil { // no group may delay the new keys
		c.core.Log.Debug("take-overs not checked before a new generation", "error", err)
	}
	silent, err := c.removable(t)
	if err != nil {
		return err
	}
	if err := c.Rotate(ctx, account.Rotation{Silent: silent}, func(s *account.State) bool { return s.G() > was }); err != nil {
		return err
	}
	return c.PublishDayKeys(ctx)
}

// EraseSeeds erases day keys by the rule in docs/internals/formats/accounts.md, section 5.10. It first fetches and
// stores all mail encrypted to them, then notifies the other devices, and erases the keys that no device needs.
func (c *Manager) EraseSeeds(ctx context.Context) error {
	c.core.Advance()
	over, due, err := c.overDays(c.core.EstimatedTime())
	if err != nil || !over && !due {
		return err
	}
	t, err := c.core.VerifiedTime(ctx)
	if err != nil {
		return err
	}
	if over, _, err = c.overDays(t); err != nil {
		return err
	}
	if over {
		if err := c.fetchUpTo(ctx, t); err != nil {
			return err
		}
	}
	if _, due, err = c.overDays(t); err != nil || !due {
		return err
	}
	// Received messages are committed without a sync, but must be on disk before their keys are erased. An
	// Update syncs the earlier transactions.
	if err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error { return c.in.KeepHeld(tx) }); err != nil {
		return err
	}
	acked, err := c.ackedTime()
	if err != nil {
		return err
	}
	return c.core.Keys.Change(func(s *account.State) error {
		s.Erase(t, acked)
		return nil
	})
}

// overDays reports whether, at t, a day has ended or the cluster was restored since this device last fetched,
// and whether a day key may be erased.
func (c *Manager) overDays(t time.Time) (over, due bool, err error) {
	acked, err := c.ackedTime()
	if err != nil {
		return false, false, err
	}
	var own, ackedMS unixms.Time
	if !acked.IsZero() {
		ackedMS = unixms.Of(acked)
	}
	err = c.core.View(func(tx *store.Tx) error {
		own = metaFetched.Get(tx)
		over = own < c.core.RestoreTime(tx) // the other devices wait for this one's report
		return nil
	})
	c.core.Keys.Read(func(s *account.State) {
		for _, v := range s.Retained() {
			over = over || account.Over(v.Day, unixms.Of(t)) && !account.Over(v.Day, own)
			due = due || account.MayErase(v.Day, unixms.Of(t), ackedMS)
		}
	})
	return over, due, err
}

// ackedTime returns the instant up to which all devices have fetched, as far as this one knows.
func (c *Manager) ackedTime() (t time.Time, err error) {
	err = c.core.View(func(tx *store.Tx) error {
		c.core.Keys.Read(func(s *account.State) {
			t = s.Acked(metaFetched.Get(tx),
				func(d ident.DeviceID) unixms.Time { return MetaFetchedBy.For(d.String()).Get(tx) })
		})
		return nil
	})
	return t, err
}

// fetchUpTo fetches and durably stores all mail up to t, and notifies the other devices.
func (c *Manager) fetchUpTo(ctx context.Context, t time.Time) error {
	if err := c.Hooks.SyncAll(ctx); err != nil {
		return err
	}
	// A second replica must confirm that there is no more mail. Otherwise keys are erased only at their hard
	// limit (account.MayErase).
	if err := c.in.Confirm(ctx); err != nil {
		return err
	}
	if err := c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaFetched.Advance(tx, unixms.Of(t))
		if c.core.Keys.ManyDevices() {
			tx.AddDelivery(&store.Delivery{Kind: store.DeliveryFetched, Peer: c.core.Me.Key(),
				SentAt: unixms.Of(t)})
		}
		return nil
	}); err != nil {
		return err
	}
	c.core.Kick(c.core.Me)
	return nil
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
	c.Hooks.UpkeepDue()
	return tx.Err()
}

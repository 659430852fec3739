package devices

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
)

// flushAfterLink waits until the documents that name the sender of the new device's history are stored, and
// the device has the key of the backup. The link has succeeded either way, and the outbox keeps retrying.
func (c *Manager) flushAfterLink(ctx context.Context) {
	ctx, cancel := stall.WithTimeout(ctx, core.DeliveryTimeout)
	defer cancel()
	if err := c.docs.Flush(ctx); err != nil {
		c.core.Log.Debug("sender of the history not stored yet", "error", err)
	}
	c.backups.Share(ctx)
}

// Rotate starts the next generation, unless done reports that another device has made the same change.
func (c *Manager) Rotate(ctx context.Context, r account.Rotation, done func(*account.State) bool) error {
	for range 8 {
		change, err := c.tryRotate(ctx, r, done)
		if err == nil || !core.Superseded(err) && !errors.Is(err, fault.Exists) {
			return err
		}
		if change == nil && errors.Is(err, fault.Denied) {
			return err
		}
		if change == nil { // it was not sent: the account's certificates are not known yet
			if err := c.core.CatchUpOwn(ctx, 0); err != nil {
				return err
			}
		}
		finished := false
		c.core.Keys.Read(func(s *account.State) { finished = done(s) })
		if finished {
			return nil
		}
		if errors.Is(err, fault.Exists) {
			return err // the device was removed from the account earlier
		}
	}
	return fault.New(fault.Unavailable, "change devices", "other devices keep changing the device list: "+
		"try again")
}

// tryRotate makes one attempt. The change is nil if it was not even sent.
func (c *Manager) tryRotate(ctx context.Context, r account.Rotation,
	done func(*account.State) bool) (*account.Change, error) {
	var change *account.Change
	var err error
	key, err := c.core.Keys.Authority()
	if err != nil {
		return nil, err
	}
	if r.Renew, err = c.renews(ctx, r); err != nil {
		return nil, err
	}
	c.core.Keys.Read(func(s *account.State) {
		change, err = s.Rotate(rand.Reader, r, c.core.Net.Now())
		if done(s) { // the other device's generation may have been adopted since the caller looked
			change = nil
		}
	})
	if err != nil || change == nil {
		return nil, err
	}
	return change, c.core.Begin(ctx, change, key)
}

// Rename implements client.DeviceHandle.Rename.
func (c *Manager) Rename(ctx context.Context, id ident.DeviceID, label string) error {
	label, err := checkLabel("rename device", label)
	if err != nil {
		return err
	}
	if err := c.Hooks.SyncAll(ctx); err != nil {
		return err
	}
	return c.Rotate(ctx, account.Rotation{Rename: map[ident.DeviceID]string{id: label}},
		func(s *account.State) bool {
			d, ok := core.FindDevice(s, id)
			return ok && d.Label == label
		})
}

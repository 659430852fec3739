package devices

import (
	"context"

	"github.com/starling-swarm/starling/internal/account"
)

// renews reports whether a rotation also renews the data key. A device group has room for few keys, so nothing may still
// need an older one. A removal replaces the key anyway, and a new device may have an earlier release.
func (c *Manager) renews(ctx context.Context, r account.Rotation) (bool, error) {
	if len(r.Add)+len(r.Invite)+len(r.Remove)+len(r.Silent) > 0 {
		return false, nil
	}
	if ok, err := c.docs.AllowRenewal(); err != nil || !ok {
		return false, err
	}
	return c.backups.AllowRenewal(ctx)
}

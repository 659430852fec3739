package inbox

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

const (
	aheadEvery   = time.Minute
	aheadTimeout = 10 * time.Second // mail is delayed meanwhile
)

// lookAhead applies the current documents if a message in batch may have been read and have disappeared on
// another device. In mailbox order it would show as new until the change that marks it read arrives.
func (c *Inbox) lookAhead(ctx context.Context, batch []opened) {
	now := c.core.Net.Now()
	late := func(o opened) bool { return isLate(&o, unixms.Of(now)) }
	if now.Sub(c.aheadAt) < aheadEvery || !c.core.Keys.ManyDevices() || !slices.ContainsFunc(batch, late) {
		return
	}
	ctx, stop := stall.WithTimeout(ctx, aheadTimeout)
	defer stop()
	if err := c.Hooks.ReadAhead(ctx); err != nil {
		c.core.Log.Debug("documents not read ahead", "error", err)
		return
	}
	c.aheadAt = now
}

// isLate reports whether a message's after-read timer may already have run out on another device.
func isLate(o *opened, now unixms.Time) bool {
	if o.in == nil || now.Sub(o.env.StoredAt) < time.Second {
		return false
	}
	body, _ := content.DecodeBody(o.in.Body)
	t := body.GetExpire()
	return t.GetMode() == bodyv1.Timer_MODE_AFTER_READ &&
		now.Sub(o.env.StoredAt) >= time.Duration(t.GetSeconds())*time.Second
}

package devices

import (
	"context"
	"crypto/rand"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
)

// PublishDayKeys keeps day records published in advance, because senders have no other key to encrypt to.
func (c *Manager) PublishDayKeys(ctx context.Context) error {
	now := c.core.Net.Now()
	today := account.Day(now)
	_, g, _ := c.core.Keys.Summary()
	var until uint64
	c.core.View(func(tx *store.Tx) error {
		until = tx.Number(store.MetaRecordsUntil)
		return nil
	})
	if until>>32 == uint64(g) && uint32(until) >= today+account.RecordsLow {
		return nil
	}
	_, err := c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		have, err := c.publishedDays(ctx)
		if err != nil {
			return nil, err
		}
		var r *envelope.Request
		c.core.Keys.Read(func(s *account.State) {
			g = s.G()
			r, err = s.Publish(rand.Reader, func(day uint32) bool { return have[day] }, now)
		})
		return r, err
	})
	if err != nil {
		return err
	}
	return c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		tx.SetNumber(store.MetaRecordsUntil, uint64(g)<<32|uint64(today+account.RecordsAhead-1))
		return nil
	})
}

// publishedDays returns the days that have a record of this device's generation.
func (c *Manager) publishedDays(ctx context.Context) (map[uint32]bool, error) {
	_, g, _ := c.core.Keys.Summary()
	have := map[uint32]bool{}
	_, err := c.core.Read(ctx, core.Range{Purpose: core.PurposeInbox, Mailbox: c.core.Mailbox,
		Namespaces: []envelope.Namespace{envelope.Days}}, func(page []envelope.Envelope) error {
		for _, e := range page {
			if rec, err := account.OpenRecord(c.core.Me, e); err == nil && rec.G == g {
				have[rec.Day] = true
			}
		}
		return nil
	})
	return have, err
}

package devices

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// A device that stays away for keep-days must have published a day record for each of them, because senders have no
// other key to encrypt to. A new generation brings only the first account.FirstRecords.

// publishPatience limits how long a link delays the records, and how long they delay a recovery without progress.
const publishPatience = 5 * time.Second

// publishedUntil returns the last day of which this device knows that its generation has a record, or 0.
func (c *Manager) publishedUntil(tx *store.Tx) uint32 {
	_, g, _ := c.core.Keys.Summary()
	if until := MetaRecordsUntil.Get(tx); until>>32 == uint64(g) {
		return uint32(until)
	}
	return 0
}

// NoteFirstRecords records which day records a generation of this device's making has. That saves a request between
// the generation and its remaining records, during which a user may close the program.
func (c *Manager) NoteFirstRecords(tx *store.Tx, a *account.Adoption) {
	if _, g, _ := c.core.Keys.Summary(); a.By == c.core.Keys.Device() && a.G == g {
		c.notePublished(tx, account.FirstRecords)
	}
}

// notePublished records that the first days of the current generation have records.
func (c *Manager) notePublished(tx *store.Tx, days int) {
	_, g, _ := c.core.Keys.Summary()
	MetaRecordsUntil.Set(tx, uint64(g)<<32|uint64(c.core.LastCertAt().Day()+uint32(days)-1))
}

// DayKeysDue reports whether PublishDayKeys has work.
func (c *Manager) DayKeysDue(tx *store.Tx) bool {
	return c.publishedUntil(tx) < account.Day(c.core.Net.Now())+uint32(c.core.KeepDays())
}

// deferDayKeys makes PublishDayKeys wait until resume is called, or for publishPatience at most.
func (c *Manager) deferDayKeys() (resume func()) {
	select {
	case c.publishing <- struct{}{}:
	default:
		return func() {} // they are being published already
	}
	release := func() { <-c.publishing }
	limit := time.AfterFunc(publishPatience, release)
	return func() {
		if limit.Stop() {
			release()
		}
	}
}

// PublishDayKeys keeps day records published in advance.
func (c *Manager) PublishDayKeys(ctx context.Context) error {
	select {
	case c.publishing <- struct{}{}:
		defer func() { <-c.publishing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for range 4 {
		if !core.Load(c.core, c.DayKeysDue) {
			return nil
		}
		_, before, _ := c.core.Keys.Summary()
		err := c.publishDays(ctx, account.RecordsAhead(c.core.KeepDays()))
		if errors.Is(err, fault.Stale) { // the device may have read a sibling's certificate, and be about to adopt its keys
			c.core.TryCatchUpOwn(ctx)
			if _, after, _ := c.core.Keys.Summary(); after != before {
				continue
			}
		}
		if err != nil {
			return err
		}
	}
	return fault.New(fault.Unavailable, "publish day records", "the account's keys keep changing")
}

// publishDays stores the missing records of a number of days from today on. It stops if the generation changes.
func (c *Manager) publishDays(ctx context.Context, days int) error {
	now := c.core.Net.Now()
	_, g, _ := c.core.Keys.Summary()
	noted, lastLoss := core.Load(c.core, MetaRecordsUntil.Get), core.Load(c.core, core.MetaRestoredAt.Get)
	until := core.Load(c.core, c.publishedUntil)
	var have map[uint32]bool
	if until == 0 {
		var err error
		if have, err = c.publishedDays(ctx); err != nil {
			return err
		}
	}
	var missing []uint32
	last := account.Day(now) + uint32(days) - 1
	for day := max(account.Day(now), until+1); day <= last; day++ {
		if !have[day] {
			missing = append(missing, day)
		}
	}
	batches := slices.Collect(slices.Chunk(missing, account.RecordsPerRequest))
	stored := make([]bool, len(batches))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(4)
	for i, batch := range batches {
		requests.Go(func() error {
			_, err := c.core.OwnRequestRetry(ctx, func() (r *envelope.Request, err error) {
				c.core.Keys.Read(func(s *account.State) {
					if s.G() == g {
						r, err = s.Publish(rand.Reader, batch, now)
					}
				})
				return r, err
			})
			stored[i] = err == nil
			return err
		})
	}
	failed := requests.Wait()
	if i := slices.Index(stored, false); i >= 0 { // the next attempt goes on from there
		last = batches[i][0] - 1
	}
	err := c.core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		// A loss that was noticed meanwhile may include the records that this round has skipped.
		if MetaRecordsUntil.Get(tx) >= noted && core.MetaRestoredAt.Get(tx) == lastLoss {
			MetaRecordsUntil.Set(tx, uint64(g)<<32|uint64(last))
		}
		return nil
	})
	return cmp.Or(failed, err)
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

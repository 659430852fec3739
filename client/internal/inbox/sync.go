package inbox

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// pushTimeout is how long the subscription may take to push an envelope that a node is known to have.
const pushTimeout = 10 * time.Second

// Sync returns once everything that the account's own mailbox held at the time of the call has been applied.
func (c *Inbox) Sync(ctx context.Context) error { return c.syncs.Do(ctx, c.sync) }

func (c *Inbox) sync(ctx context.Context) error {
	// The check for a restore runs in the background, so waiting for it last costs no round trip.
	rewinds := c.rewinds.Load()
	err := c.syncOnce(ctx)
	if errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
		return err
	}
	if err := c.core.CheckRestore(ctx); err != nil {
		return err
	}
	if c.rewinds.Load() != rewinds {
		return c.syncOnce(ctx)
	}
	return err
}

func (c *Inbox) syncOnce(ctx context.Context) error {
	mark := c.confirmer.Mark()
	// Later envelopes are not awaited: this device may be storing one copy after another.
	end := envelope.Seq(math.MaxUint64)
	for {
		h, err := c.readHead(ctx, mark, end)
		if err != nil {
			return err
		}
		end = min(end, h.end)
		reached := h.next == 0
		if !reached {
			within, stop := context.WithTimeout(ctx, max(pushTimeout, c.confirmer.DeliveryTime()))
			err := c.confirmer.WaitCursor(within, h.next)
			stop()
			switch {
			case err == nil && h.last && c.core.Cursor() == h.next:
				reached = true
			case err == nil: // a snapshot may have replaced some envelopes before they were pushed
				continue
			case !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil:
				return err
			default: // the envelope is forged, or the subscribed node is withholding it
				c.core.Net.Elsewhere(c.core.Mailbox)
				mark, end = c.confirmer.Mark(), math.MaxUint64
			}
		}
		// One replica's claim that there is nothing more is not enough, unless no other replica answers.
		if err := c.confirmSince(ctx, mark, end); err != nil {
			c.core.Log.Debug("mailbox not compared", "error", err)
		}
		if reached {
			c.syncedTo.Store(uint64(end))
			c.AwaitVerified(ctx)
			// A snapshot may contain deltas that were deleted while this device was offline.
			return c.Hooks.Synced(ctx, h.manifest)
		}
	}
}

// head is the end of the mailbox according to its leader.
type head struct {
	next     envelope.Seq    // first envelope after the cursor that is awaited, or 0
	last     bool            // no envelope follows next
	end      envelope.Seq    // last sequence number of any namespace
	manifest envelope.Result // result of reading the snapshot manifest
}

// readHead asks the leader for the envelopes up to end. It compares with a second replica at the same time, so that an empty
// mailbox costs one round trip.
func (c *Inbox) readHead(ctx context.Context, mark uint64, end envelope.Seq) (head, error) {
	var compared sync.WaitGroup
	comparing, stop := context.WithCancel(ctx)
	defer compared.Wait()
	defer stop()
	asking, answered := context.WithCancel(comparing)
	compared.Go(func() {
		// The second replica must differ from the subscription's.
		if c.confirmer.WaitSource(asking) == nil {
			c.confirmer.CompareOnce(comparing, mark)
		}
	})
	resp, err := c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		// The delete removes nothing, but as a write it goes through the leader: a lagging replica does not
		// know the head.
		return &envelope.Request{Mode: envelope.Each, Ops: []envelope.Op{
			envelope.DeleteBefore{Namespace: envelope.Sync, Before: 0},
			envelope.Retrieve{Namespaces: ownNamespaces, After: c.core.Cursor(), MaxCount: 1},
			envelope.RetrieveKey{Namespace: envelope.Vault, Key: devicesync.ManifestKey()},
			envelope.Info{},
		}}, nil
	})
	answered()
	if err != nil {
		return head{}, err
	}
	page := resp.Results[1]
	h := head{last: !page.More, end: core.EndOf(resp.Results[3]), manifest: resp.Results[2]}
	if len(page.Envelopes) > 0 && page.Envelopes[0].Seq <= end {
		h.next = max(page.Envelopes[0].Seq, 1)
	} else {
		compared.Wait()
	}
	return h, nil
}

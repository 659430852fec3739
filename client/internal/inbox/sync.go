package inbox

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// pushTimeout is how long the subscription may take to push an envelope that a node is known to have.
const pushTimeout = 10 * time.Second

// Sync returns once the account's own mailbox has been applied up to its head.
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
	for {
		h, err := c.readHead(ctx)
		if err != nil {
			return err
		}
		if h.next != 0 {
			within, stop := context.WithTimeout(ctx, max(pushTimeout, c.confirmer.DeliveryTime()))
			err := c.confirmer.WaitCursor(within, h.next)
			stop()
			if err == nil {
				continue
			}
			if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
				return err
			}
			// The envelope is forged, or the subscribed node is withholding it.
			c.core.Net.Elsewhere(c.core.Mailbox)
		}
		// One replica's claim that there is nothing more is not enough, unless no other replica answers.
		if !h.confirmed {
			if err := c.Confirm(ctx); err != nil {
				c.core.Log.Debug("mailbox not compared", "error", err)
			}
		}
		if h.next == 0 {
			c.AwaitVerified(ctx)
			// A snapshot may contain deltas that were deleted while this device was offline.
			return c.Hooks.Synced(ctx, h.manifest)
		}
	}
}

// head is the end of the mailbox according to its leader.
type head struct {
	next      envelope.Seq    // first envelope after the cursor, or 0
	confirmed bool            // next is 0, and a second replica agrees
	manifest  envelope.Result // result of reading the snapshot manifest
}

// readHead asks the leader and a second replica at the same time, so that an empty mailbox costs one round trip.
func (c *Inbox) readHead(ctx context.Context) (h head, err error) {
	agrees := make(chan bool, 1)
	comparing, stop := context.WithCancel(ctx)
	defer stop()
	cursor := c.core.Cursor()
	go func() {
		// The second replica must differ from the subscription's, which is known once the client is online.
		agrees <- c.core.WaitOnline(comparing) == nil && c.confirmer.AgreesAt(comparing, cursor)
	}()
	resp, err := c.core.OwnRequestRetry(ctx, func() (*envelope.Request, error) {
		// The delete removes nothing, but as a write it goes through the leader: a lagging replica does not
		// know the head.
		return &envelope.Request{Mode: envelope.Each, Ops: []envelope.Op{
			envelope.DeleteBefore{Namespace: envelope.Sync, Before: 0},
			envelope.Retrieve{Namespaces: ownNamespaces, After: c.core.Cursor(), MaxCount: 1},
			envelope.RetrieveKey{Namespace: envelope.Vault, Key: devicesync.ManifestKey()},
		}}, nil
	})
	if err != nil || len(resp.Results[1].Envelopes) > 0 {
		stop()
		<-agrees
		if err == nil {
			h.next = max(resp.Results[1].Envelopes[0].Seq, 1)
		}
		return h, err
	}
	return head{confirmed: <-agrees && c.core.Cursor() == cursor, manifest: resp.Results[2]}, nil
}

package inbox

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// pushTimeout is how long what a storage node has may take to come.
const pushTimeout = 10 * time.Second

// Sync is SyncToHeads for the account's own mailbox.
func (c *Inbox) Sync(ctx context.Context) error {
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
			within, stop := context.WithTimeout(ctx, pushTimeout)
			err := c.confirmer.WaitCursor(within, h.next)
			stop()
			if err == nil {
				continue
			}
			if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
				return err
			}
			// it is made up, or the node that is followed keeps it back
			c.core.Net.Elsewhere(c.core.Mailbox)
		}
		// One replica's word that there is nothing more is not enough; but where no other answers, what it
		// gave is all that can be had now.
		if !h.confirmed {
			if err := c.Confirm(ctx); err != nil {
				c.core.Log.Debug("mailbox not compared", "error", err)
			}
		}
		if h.next == 0 {
			c.awaitVerified(ctx)
			// A snapshot may contain deltas that were deleted while this device was away.
			return c.synced(ctx, h.manifest)
		}
	}
}

// head is the end of the mailbox, as its leader has it.
type head struct {
	next      envelope.Seq    // of the first envelope after the cursor; 0: there is none
	confirmed bool            // there is none, and a second replica agrees
	manifest  envelope.Result // of reading the snapshot's manifest
}

// readHead asks the leader and a second replica at the same time, so that an empty mailbox costs one round trip.
func (c *Inbox) readHead(ctx context.Context) (h head, err error) {
	agrees := make(chan bool, 1)
	comparing, stop := context.WithCancel(ctx)
	defer stop()
	cursor := c.core.Cursor()
	go func() { agrees <- c.confirmer.AgreesAt(comparing, cursor) }()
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

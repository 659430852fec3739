// Package outbox sends mail. Every envelope to be stored is a durable delivery, which is retried until a
// majority of replicas has it or it has failed permanently.
//
// Deliveries to one mailbox are stored in order. A request may carry several messages (batch.go), and a
// backlog has several requests in flight (pipeline.go).
// Each kind has a Deliverer (hooks.go). The package owns the rows of deliveries and of
// undelivered messages, and the delivery state of sent messages.
package outbox

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// queuedTTL is the TTL of a store.DeliveryQueued in seconds. It only serves devices that are online.
	queuedTTL = 600

	// stuckAttempts is the number of failed attempts after which the other devices are shown a queued message.
	stuckAttempts = 5
)

// Outbox runs one worker per destination mailbox. A worker exits when its queue is empty.
type Outbox struct {
	Hooks Hooks

	core   *core.Core
	people *people.People
	convs  *conv.Conversations
	in     *inbox.Inbox

	mu      sync.Mutex
	ctx     context.Context                 // nil: not running
	workers map[ident.PeerKey]chan struct{} // by account or group
	wg      sync.WaitGroup

	synced   chan struct{} // semaphore for catchUp; guards syncedAt
	syncedAt time.Time     // last sync with the other devices

	lockstep atomic.Int64  // pipelining is off until this time, in Unix nanoseconds
	retries  atomic.Uint64 // calls of RetryNow
	absent   sync.Map      // of absence, by ident.PeerKey

	Removed notify.Broadcast // fires when a delivery leaves the queue or finds its peer absent, or a message stops waiting for its files
	failed  chan error       // a failure of the local store, which ends Run
}

// New returns an Outbox.
func New(c *core.Core, p *people.People, r *conv.Conversations, in *inbox.Inbox) *Outbox {
	return &Outbox{core: c, people: p, convs: r, in: in, workers: map[ident.PeerKey]chan struct{}{},
		failed: make(chan error, 1), synced: make(chan struct{}, 1)}
}

// Run starts workers for the queued deliveries. It returns once ctx has ended and they have exited.
func (o *Outbox) Run(ctx context.Context) error {
	o.mu.Lock()
	o.ctx = ctx
	o.mu.Unlock()
	defer func() {
		o.mu.Lock()
		o.ctx = nil
		o.mu.Unlock()
		o.wg.Wait()
	}()
	if err := o.kickWaiting(); err != nil {
		return err
	}
	o.wg.Go(func() { o.runConfirmer(ctx) })
	select {
	case err := <-o.failed:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (o *Outbox) kickWaiting() error {
	var peers []ident.PeerKey
	err := o.core.View(func(tx *store.Tx) error {
		peers = tx.DeliveryPeers()
		return nil
	})
	for _, p := range append(peers, o.core.Me.Key()) {
		o.Kick(p)
	}
	return err
}

// Kick wakes the worker of a mailbox, starting it if necessary.
func (o *Outbox) Kick(peer ident.PeerKey) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ctx == nil {
		return
	}
	wake, ok := o.workers[peer]
	if !ok {
		wake = make(chan struct{}, 1)
		o.workers[peer] = wake
		ctx := o.ctx
		o.wg.Go(func() { o.work(ctx, peer, wake) })
		return
	}
	notify.Wake(wake)
}

// KickAll makes every worker retry immediately, for example after a reconnect.
func (o *Outbox) KickAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, wake := range o.workers {
		notify.Wake(wake)
	}
}

// RetryNow makes a queued message due, and has it tried even if its mailbox has just been found full. The caller
// kicks the worker.
func (o *Outbox) RetryNow(tx *store.Tx, id ident.MessageID, now unixms.Time) {
	tx.HurryDeliveries(id, now)
	o.retries.Add(1) // before the commit, so that a worker which reads the delivery also sees this
}

// RetryAll is RetryNow for all messages to a mailbox.
func (o *Outbox) RetryAll(tx *store.Tx, peer ident.PeerKey, now unixms.Time) {
	tx.HurryPeer(peer, now)
	o.absent.CompareAndDelete(peer, held)
	o.retries.Add(1)
}

// retire unregisters a worker, unless it has a pending kick, and reports whether it did.
func (o *Outbox) retire(peer ident.PeerKey, wake chan struct{}) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	select {
	case <-wake:
		return false
	default:
		delete(o.workers, peer)
		return true
	}
}

func (o *Outbox) fail(err error) {
	select {
	case o.failed <- err:
	default:
	}
}

// work sends the deliveries of one mailbox until none is left.
func (o *Outbox) work(ctx context.Context, peer ident.PeerKey, wake chan struct{}) {
	delay := time.Duration(0)
	var full *mailboxFull // smallest refusal since the last pause, or nil
	alone := 0            // deliveries to try individually because their batch failed
	retries := o.retries.Load()
	for ctx.Err() == nil {
		deliveries, at, err := o.next(peer, full == nil && alone == 0)
		if err != nil {
			o.fail(err)
			return
		}
		if n := o.retries.Load(); n != retries {
			retries = n
			full = nil
		}
		ok := len(deliveries) > 0
		switch {
		case ok && full != nil && len(deliveries[0].Body) >= full.size:
			err = o.markDelayed(deliveries[0], full.cause)
		case len(deliveries) > 1:
			alone, err = o.deliverBatches(ctx, deliveries, wake)
		case ok && full == nil && (isReceipt(deliveries[0]) || deliveries[0].Kind == store.DeliveryCopy):
			err, alone = o.deliverOvertakable(ctx, deliveries[0], wake), max(alone-1, 0)
		case ok:
			err, alone = o.deliver(ctx, deliveries[0]), max(alone-1, 0)
		case peer == o.core.Me.Key():
			ok, err = o.Hooks.PushDocuments(ctx)
		}
		o.noteAbsence(peer, err)
		var refused *mailboxFull
		switch {
		case errors.As(err, &refused):
			if full == nil || refused.size < full.size {
				full = refused // smaller messages are still tried
			}
		case err != nil && ctx.Err() == nil:
			if errors.Is(err, fault.Internal) || errors.Is(err, fault.Corrupt) {
				o.core.Log.Error("outbox delivery failed", "error", err)
			}
			delay = retry.NextDelay(delay, err)
			o.pause(ctx, wake, delay)
			full = nil
		case ok:
			delay = 0
		case at > 0:
			o.pause(ctx, wake, time.Duration(at-o.core.NowMS())*time.Millisecond)
			full = nil
		default:
			if o.retire(peer, wake) {
				return
			}
		}
	}
}

// next returns the oldest due delivery and, if more is set, those that can be batched with it. If none is due,
// at is the next due time.
func (o *Outbox) next(peer ident.PeerKey, more bool) (deliveries []store.Delivery, at unixms.Time, err error) {
	now := o.core.Net.Now()
	err = o.core.View(func(tx *store.Tx) error {
		if delivery, ok := o.passing(tx, peer); ok {
			deliveries = append(deliveries, delivery)
			return tx.Err()
		}
		delivery, ok, next := tx.NextDelivery(peer, unixms.Of(now))
		at = next
		if !ok {
			return tx.Err()
		}
		deliveries = append(deliveries, delivery)
		if more && batchable(delivery, now) {
			deliveries = fitBatch(append(deliveries, tx.DeliveriesAfter(delivery, unixms.Of(now), envelope.MaxOps-1)...), now)
		}
		return tx.Err()
	})
	return deliveries, at, err
}

// pause waits until d has passed, the worker is kicked or ctx ends.
func (o *Outbox) pause(ctx context.Context, wake chan struct{}, d time.Duration) {
	if d > 0 {
		retry.Wait(ctx, wake, d)
	}
}

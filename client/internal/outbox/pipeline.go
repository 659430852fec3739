package outbox

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// A backlog is sent as several batches in flight, up to the send window. Each batch is stored only if the last
// message of the previous one is, so no failure or delay can change the order.

const (
	// maxFlights is how many batches may be in flight to one mailbox.
	maxFlights = 32
	// fillWait is how long a partial batch waits for more deliveries while other batches are in flight.
	fillWait = 20 * time.Millisecond
	// lockstepFor is how long pipelining is off after one batch has overtaken another, so that a leader
	// that keeps reordering them cannot stop the queue.
	lockstepFor = time.Minute
)

// A flight is one request with a batch of deliveries.
type flight struct {
	deliveries []store.Delivery
	size       int            // total sealed bytes
	last       *envelope.Hash // hash of the last envelope; nil if no batch may follow

	done chan struct{} // closed when the fields below are set
	attempt
	err error
}

// deliverBatches makes one attempt at a batch and at those that follow it, until one fails or none is left. If
// one delivery may be blocking the others, it returns how many to try individually.
func (o *Outbox) deliverBatches(ctx context.Context, deliveries []store.Delivery,
	wake <-chan struct{}) (alone int, err error) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first, alone, err := o.launch(ctx, &requests, deliveries, nil)
	if first == nil {
		return alone, err
	}
	flights, size, filled := []*flight{first}, first.size, false
	for len(flights) > 0 {
		var fill <-chan time.Time
		if newest := flights[len(flights)-1]; o.mayFollow(newest, len(flights), size) {
			deliveries, full, err := o.batchAfter(flights[0].deliveries[0], newest.deliveries[len(newest.deliveries)-1])
			if err != nil {
				return 0, err
			}
			if len(deliveries) > 0 && (full || filled) {
				// Ignore the error: it recurs when that delivery reaches the head of the queue.
				if next, _, _ := o.launch(ctx, &requests, deliveries, newest.last); next != nil {
					flights, size = append(flights, next), size+next.size
				} else {
					newest.last = nil
				}
				continue
			} else if len(deliveries) > 0 {
				fill = time.After(fillWait)
			}
		}
		filled = false
		select {
		case <-wake:
		case <-fill:
			filled = true
		case <-flights[0].done:
			f := flights[0]
			flights, size = flights[1:], size-f.size
			if f.err != nil {
				return o.flightFailed(f, f == first)
			}
			if err := o.markAllStored(f.attempt, f.deliveries...); err != nil {
				return 0, err
			}
		}
	}
	return 0, nil
}

// mayFollow reports whether another batch may follow newest, given count batches and size bytes in flight.
func (o *Outbox) mayFollow(newest *flight, count, size int) bool {
	return newest.last != nil && count < maxFlights && time.Now().UnixNano() >= o.lockstep.Load() &&
		size < o.core.Net.Status().SendWindow
}

// flightFailed records the failure of a batch. A batch other than the first just starts the next attempt.
func (o *Outbox) flightFailed(f *flight, first bool) (alone int, err error) {
	switch {
	case errors.Is(f.err, fault.Unavailable):
		return 0, o.markDelayed(f.deliveries[0], f.err)
	case first:
		return len(f.deliveries), nil
	case core.IsGone(f.err):
		o.lockstep.Store(time.Now().Add(lockstepFor).UnixNano())
	}
	return 0, nil
}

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
	"github.com/starling-swarm/starling/internal/ident"
)

// A backlog leaves as several batches in flight, as many as the line carries in a round trip. Each is stored
// only if the last message of the one before it is, so no failure or delay can change the order.

const (
	// maxFlights is how many batches may be in flight to one mailbox.
	maxFlights = 32
	// fillWait is how long a batch that is not full waits for more while others are in flight.
	fillWait = 20 * time.Millisecond
	// lockstepFor is how long batches leave one at a time after one has overtaken another, as they do at a
	// leader of an earlier release.
	lockstepFor = time.Minute
)

// A flight is one request with a batch of deliveries.
type flight struct {
	legs []store.Delivery
	size int            // of their sealed bytes
	last *envelope.Hash // of the last one; nil: no batch may follow

	done chan struct{} // closed when those below are set
	path ident.Path
	by   ident.NodeID
	err  error
}

// deliverBatches makes one attempt at a batch and at those that follow it, until one fails or none is left. If
// some deliveries may stand in the way of others it returns how many are to be tried alone.
func (o *Outbox) deliverBatches(ctx context.Context, legs []store.Delivery,
	wake <-chan struct{}) (alone int, err error) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first, alone, err := o.launch(ctx, &requests, legs, nil)
	if first == nil {
		return alone, err
	}
	flights, size, filled := []*flight{first}, first.size, false
	for len(flights) > 0 {
		var fill <-chan time.Time
		if newest := flights[len(flights)-1]; o.mayFollow(newest, len(flights), size) {
			legs, full, err := o.batchAfter(flights[0].legs[0], newest.legs[len(newest.legs)-1])
			if err != nil {
				return 0, err
			}
			if len(legs) > 0 && (full || filled) {
				// An error belongs to a later delivery, which meets it again when it is the first.
				if next, _, _ := o.launch(ctx, &requests, legs, newest.last); next != nil {
					flights, size = append(flights, next), size+next.size
				} else {
					newest.last = nil
				}
				continue
			} else if len(legs) > 0 {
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
			if err := o.markAllStored(f.path, f.by, f.legs...); err != nil {
				return 0, err
			}
		}
	}
	return 0, nil
}

// mayFollow reports whether another batch may leave behind newest, with so many batches and bytes in flight.
func (o *Outbox) mayFollow(newest *flight, count, size int) bool {
	return newest.last != nil && count < maxFlights && time.Now().UnixNano() >= o.lockstep.Load() &&
		size < o.core.Net.Status().SendWindow
}

// flightFailed records the failure of a batch. One that followed another is simply the first of the next attempt.
func (o *Outbox) flightFailed(f *flight, first bool) (alone int, err error) {
	switch {
	case errors.Is(f.err, fault.Unavailable):
		return 0, o.markDelayed(f.legs[0], f.err)
	case first:
		return len(f.legs), nil
	case core.IsGone(f.err):
		o.lockstep.Store(time.Now().Add(lockstepFor).UnixNano())
	}
	return 0, nil
}

package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	// slotLife is how long nodes at least keep a generation's slots after the next one starts, space permitting.
	slotLife = 60 * 24 * time.Hour
	// slotGenerations is the number of recent generations whose slots nodes never evict.
	slotGenerations = 4
)

// leftOut handles a generation, begun by e, that has no slot for this account. That ends the membership unless
// nodes may have dropped the slot. Then the device continues with a later slot or, if it finds none, asks the
// other devices and the admins for keys. The caller must subscribe again.
func (w *worker) leftOut(ctx context.Context, e envelope.Envelope, wish slotRequest,
	key account.Signer) error {
	if err := w.c.hearFromDevices(ctx); err != nil {
		return err
	}
	waiting := w.c.ApplyHandovers(ctx) // before the keys are erased: see keepUnfetched
	if err := waiting[w.id]; err != nil {
		return err
	}
	never, err := w.neverHad(ctx, e, wish, key)
	switch {
	case err != nil:
		return err
	case never:
		return w.end(e, membership.TermRemoved)
	}
	err = w.resume(ctx, key)
	switch {
	case errors.Is(err, fault.Denied) && !w.c.core.Keys.ManyDevices(): // no other device has newer leaf keys
		return w.end(e, membership.TermRemoved)
	case errors.Is(err, fault.Denied), errors.Is(err, fault.NotFound), errors.Is(err, fault.Corrupt):
		return w.end(e, membership.TermOpen)
	}
	return err
}

// neverHad reports whether a missing slot never existed, as opposed to having been evicted. Nodes evict the
// oldest slots first, so the previous slot would be gone too, and they keep those of the newest generations.
func (w *worker) neverHad(ctx context.Context, e envelope.Envelope, wish slotRequest,
	key account.Signer) (bool, error) {
	// A lagging replica may still have an evicted slot.
	_, head, err := w.throughLeader(ctx, key, envelope.RetrieveKey{Namespace: envelope.GroupSlots,
		Key: wish.before})
	if err == nil {
		return true, nil
	}
	if !errors.Is(err, fault.NotFound) {
		return false, err
	}
	if w.c.core.Net.Now().Sub(e.StoredAt.Time()) > slotLife {
		return false, nil
	}
	// Read at least up to the leader's head, after the slot was found missing.
	log, err := w.fetchLog(ctx, key, e.Seq-1, head)
	if err != nil {
		return false, err
	}
	var first, newest ident.GroupGeneration
	for _, e := range log {
		c, err := envelope.DecodeCommit(e.Body)
		if err != nil {
			return false, w.refuse(err)
		}
		if first == 0 {
			first = c.Generation
		}
		newest = max(newest, c.Generation)
	}
	return newest-first < slotGenerations, nil
}

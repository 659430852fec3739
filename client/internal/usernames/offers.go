package usernames

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/username"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An offer gives a name a key that only this account and the recipient will know. The message with that key is queued once the
// name's record has it. Until then metaUnsent marks the name, so that an interrupted offer is finished later.

// Offer offers a name to another account.
func (n *Names) Offer(ctx context.Context, name username.Name, peer ident.AccountID) error {
	unlock, err := n.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := n.markUnsent(name); err != nil {
		return err
	}
	return n.sendOffer(ctx, name, func(h *Holding) {
		n.addKey(h, nil)
		h.State, h.Peer = Offered, peer
	})
}

func (n *Names) markUnsent(name username.Name) error {
	return n.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		metaUnsent.For(string(name)).Set(tx, true)
		return tx.Err()
	})
}

// sendOffer applies f to a name and, if it is offered then, queues the message. The caller holds the lock.
func (n *Names) sendOffer(ctx context.Context, name username.Name, f func(*Holding)) error {
	h, e, refusal := n.alter(ctx, name, f)
	if refusal == nil && h.controls(e.record) != h.newest() {
		refusal = errNotHeld(name)
	}
	if refusal != nil && !errors.Is(refusal, fault.NotFound) && !errors.Is(refusal, fault.Denied) {
		return refusal
	}
	return errors.Join(refusal, n.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		metaUnsent.For(string(name)).Drop(tx)
		if refusal != nil || h.State != Offered {
			return tx.Err()
		}
		offer := &bodyv1.NameOffer{Name: string(name), Seed: h.newest().seed()}
		return n.Hooks.Offered(tx, fx, h.Peer, &bodyv1.Body{Kind: &bodyv1.Body_NameOffer{NameOffer: offer}})
	}))
}

// OffersDue reports whether SendOffers has work.
func (n *Names) OffersDue(tx *store.Tx) bool { return len(metaUnsent.Suffixes(tx)) > 0 }

// SendOffers finishes the offers that were interrupted. Errors: Unavailable.
func (n *Names) SendOffers(ctx context.Context) (failed error) {
	if !core.Load(n.core, n.OffersDue) {
		return nil
	}
	unlock, err := n.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	for _, name := range core.Load(n.core, metaUnsent.Suffixes) {
		failed = errors.Join(failed, n.sendOffer(ctx, username.Name(name), func(*Holding) {}))
	}
	return failed
}

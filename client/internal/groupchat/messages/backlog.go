package messages

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
)

var errOwnSigner = errors.New("a message that mentions everybody needs a request of its own")

// DeliverAll stores sealed messages in a group's mailbox with one request: all of them in order, or none. It leaves
// everything but the plain case to deliver, for example a generation that has just ended.
func (c *Messages) DeliverAll(ctx context.Context, deliveries []store.Delivery) (path ident.Path, err error) {
	id := ident.GroupID(deliveries[0].Peer)
	r := new(envelope.Request)
	if r.Mailbox, err = c.Core.MailboxOf(deliveries[0].Peer); err != nil {
		return path, err
	}
	if err := c.successors.Check(ctx, id); err != nil {
		return path, err
	}
	if err := c.catchUpToRepeat(ctx, deliveries...); err != nil {
		return path, err
	}
	build := func(tx *store.Tx, g *member.Group) (envelope.Op, account.Signer, error) {
		if err := c.CheckRepaired(tx, g); err != nil {
			return nil, nil, err
		}
		if c.Replaced(tx, id) || slices.ContainsFunc(deliveries, tx.Redirected) {
			return nil, nil, errRedirected
		}
		for _, delivery := range deliveries {
			if err := c.checkExcluded(tx, g, delivery); err != nil {
				return nil, nil, err
			}
			if err := c.reseal(tx, g, &delivery, false); err != nil {
				return nil, nil, err
			}
			put := c.storeOf(tx, g, delivery)
			if _, toAll := signerOf(g, put, delivery.Body); toAll {
				return nil, nil, errOwnSigner
			}
			r.Ops = append(r.Ops, put)
		}
		return nil, member.SeedKey{Seed: g.State.WriteKey()}, nil
	}
	var key account.Signer
	var refused error
	if err := c.Core.UpdateLazy(func(tx *store.Tx, _ *core.Effects) error {
		_, key, refused = c.buildForGroup(tx, id, build)
		return tx.Err()
	}); err != nil {
		return path, err
	}
	if refused != nil {
		return path, refused
	}
	if _, path, err = c.Core.Request(ctx, core.PurposeSend, r, key); err != nil {
		return path, err
	}
	return path, c.noteRoom(id, nil)
}

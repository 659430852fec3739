package client

import (
	"cmp"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// This file acts on core.Core.Behind.

// handleContest applies the body that carries a contest, the mark of a deleted account, or a certificate of this account.
func (c *Client) handleContest(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	cert, err := account.DecodeCert(m.Body.GetContest().GetEntry())
	if err != nil || cert.Account != c.core.Me {
		return c.devices.HandleContest(tx, fx, m)
	}
	if !m.Verified && m.From.Approved { // a branch counts only from a contact, whom a new device may not be able to verify yet
		if err := c.in.HoldUnverified(tx, fx, m); err != nil {
			return err
		}
	}
	if !c.core.NoteMissed(tx, fx, cert, m.Sender, m.Verified && m.From.Approved) {
		return tx.Err()
	}
	if errors.Is(c.core.Behind(tx), core.ErrBehind) {
		c.out.ResendAllSince(tx, fx, c.core.ContinuedAt())
	} else {
		c.out.ResendSince(tx, fx, m.Sender.Key(), c.core.ContinuedAt())
	}
	return tx.Err()
}

// contactsAsked is the number of contacts that askWhetherBehind writes to.
const contactsAsked = 8

// askWhetherBehind sends the most recent contacts an empty message if a missing device may have newer keys. Those who reject it
// answer, so that the user usually learns of that before writing.
func (c *Client) askWhetherBehind(tx *store.Tx, fx *core.Effects) error {
	if c.core.ContinuedAt() == 0 || (c.core.Behind(tx) == nil && len(c.devices.Awaited(tx)) == 0) {
		return tx.Err()
	}
	ids, last := c.people.Contacts(tx), map[ident.AccountID]unixms.Time{}
	for _, id := range ids {
		last[id] = tx.LastMessageAt(id.String())
	}
	slices.SortStableFunc(ids, func(a, b ident.AccountID) int { return cmp.Compare(last[b], last[a]) })
	for _, id := range ids[:min(len(ids), contactsAsked)] {
		p, err := c.people.Get(tx, id)
		if err != nil || p.Certs.Deleted() || c.people.Contested(tx, &p.Peer) {
			continue
		}
		if err := c.sendAccepted(tx, &p, unixms.Of(fx.Now)); err != nil {
			return err
		}
		fx.Kick(id)
	}
	return tx.Err()
}

// checkStillBehind releases the queued mail that a new generation has made sendable. If that has added a device instead, the
// contacts have to tell that one too.
func (c *Client) checkStillBehind(tx *store.Tx, fx *core.Effects, a *account.Adoption) error {
	if !c.core.ForgetMissed(tx, fx) {
		return tx.Err()
	}
	fx.Then(c.out.KickAll)
	c.groups.ContinueAllSoon(tx)
	fx.Then(c.groups.KickAll)
	if len(a.Added) > 0 && c.core.Behind(tx) != nil {
		return c.askWhetherBehind(tx, fx)
	}
	return tx.Err()
}

// behindFor is core.Core.BehindFor outside a transaction, for a conversation with another account or a group. The caller's next
// transaction reports a failure of the store.
func (c *Client) behindFor(conversation string) (why error) {
	var peer ident.PeerKey // a group, unless it is an account
	if id, err := ident.ParseAccountID(conversation); err == nil {
		peer = id.Key()
	}
	_ = c.core.View(func(tx *store.Tx) error {
		why = c.core.BehindFor(tx, peer)
		return nil
	})
	return why
}

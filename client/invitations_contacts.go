package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Whoever accepts an invitation sends its token to the maker, whose devices make that account a contact.

// openToken is admission.OpenToken with the keys that the account accepts.
func (c *Client) openToken(token []byte) (until unixms.Time, uses uint16, ok bool) {
	until, uses, ok = admission.OpenToken(c.tokenKey(), token)
	if !ok {
		c.core.Keys.Read(func(s *account.State) { until, uses, ok = admission.OpenToken(s.EarlierTokenKey(), token) })
	}
	return until, uses, ok
}

// greetingDelay is how long after an invitation's expiry its token is honored: the new user may be offline.
const greetingDelay = 7 * 24 * time.Hour

// honorsToken reports whether a token that was presented at a time is that of an invitation with a use left.
func (c *Client) honorsToken(tx *store.Tx, token []byte, at unixms.Time) bool {
	until, uses, ok := c.openToken(token)
	if !ok || at > until.Add(greetingDelay) {
		return false
	}
	if withdrawn := c.core.Millis(tx, devicesync.InvitationWithdrawn, string(token)); withdrawn != 0 && at >= withdrawn {
		return false
	}
	return metaInvited.For(hex.EncodeToString(token)).Get(tx) < uint64(uses)
}

// expectsInvited is the inbox.Expectation of the invitations that the account has made.
func (c *Client) expectsInvited(tx *store.Tx, m *inbox.Claim) bool {
	invited := m.Body.GetInvited()
	return invited != nil && c.honorsToken(tx, invited.GetToken(), m.StoredAt)
}

// A greeting is a token that waits until this device knows whether its invitation still leads to a group.
type greeting struct {
	Token    []byte      `json:"token"`
	StoredAt unixms.Time `json:"stored_at"`
}

// handleInvited approves a sender who presents the token of this account's invitation. Another admin may have revoked its group
// links while this device was off, so settleGreetings decides if it has any.
func (c *Client) handleInvited(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	g := greeting{m.Body.GetInvited().GetToken(), m.Envelope.StoredAt}
	if m.From.Approved || !c.honorsToken(tx, g.Token, g.StoredAt) {
		return tx.Err()
	}
	if r, ok := c.invitationRecord(tx, string(g.Token)); ok && len(r.Groups) > 0 {
		metaGreeting.For(m.Sender.String()).Set(tx, g)
		fx.Then(c.upkeep.wake)
		return tx.Err()
	}
	return c.approveInvited(tx, fx, &m.From, g.Token)
}

func (c *Client) approveInvited(tx *store.Tx, fx *core.Effects, p *people.Person, token []byte) error {
	metaInvited.For(hex.EncodeToString(token)).Add(tx, 1)
	if _, err := c.people.Approve(tx, p, unixms.Of(fx.Now)); err != nil {
		return err
	}
	if err := c.sendAccepted(tx, p, unixms.Of(fx.Now)); err != nil {
		return err
	}
	c.people.Save(tx, *p)
	id := p.Account
	fx.Emit(core.Event{Kind: core.EventContact, Contact: &id})
	fx.Kick(id)
	return tx.Err()
}

// settleGreetings approves the senders of the waiting greetings, unless their invitations have ended without admitting them.
func (c *Client) settleGreetings(ctx context.Context) (failed error) {
	type waiting struct {
		greeting
		sender ident.AccountID
		record invitationRecord
	}
	var all []waiting
	if err := c.core.View(func(tx *store.Tx) error {
		for _, text := range metaGreeting.Suffixes(tx) {
			w := waiting{greeting: metaGreeting.For(text).Get(tx)}
			w.sender, _ = ident.ParseAccountID(text) // handleInvited has written it
			w.record, _ = c.invitationRecord(tx, string(w.Token))
			all = append(all, w)
		}
		return tx.Err()
	}); err != nil {
		return err
	}
	// If there are more than the invitation has uses, the first count.
	slices.SortStableFunc(all, func(a, b waiting) int { return cmp.Compare(a.StoredAt, b.StoredAt) })
	current := map[ident.GroupID]error{}
	for _, w := range all {
		leads, err := c.leadsTo(ctx, w.record, w.sender, current)
		if err == nil {
			err = c.settleGreeting(w.sender, w.greeting, leads)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// leadsTo reports whether one of an invitation's group links is open, or the account is in one of its groups. current has the
// results of catching up with groups.
func (c *Client) leadsTo(ctx context.Context, r invitationRecord, who ident.AccountID, current map[ident.GroupID]error) (bool, error) {
	var failed error
	for _, linked := range r.Groups {
		if _, tried := current[linked.ID]; !tried {
			current[linked.ID] = c.catchUpForGreeting(ctx, linked.ID)
		}
		g, err := c.Group(linked.ID).Get(ctx)
		if err != nil && !errors.Is(err, fault.NotFound) {
			return false, err
		}
		if slices.ContainsFunc(g.Members, func(m GroupMember) bool { return m.Account == who }) {
			return true, nil
		}
		if _, open := linked.in(g); (open || !linked.isKnownTo(g)) && current[linked.ID] == nil {
			return true, nil
		}
		failed = errors.Join(failed, current[linked.ID])
	}
	return false, failed
}

// catchUpForGreeting reads a group's log to its end. It fails only if that may succeed later.
func (c *Client) catchUpForGreeting(ctx context.Context, id ident.GroupID) error {
	ctx, stop := stall.WithTimeout(ctx, linkCheckTimeout)
	defer stop()
	if err := c.groups.CatchUp(ctx, id); ctx.Err() != nil || errors.Is(err, fault.Unavailable) {
		return err
	}
	return nil
}

func (c *Client) settleGreeting(sender ident.AccountID, g greeting, approve bool) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		key := metaGreeting.For(sender.String())
		_, waits := key.Lookup(tx) // another call may have been faster
		key.Drop(tx)
		p, err := c.people.Get(tx, sender)
		if err != nil || !waits || !approve {
			return err
		}
		if p.Approved || c.people.Blocked(tx, sender) || !c.honorsToken(tx, g.Token, g.StoredAt) {
			return tx.Err()
		}
		return c.approveInvited(tx, fx, &p, g.Token)
	})
}

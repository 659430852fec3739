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
		c.core.Keys.Read(func(s *account.State) { until, uses, ok = admission.OpenToken(s.UnmaskedTokenKey(), token) })
	}
	return until, uses, ok
}

// greetingDelay is the grace period for the token of an expired invitation, because the new user may be offline.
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

// presentsToken is the inbox.Credential of the invitations that the account has made.
func (c *Client) presentsToken(tx *store.Tx, m *inbox.Claim) bool {
	invited := m.Body.GetInvited()
	return invited != nil && c.honorsToken(tx, invited.GetToken(), m.StoredAt)
}

// A greeting is a token that waits until this device knows whether its invitation still leads to a group.
type greeting struct {
	Token    []byte      `json:"token"`
	StoredAt unixms.Time `json:"stored_at"`
}

// handleInvited approves a sender who presents the token of this account's invitation. Another admin may have revoked its group
// links while this device was off. If prepareGreetings could not rule that out, settleGreetings decides.
func (c *Client) handleInvited(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	if m.Body.GetInvited().GetPseudonym() != nil {
		return c.notePseudonym(tx, fx, m) // it follows the greeting
	}
	g := greeting{m.Body.GetInvited().GetToken(), m.Envelope.StoredAt}
	if m.From.Approved || !c.honorsToken(tx, g.Token, g.StoredAt) {
		return tx.Err()
	}
	if r, ok := c.invitationRecord(tx, string(g.Token)); ok && len(r.Groups) > 0 {
		stored, _ := c.surveys.Load(string(g.Token))
		if s, ok := stored.(survey); !ok || s.covers < g.StoredAt || !c.leadsTo(tx, s, g, m.Sender) {
			metaGreeting.For(m.Sender.String()).Set(tx, g)
			fx.Then(c.core.Wake)
			return tx.Err()
		}
	}
	return c.approveInvited(tx, fx, &m.From, g.Token)
}

// prepareGreetings surveys the groups of the invitations that some mail presents. Their senders are then contacts before the next
// message is applied, which would otherwise be a request.
func (c *Client) prepareGreetings(ctx context.Context, mail []*inbox.Claim) {
	newest := map[string]unixms.Time{}
	for _, m := range mail {
		if token := string(m.Body.GetInvited().GetToken()); token != "" && m.Body.GetInvited().GetPseudonym() == nil {
			newest[token] = max(newest[token], m.StoredAt)
		}
	}
	for token, at := range newest {
		s := c.surveyGroups(ctx, token)
		s.covers = at
		c.surveys.Store(token, s)
	}
}

func (c *Client) approveInvited(tx *store.Tx, fx *core.Effects, p *people.Person, token []byte) error {
	metaInvited.For(hex.EncodeToString(token)).Add(tx, 1)
	// The host of a club invites hundreds, and writes to few of them.
	if _, err := c.people.ApproveUnlisted(tx, p, unixms.Of(fx.Now)); err != nil {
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

func hasGreetings(tx *store.Tx) bool { return len(metaGreeting.Suffixes(tx)) > 0 }

// settleGreetings approves the senders of the waiting greetings, unless their invitations have ended without admitting them.
func (c *Client) settleGreetings(ctx context.Context) (failed error) {
	type waiting struct {
		greeting
		sender ident.AccountID
	}
	var all []waiting
	if err := c.core.View(func(tx *store.Tx) error {
		for _, text := range metaGreeting.Suffixes(tx) {
			sender, _ := ident.ParseAccountID(text) // handleInvited has written it
			all = append(all, waiting{metaGreeting.For(text).Get(tx), sender})
		}
		return tx.Err()
	}); err != nil {
		return err
	}
	// If there are more than the invitation has uses, the first count.
	slices.SortStableFunc(all, func(a, b waiting) int { return cmp.Compare(a.StoredAt, b.StoredAt) })
	surveys := map[string]survey{}
	for _, w := range all {
		token := string(w.Token)
		if _, ok := surveys[token]; !ok {
			surveys[token] = c.surveyGroups(ctx, token)
		}
		failed = errors.Join(failed, c.settleGreeting(w.sender, w.greeting, surveys[token]))
	}
	return failed
}

// A survey is the state of an invitation's groups after reading their logs to the end.
type survey struct {
	groups map[linkedGroup]Group // without those that could not be read
	failed error
	covers unixms.Time // the greetings that were stored by then
}

func (c *Client) surveyGroups(ctx context.Context, token string) (s survey) {
	var r invitationRecord
	s.failed = c.core.View(func(tx *store.Tx) error {
		r, _ = c.invitationRecord(tx, token)
		return tx.Err()
	})
	s.groups = map[linkedGroup]Group{}
	for _, linked := range r.Groups {
		g, err := c.currentGroup(ctx, linked.ID)
		if err == nil {
			s.groups[linked] = g
		}
		s.failed = errors.Join(s.failed, err)
	}
	return s
}

// currentGroup reads a group's log to its end. It fails only if that may succeed later, and returns zero for an unknown group.
func (c *Client) currentGroup(ctx context.Context, id ident.GroupID) (Group, error) {
	within, stop := stall.WithTimeout(ctx, linkCheckTimeout)
	defer stop()
	if err := c.groups.CatchUp(within, id); err != nil && (within.Err() != nil || errors.Is(err, fault.Unavailable)) {
		return Group{}, err
	}
	g, err := c.Group(id).Get(ctx)
	if errors.Is(err, fault.NotFound) {
		return Group{}, nil
	}
	return g, err
}

// leadsTo reports whether the sender of a greeting is in one of the surveyed groups, or has had a valid link to one.
func (c *Client) leadsTo(tx *store.Tx, s survey, hello greeting, sender ident.AccountID) bool {
	token := string(hello.Token)
	closedBefore := c.core.IsTrue(tx, devicesync.InvitationClosed, token) &&
		c.core.Docs(tx).Written(devicesync.InvitationClosed, token).Wall <= hello.StoredAt
	for linked, g := range s.groups {
		if slices.ContainsFunc(g.Members, func(m GroupMember) bool { return m.Account == sender }) {
			return true
		}
		if _, open := linked.in(g); open || !linked.isKnownTo(g) {
			return true
		}
		// A link also leaves the list when it is used up, or has expired since.
		if g.Status == GroupJoined && !closedBefore && !c.groups.LinkWasRevoked(tx, linked.Serial) {
			return true
		}
	}
	return false
}

func (c *Client) settleGreeting(sender ident.AccountID, g greeting, s survey) error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		approve := c.leadsTo(tx, s, g, sender)
		if !approve && s.failed != nil {
			return s.failed
		}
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

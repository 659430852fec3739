package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// This file has the admins' side of a rejoin; package join has the member's.

// WelcomeBack sends a welcome to each account that asked to rejoin and was readmitted by the commit just
// applied, regardless of which admin made it.
func (c *Admin) WelcomeBack(tx *store.Tx, g *member.Group, b member.Before) error {
	for _, m := range g.State.Members() {
		awaited := !m.Door && slices.ContainsFunc(b.Invites, func(in groups.Invite) bool {
			return c.Standing(in.NotAfter) && slices.Contains(in.Accounts(), m.Account)
		})
		if m.Joined <= b.Index || !g.State.WasMember(m.Account) && !awaited { // a new device also applies first admissions
			continue
		}
		if !member.MarkerBack.For(m.Account).Has(tx, g.ID) {
			continue
		}
		member.MarkerBack.For(m.Account).Drop(tx, g.ID)
		if err := c.SendGroupControl(tx, m.Account, welcomeOf(g)); err != nil {
			return err
		}
	}
	return tx.Err()
}

// FinishReturns queues the readmission of accounts that another admin removed for a rejoin and that also
// asked this admin, in case the other admin goes offline. A readmission that is already committed is skipped
// later. Any other removal cancels the rejoin.
func (c *Admin) FinishReturns(tx *store.Tx, g *member.Group, commit []byte) error {
	d, err := g.State.Describe(commit)
	if err != nil || d.Void || !g.Admin() {
		return nil
	}
	if d.Kind == groups.KindRevokeInvite {
		c.JudgeReturns(tx, g.ID) // refuses the accounts that are no longer invited
	}
	if d.Kind != groups.KindRemove {
		return tx.Err()
	}
	if !d.Change.Return {
		if err := c.refuseReturns(tx, g, member.Targets(d.Change)); err != nil {
			return err
		}
		return c.dropReturns(tx, g.ID, d.Change.Targets)
	}
	if err := c.markRejoining(tx, g.ID, d.Change.Targets); err != nil || d.Author == c.Core.Me {
		return err
	}
	gone := member.Targets(d.Change)
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskReturn || !slices.Contains(gone, ask.Account) {
			continue
		}
		tx.DropGroupAsk(ask.N)
		add, err := g.State.FinishReturn(ask.Account, ask.Body)
		if err != nil || errors.Is(c.CheckCredential(tx, g.ID, add.Adds[0].Member), fault.Denied) {
			continue
		}
		if _, err := c.QueuePending(tx, g.ID, member.WantChange(add)); err != nil {
			return err
		}
	}
	return tx.Err()
}

// markRejoining notes in the pending removals that a rejoin has ended the memberships that they name. Otherwise
// they would count as done, and the accounts would stay.
func (c *Admin) markRejoining(tx *store.Tx, id ident.GroupID, replaced []groups.Target) error {
	for _, row := range tx.GroupChanges(id) {
		w, err := member.DecodePending(row.Want)
		if err != nil {
			return err
		}
		ch, err := groups.DecodeChange(w.Change)
		if err != nil || ch.Kind != groups.KindRemove || ch.Return {
			continue
		}
		for _, t := range ch.Targets {
			if slices.Contains(replaced, t) {
				w.Rejoining = append(w.Rejoining, t.Account)
			}
		}
		if row.Want, err = json.Marshal(w); err != nil {
			return fault.Wrap(fault.Internal, "encode group change", err)
		}
		tx.SaveGroupChange(&row)
	}
	return tx.Err()
}

// dropReturns cancels the pending readmissions of members who have since been removed for good.
func (c *Admin) dropReturns(tx *store.Tx, id ident.GroupID, removed []groups.Target) error {
	for _, row := range tx.GroupChanges(id) {
		w, err := member.DecodePending(row.Want)
		if err != nil {
			return err
		}
		ch, err := groups.DecodeChange(w.Change)
		if err != nil || ch.Kind != groups.KindAdd || len(ch.Adds) != 1 {
			continue // not a rejoin, which always has its own row
		}
		if a := &ch.Adds[0]; slices.Contains(removed, groups.Target{Account: a.Member.Account,
			Joined: a.Replaces}) {
			tx.DropGroupChange(row.N)
		}
	}
	return tx.Err()
}

// refuseReturns answers the stored rejoin requests of accounts that were just removed.
func (c *Admin) refuseReturns(tx *store.Tx, g *member.Group, removed []ident.AccountID) error {
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskReturn || !slices.Contains(removed, ask.Account) {
			continue
		}
		tx.DropGroupAsk(ask.N)
		if err := c.SendGroupControl(tx, ask.Account, refusalOf(tx, g, ask.Account)); err != nil {
			return err
		}
	}
	return tx.Err()
}

// refusalOf returns the answer that tells an account that it was removed. Without keys it cannot find that out.
func refusalOf(tx *store.Tx, g *member.Group, id ident.AccountID) *bodyv1.GroupReturn {
	ended := member.EndedMembership(tx, g, id)
	refusal := &bodyv1.GroupReturn{GroupId: g.ID[:], Ended: ended}
	if g.State.WasMember(id) { // the proof has a key to the log, which only a former member has had before
		refusal.Proof = g.State.ProveRefusal(id, ended)
	}
	return refusal
}

// welcomeOf returns the answer with which a readmitted account locates its slot.
func welcomeOf(g *member.Group) *bodyv1.GroupReturn {
	return &bodyv1.GroupReturn{GroupId: g.ID[:], Welcome: g.State.Welcome()}
}

// ApplyReturnRequest stores or refuses the rejoin request in m, and reports whether it has done either.
func (c *Admin) ApplyReturnRequest(tx *store.Tx, fx *core.Effects, g *member.Group, m *inbox.Mail) (bool, error) {
	from, request := m.Sender, m.Body.GetGroupReturn().GetRequest()
	switch {
	case len(request) == 0:
	case g.Admin() && (g.State.Member(from) != nil || c.StandingInvite(g, from) != nil):
		return true, c.returnAsked(tx, fx, g, from, request, m.Envelope.StoredAt)
	case g.State == nil && g.View.Status == membership.Returning:
		keepReturn(tx, g.ID, from, request, m.Envelope.StoredAt)
		return true, tx.Err()
	case g.Opens() && g.State.Member(from) == nil && member.EndedMembership(tx, g, from) != 0:
		return true, c.answerUnseen(tx, from, refusalOf(tx, g, from))
	case g.Admin() && (c.isSuccessor(tx, g) || c.mayBeUndone(tx, m.Envelope.StoredAt)): // judged at the head of the log
		keepReturn(tx, g.ID, from, request, m.Envelope.StoredAt)
		c.JudgeReturns(tx, g.ID)
		return true, tx.Err()
	}
	return false, nil
}

// openReturn returns the changes that grant an account's rejoin request, and the member that they add. Errors: those of
// groups.State.OpenReturn.
func (c *Admin) openReturn(g *member.Group, id ident.AccountID, request []byte) ([]member.PendingChange, *groups.Member,
	error) {
	if c.StandingInvite(g, id) != nil {
		add, err := g.State.OpenGuestReturn(id, request)
		if err != nil {
			return nil, nil, err
		}
		change := member.WantChange(add)
		change.IfInvited = true
		return []member.PendingChange{change}, add.Adds[0].Member, nil
	}
	remove, add, err := g.State.OpenReturn(id, request)
	if err != nil {
		return nil, nil, err
	}
	return []member.PendingChange{member.WantChange(remove), member.WantChange(add)}, add.Adds[0].Member, nil
}

// returnAsked stores a member's newest rejoin request, held until approveRejoins or an admin approves it.
func (c *Admin) returnAsked(tx *store.Tx, fx *core.Effects, g *member.Group, from ident.AccountID,
	request []byte, storedAt unixms.Time) error {
	waits := false
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != member.AskReturn || ask.Account != from {
			continue
		}
		// Mail that waits for its sender's certificates is applied after later mail.
		if bytes.Equal(ask.Body, request) || ask.At > storedAt {
			return tx.Err()
		}
		tx.DropGroupAsk(ask.N)
		waits = true
	}
	if _, _, err := c.openReturn(g, from, request); errors.Is(err, fault.Exists) {
		return c.answerUnseen(tx, from, welcomeOf(g)) // another admin was faster, or the welcome was lost
	} else if err != nil {
		c.Core.Log.Debug("return not taken", "error", err)
		return tx.Err()
	}
	if !waits {
		c.CountWanted(tx, fx, g, from)
	}
	tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: member.AskReturn, Account: from, Body: request,
		At: storedAt, Held: true})
	c.JudgeReturns(tx, g.ID)
	c.Changed(tx, fx, g.ID)
	return tx.Err()
}

// The limits on the rejoin requests that a device without keys keeps: it cannot tell members from strangers.
const (
	maxKeptReturns = 64
	maxReturnSize  = 4096
)

// keepReturn stores an account's newest rejoin request until this device has the keys to judge it.
func keepReturn(tx *store.Tx, id ident.GroupID, from ident.AccountID, request []byte, storedAt unixms.Time) {
	others := 0
	for _, ask := range tx.GroupAsks(id) {
		switch {
		case ask.Kind != member.AskReturn || ask.Account != from:
			others++
		case ask.At > storedAt:
			return
		default:
			tx.DropGroupAsk(ask.N)
		}
	}
	if others < maxKeptReturns && len(request) <= maxReturnSize {
		tx.AddGroupAsk(&store.GroupAsk{Group: id, Kind: member.AskReturn, Account: from, Body: request, At: storedAt,
			Held: true})
	}
}

// answerUnseen answers a rejoin request that changes nothing, within the limits of inbox.Inbox.MayAnswer. An account
// that gets no answer repeats its request.
func (c *Admin) answerUnseen(tx *store.Tx, to ident.AccountID, r *bodyv1.GroupReturn) error {
	if !c.Inbox.MayAnswer(tx, to) {
		return tx.Err()
	}
	now := c.Core.NowMS()
	body := &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: r}}
	return c.QueueControl(tx, to, body, c.Core.AnswerTime(tx, now), c.Core.CopyDue(tx, now))
}

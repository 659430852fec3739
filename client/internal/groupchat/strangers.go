package groupchat

import (
	"math"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	// maxWaiting limits the pending invitations, separately for approved contacts and for strangers. The
	// oldest is dropped, since anyone can invent groups.
	maxWaiting = 64
	// maxDrawn is how many invitations from one approved contact are accepted automatically within drawnFor.
	// Further ones wait for the user.
	maxDrawn = 16
	drawnFor = 7 * groupDay
)

// mayAutoJoin reports whether an approved contact's invitation may be accepted automatically, and counts it.
func (c *Groups) mayAutoJoin(tx *store.Tx, from ident.AccountID, id ident.GroupID) bool {
	kind, drawn := taskDrawn+from.String(), 0
	for _, e := range tx.GroupTasks() {
		if e.Kind == kind && e.Group != id {
			drawn++
		}
	}
	if drawn >= maxDrawn {
		return false
	}
	c.setTask(tx, id, kind, drawnFor, nil)
	return true
}

// byContact reports whether an invitation is from an approved contact.
func (c *Groups) byContact(tx *store.Tx, raw []byte) bool {
	in, err := groups.DecodeInvitation(raw)
	if err != nil {
		return false
	}
	p, err := c.people.Get(tx, in.Inviter)
	return err == nil && p.Approved
}

// boundWaiting drops the oldest invitations beyond maxWaiting in the class (contact or stranger) of the new
// invitation came, which it keeps.
func (c *Groups) boundWaiting(tx *store.Tx, fx *core.Effects, came *group) error {
	held, ofContact := 1, c.byContact(tx, came.Invitation)
	for _, id := range tx.GroupIDs() { // newest first
		g, err := c.get(tx, id)
		if err != nil {
			return err
		}
		if id == came.ID || Status(g.Status) != Invited || c.byContact(tx, g.Invitation) != ofContact {
			continue
		}
		if held++; held > maxWaiting {
			if err := c.forgetInvitation(tx, fx, g); err != nil {
				return err
			}
		}
	}
	return tx.Err()
}

// DropBlocked drops the unanswered invitations that an account sent while another device had blocked it.
func (c *Groups) DropBlocked(tx *store.Tx, fx *core.Effects, from ident.AccountID) error {
	block := c.people.Block(from)
	if !block.Cuts() {
		return nil
	}
	for _, id := range tx.GroupIDs() {
		g, err := c.get(tx, id)
		if err != nil || Status(g.Status) != Invited || !block.Covers(g.Since) {
			continue
		}
		if in, err := groups.DecodeInvitation(g.Invitation); err != nil || in.Inviter != from {
			continue
		}
		if err := c.forgetInvitation(tx, fx, g); err != nil {
			return err
		}
		if err := c.applyMembership(tx, fx, id); err != nil { // the status from before the invitation
			return err
		}
	}
	return tx.Err()
}

// forgetInvitation drops an invitation. If the account was never a member, it also deletes the group, and the
// conversation if that holds only notices.
func (c *Groups) forgetInvitation(tx *store.Tx, fx *core.Effects, g *group) error {
	c.changed(fx, g.ID)
	if g.Past > 0 {
		g.Status, g.Invitation = string(Removed), nil
		c.save(tx, g)
		return tx.Err()
	}
	rows, err := tx.Messages(store.Query{Conversation: g.ID.String(), Newest: true, Limit: 100})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(rows, func(m store.Message) bool { return !m.Notice }) {
		tx.Clear(g.ID.String(), math.MaxInt64, math.MaxInt64)
		c.convs.ConversationChanged(fx, g.ID.String())
	}
	tx.DropGroup(g.ID)
	delete(c.known, g.ID)
	return tx.Err()
}

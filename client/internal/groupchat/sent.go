package groupchat

import (
	"encoding/binary"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// How far an invitation has come lies in a task of its account that nothing has to be done for. Every
// device of the account that invited finds out by itself: receipts and answers come to all of them, and the
// ID of the message that an invitation travels in follows from the invitation.

// Reach says how far an invitation has come.
type Reach string

// How far invitations come.
const (
	ReachQueued    Reach = "queued"    // it has not left this device
	ReachSent      Reach = "sent"      // the cluster has it
	ReachDelivered Reach = "delivered" // a device of the account has it
	ReachJoined    Reach = "joined"
	ReachDeclined  Reach = "declined"
	ReachFailed    Reach = "failed" // it cannot be delivered, or is over
)

// invitationID is the ID of the message that brings an invitation to an account.
func invitationID(id ident.GroupID, serial uint64, to ident.AccountID) ident.MessageID {
	return noticeID("to "+string(to[:]), id, serial)
}

// openInvite returns the open invitation of an account; nil: there is none.
func (g *group) openInvite(id ident.AccountID) *groups.Invite {
	if g.state == nil {
		return nil
	}
	for _, in := range g.state.Invites() {
		for _, a := range in.Accounts() {
			if a == id {
				return &in
			}
		}
	}
	return nil
}

// noteReach keeps how far the open invitation of an account has come.
func (c *Groups) noteReach(tx *store.Tx, fx *core.Effects, g *group, id ident.AccountID, reach Reach) error {
	in := g.openInvite(id)
	if in == nil {
		return tx.Err()
	}
	tx.SetGroupTask(store.GroupTask{Group: g.ID, Kind: taskSent + id.String(), Due: store.Held,
		Note: append(binary.BigEndian.AppendUint64(nil, in.Serial), reach...)})
	c.changed(fx, g.ID)
	return tx.Err()
}

// reach returns how far an open invitation of an account has come.
func (c *Groups) reach(tx *store.Tx, g *group, id ident.AccountID) Reach {
	in := g.openInvite(id)
	if in == nil {
		return ""
	}
	known := Reach("")
	if e, ok := tx.GroupTask(g.ID, taskSent+id.String()); ok && len(e.Note) > 8 &&
		binary.BigEndian.Uint64(e.Note) == in.Serial {
		known = Reach(e.Note[8:])
	}
	switch {
	case known == ReachDeclined, known == ReachFailed:
		return known
	case in.NotAfter < c.core.NowMS():
		return ReachFailed
	case known != "":
		return known
	case tx.DeliveryPending(id.Key(), invitationID(g.ID, in.Serial, id)):
		return ReachQueued
	}
	return ReachSent
}

// invitationsDelivered applies that a device of an account has messages, and returns those that are no
// invitations.
func (c *Groups) invitationsDelivered(tx *store.Tx, fx *core.Effects, by ident.AccountID,
	ids [][]byte) (rest [][]byte) {
	open := c.invitationsTo(tx, by)
	for _, b := range ids {
		g := open[ident.MessageID(b)]
		if g == nil || c.noteReach(tx, fx, g, by, ReachDelivered) != nil {
			rest = append(rest, b)
		}
	}
	return rest
}

// invitationLost applies that a message can never be delivered: perhaps an invitation.
func (c *Groups) invitationLost(tx *store.Tx, fx *core.Effects, to ident.AccountID,
	id ident.MessageID) error {
	if g := c.invitationsTo(tx, to)[id]; g != nil {
		return c.noteReach(tx, fx, g, to, ReachFailed)
	}
	return tx.Err()
}

// invitationsTo returns the groups that have an open invitation of an account, by the message that brings it.
func (c *Groups) invitationsTo(tx *store.Tx, who ident.AccountID) map[ident.MessageID]*group {
	open := map[ident.MessageID]*group{}
	for _, id := range tx.GroupIDs() {
		g, err := c.get(tx, id)
		if err != nil {
			continue
		}
		if in := g.openInvite(who); in != nil {
			open[invitationID(id, in.Serial, who)] = g
		}
	}
	return open
}

// handleInvitationMail applies an invitation, or the answer to one.
func (c *Groups) handleInvitationMail(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	b := m.Body.GetGroupInvitation()
	if b.GetDeclined() {
		g, err := c.get(tx, ident.GroupID(b.GetGroupId()))
		if errors.Is(err, fault.NotFound) || err == nil && g.state == nil {
			return tx.Err()
		}
		if err != nil {
			return err
		}
		return c.noteReach(tx, fx, g, m.Sender, ReachDeclined)
	}
	if m.From.Approved {
		fx.Delivered(m.Sender, m.ID)
	}
	return c.applyInvitation(tx, fx, m.From, m.Sender, b.GetInvitation())
}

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
	"github.com/starling-swarm/starling/internal/unixms"
)

// The delivery state of an invitation is stored in a marker task for the invitee. Each of the inviter's
// devices tracks it independently: all of them receive the receipts and answers, and the message ID is
// derived from the invitation.

// Reach is the delivery state of an invitation.
type Reach string

// The delivery states of an invitation.
const (
	ReachQueued    Reach = "queued"    // not sent yet
	ReachSent      Reach = "sent"      // stored in the cluster
	ReachDelivered Reach = "delivered" // received by one of the invitee's devices
	ReachJoined    Reach = "joined"
	ReachDeclined  Reach = "declined"
	ReachFailed    Reach = "failed" // undeliverable or expired
)

// invitationID returns the ID of the message that carries an invitation to an account.
func invitationID(id ident.GroupID, serial uint64, to ident.AccountID) ident.MessageID {
	return noticeID("to "+string(to[:]), id, serial)
}

// openInvite returns the open invitation for an account, or nil.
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

// A sentNote is the note of markerSent.
type sentNote struct {
	serial uint64 // of the invitation
	reach  Reach
}

func (n sentNote) encode() []byte {
	return append(binary.BigEndian.AppendUint64(nil, n.serial), n.reach...)
}

func decodeSentNote(b []byte) (sentNote, bool) {
	if len(b) <= 8 {
		return sentNote{}, false
	}
	return sentNote{binary.BigEndian.Uint64(b), Reach(b[8:])}, true
}

// noteReach records the delivery state of an account's open invitation.
func (c *Groups) noteReach(tx *store.Tx, fx *core.Effects, g *group, id ident.AccountID, reach Reach) error {
	in := g.openInvite(id)
	if in == nil {
		return tx.Err()
	}
	markerSent.For(id).SetNote(tx, g.ID, store.Held, sentNote{in.Serial, reach})
	c.changed(fx, g.ID)
	return tx.Err()
}

// notedReach returns what noteReach last recorded for an invitation, or "". ReachQueued means only that this
// device is the one that sends it.
func notedReach(tx *store.Tx, id ident.GroupID, serial uint64, to ident.AccountID) Reach {
	note, ok := markerSent.For(to).Note(tx, id)
	if !ok || note.serial != serial {
		return ""
	}
	return note.reach
}

// reach returns the delivery state of an account's open invitation.
func (c *Groups) reach(tx *store.Tx, g *group, id ident.AccountID) Reach {
	in := g.openInvite(id)
	if in == nil {
		return ""
	}
	known := notedReach(tx, g.ID, in.Serial, id)
	switch {
	case known == ReachDeclined, known == ReachFailed:
		return known
	case in.NotAfter < c.core.NowMS():
		return ReachFailed
	case known == ReachDelivered:
		return known
	case tx.DeliveryPending(id.Key(), invitationID(g.ID, in.Serial, id)):
		return ReachQueued
	}
	return ReachSent
}

// invitationsDelivered applies a delivery receipt to invitations and returns the other message IDs.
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

// invitationLost marks an invitation as failed if the undeliverable message id carried one.
func (c *Groups) invitationLost(tx *store.Tx, fx *core.Effects, to ident.AccountID,
	id ident.MessageID) error {
	if g := c.invitationsTo(tx, to)[id]; g != nil {
		return c.noteReach(tx, fx, g, to, ReachFailed)
	}
	return tx.Err()
}

// invitationsTo returns the groups with an open invitation for an account, keyed by invitation message ID.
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
	in, err := groups.DecodeInvitation(b.GetInvitation())
	if err != nil || m.Sender == c.core.Me || m.Sender != in.Inviter {
		c.in.AcknowledgeUnseen(tx, fx, m, m.ID)
		return tx.Err()
	}
	before := c.statusIn(tx, in.Group)
	err = c.receiveInvitation(tx, fx, m.From, in, heldInvitation{Invitation: b.GetInvitation(),
		Predecessor: b.GetPredecessor(), At: min(m.Envelope.StoredAt, unixms.Of(fx.Now))})
	if c.statusIn(tx, in.Group) == before {
		c.in.AcknowledgeUnseen(tx, fx, m, m.ID)
	} else if m.From.Approved {
		fx.Delivered(m.Sender, m.ID)
	}
	return err
}

func (c *Groups) statusIn(tx *store.Tx, id ident.GroupID) Status {
	g, err := c.get(tx, id)
	if err != nil {
		return Outside
	}
	return g.view.Status
}

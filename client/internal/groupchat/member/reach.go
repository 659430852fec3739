package member

import (
	"encoding/binary"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Reach is the delivery state of an invitation.
type Reach string

// The delivery states of an invitation.
const (
	ReachQueued    Reach = "queued"    // not sent yet
	ReachSent      Reach = "sent"      // stored in the cluster
	ReachDelivered Reach = "delivered" // received by one of the invitee's devices
	ReachJoined    Reach = "joined"
	ReachDeclined  Reach = "declined"
	ReachFailed    Reach = "failed" // undeliverable, expired, or sent to devices that a recovery has replaced
)

// InvitationID returns the ID of the message that carries an invitation to an account.
func InvitationID(id ident.GroupID, serial uint64, to ident.AccountID) ident.MessageID {
	return NoticeID("to "+string(to[:]), id, serial)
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

// NoteReach records the delivery state of an account's open invitation.
func (c *Engine) NoteReach(tx *store.Tx, fx *core.Effects, g *Group, id ident.AccountID, reach Reach) error {
	in := g.OpenInvite(id)
	if in == nil {
		return tx.Err()
	}
	markerSent.For(id).SetNote(tx, g.ID, store.Held, sentNote{in.Serial, reach})
	c.Changed(tx, fx, g.ID)
	return tx.Err()
}

// NotedReach returns what NoteReach last recorded for an invitation, or "". ReachQueued means only that this
// device is the one that sends it.
func NotedReach(tx *store.Tx, id ident.GroupID, serial uint64, to ident.AccountID) Reach {
	note, ok := markerSent.For(to).Note(tx, id)
	if !ok || note.serial != serial {
		return ""
	}
	return note.reach
}

// SentFrom returns when an invitation that is not a standing one was made.
func (c *Engine) SentFrom(in *groups.Invite) unixms.Time { return in.NotAfter.Add(-c.Core.Keep()) }

// KnownReach returns the delivery state of an account's open invitation.
func (c *Engine) KnownReach(tx *store.Tx, g *Group, id ident.AccountID) Reach {
	in := g.OpenInvite(id)
	if in == nil {
		return ""
	}
	switch noted := NotedReach(tx, g.ID, in.Serial, id); {
	case noted == ReachDeclined, noted == ReachFailed:
		return noted
	case in.NotAfter < c.Core.NowMS():
		return ReachFailed
	case noted == ReachDelivered:
		return noted
	case tx.DeliveryPending(id.Key(), InvitationID(g.ID, in.Serial, id)):
		return ReachQueued
	case c.recoveredSince(tx, id, c.SentFrom(in)): // the new device cannot decrypt it
		return ReachFailed
	}
	return ReachSent
}

// recoveredSince reports whether an account is known to have been recovered after t. It goes by the certificates, because the first
// that a device sees of an account cause no event.
func (c *Engine) recoveredSince(tx *store.Tx, id ident.AccountID, t unixms.Time) bool {
	chain, _, _ := c.Chain(tx, id) // without a chain nothing is known
	return chain != nil && chain.First().Kind == account.CertRecover && chain.First().Created > t
}

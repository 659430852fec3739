package groupchat

import (
	"encoding/binary"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
)

// AskForInvitations asks the account's other devices for the invitations that await an answer. The nodes may have
// dropped them while this device was offline.
func (c *Groups) AskForInvitations(tx *store.Tx) {
	c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupMissed, From: c.core.Keys.Device(),
		Group: ident.GroupID{ident.GroupType}})
}

// ShareInvitations calls shareInvitation for each invitation that awaits an answer.
func (c *Groups) ShareInvitations(tx *store.Tx) error {
	for _, id := range tx.GroupIDs() {
		g, err := c.get(tx, id)
		if err != nil {
			return err
		}
		if Status(g.Status) == Invited {
			c.shareInvitation(tx, g)
		}
	}
	return tx.Err()
}

// shareInvitation queues g's invitation for the account's other devices. It came as a direct message, which a
// device that is linked later cannot read.
func (c *Groups) shareInvitation(tx *store.Tx, g *group) {
	c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupInvited, From: c.core.Keys.Device(), Group: g.ID,
		Body: g.packInvitation()})
}

// packInvitation returns arrival u64 | invitation.
func (g *group) packInvitation() []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(g.Since)), g.Invitation...)
}

// applyPackedInvitation applies the result of packInvitation. It is never accepted automatically: the
// device that received it has left it to the user, and shows it even after it has expired.
func (c *Groups) applyPackedInvitation(tx *store.Tx, fx *core.Effects, id ident.GroupID, packed []byte) error {
	raw := cryptobyte.String(packed)
	var since uint64
	if !raw.ReadUint64(&since) {
		return nil
	}
	in, err := groups.DecodeInvitation(raw)
	if err != nil || in.Group != id {
		return nil
	}
	if block := c.people.Block(in.Inviter); block.Cuts() && block.Covers(unixms.Time(since)) {
		return nil // the sibling had not seen the block yet
	}
	g, fresh, err := c.invited(tx, in, raw, trust(c.byContact(tx, raw)), unixms.Time(since))
	if err != nil || !fresh {
		return err
	}
	g.Since = unixms.Time(since)
	c.changed(fx, g.ID)
	return c.holdInvitation(tx, fx, g, in)
}

package groupchat

import (
	"bytes"
	"crypto/sha256"

	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
)

// An invitee learns that its invitation was withdrawn only by trying to join. The device that tried names the
// invitation in the groups document, so that the others stop offering it. It uses a hash, because a forged
// invitation can carry the serial of a valid one.

// recordVoid records that the join with g's invitation failed. Links are skipped: other devices do not hold them.
func (c *Groups) recordVoid(g *group) error {
	in, err := groups.DecodeInvitation(g.Invitation)
	if err != nil || !in.Bound {
		return nil
	}
	hash := sha256.Sum256(g.Invitation)
	return c.core.Docs.Set(c.core.NowMS(), devicesync.GroupVoid, string(g.ID[:]), hash[:])
}

// isVoid reports whether a device of the account failed to join with an invitation.
func (c *Groups) isVoid(id ident.GroupID, invitation []byte) bool {
	recorded, _ := c.core.Docs.Get(devicesync.GroupVoid, string(id[:]))
	hash := sha256.Sum256(invitation)
	return bytes.Equal(recorded, hash[:])
}

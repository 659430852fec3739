package groupchat

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
)

// A device can be lost after it has joined a group, and before it has stored that in the groups document. A sibling
// that tries the same invitation finds the membership in the log. It records it only when it asks the admins to
// rejoin: a device that still awaits the outcome of its own join would discard its keys on reading the record.

// noteFoundJoin remembers the membership because of which a self-join was refused, and whom to ask for a rejoin.
func (c *Groups) noteFoundJoin(tx *store.Tx, g *group, in *groups.Invitation, refusal error) error {
	var member *groups.MemberError
	if !errors.As(refusal, &member) {
		return nil
	}
	tx.SetGroupTask(store.GroupTask{Group: g.ID, Kind: taskFound, Due: store.Held,
		Note: devicesync.Uint(member.Joined)})
	if c.unrecordedJoin(tx, g) == 0 {
		return tx.Err()
	}
	return c.noteInviter(tx, in)
}

// leftFoundJoin reports whether the account has left the membership because of which a self-join was refused. The
// log lists it until an admin confirms the departure, but no sibling will send its keys.
func (c *Groups) leftFoundJoin(g *group, refusal error) bool {
	var member *groups.MemberError
	if !errors.As(refusal, &member) {
		return false
	}
	s, _ := c.membership(g.ID)
	return s.Status == devicesync.GroupLeft && s.Joined >= member.Joined
}

// unrecordedJoin returns the commit that began a membership of which the groups document does not know, or 0.
func (c *Groups) unrecordedJoin(tx *store.Tx, g *group) uint64 {
	if Status(g.Status) != Returning {
		return 0
	}
	found, _ := tx.GroupTask(g.ID, taskFound)
	joined := devicesync.AsUint(found.Note)
	s, _ := c.membership(g.ID)
	if s.Status == devicesync.GroupJoined || s.Status != devicesync.GroupDeclined && s.Joined >= joined {
		return 0
	}
	return joined
}

// recordFoundJoin writes the membership of unrecordedJoin, if there is one, to the groups document.
func (c *Groups) recordFoundJoin(tx *store.Tx, g *group) error {
	s := devicesync.Standing{Status: devicesync.GroupJoined, Joined: c.unrecordedJoin(tx, g)}
	if s.Joined == 0 {
		return nil
	}
	now, subject := c.core.NowMS(), string(g.ID[:])
	if err := c.core.Docs.Set(now, devicesync.GroupStanding, subject, s.Pack()); err != nil {
		return err
	}
	return c.core.Docs.Set(now, devicesync.GroupName, subject, devicesync.Text(g.Name))
}

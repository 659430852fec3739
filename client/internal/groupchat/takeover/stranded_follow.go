package takeover

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
)

// A verdict is the action to take on a held invitation that does not lead to the successor which the account follows.
type verdict int

const (
	ordinary verdict = iota // it is an invitation to a separate group
	rival                   // the same, but never accepted automatically
	pending                 // it waits until the stranded group has a successor
	void
)

// followStranded acts on an invitation that claims to continue a stranded group. in is nil for a reminder.
func (c *TakeOvers) followStranded(ctx context.Context, id ident.GroupID, in *groups.Invitation,
	key *groups.SuccessionKey) (verdict, error) {
	if key.Mailbox() != groups.ContinuationKey(key.Group, c.Core.ClusterFile().RootKey()).Mailbox() {
		return void, nil // it leads to a cluster that was lost too
	}
	var s *stranding
	err := c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := c.Get(tx, id)
		if err == nil {
			s = c.StrandingOf(tx, g)
			// Another device of the inviter may be about to confirm the successor, so the next looks come soon too.
			if note, ok := member.TaskContinue.Note(tx, id); ok && in != nil && s.isAdmin(in.Inviter) {
				note.Invited = c.Core.NowMS()
				member.TaskContinue.SetNote(tx, id, note.Invited, note)
			}
			c.ContinueSoon(tx, id)
		}
		return member.OrNoGroup(err)
	})
	if err != nil || s == nil {
		return void, err
	}
	l, err := c.successors.ReadContinuations(ctx, id, s.Pinned, s.mayBeMember)
	if err != nil {
		return void, err
	}
	if in != nil {
		if err := c.leaveRepudiated(id, l, in.Group); err != nil {
			return void, err
		}
	}
	if _, err := c.followRecords(s, l); err != nil || in == nil {
		return ordinary, err
	}
	records := slices.DeleteFunc(l.Records, func(r successor.Record) bool { return r.Successor != in.Group || r.Unproven })
	if len(records) == 0 && s.isAdmin(in.Inviter) {
		err = c.successors.Adopt(l.Key, in.Inviter, in.Group, nil)
	}
	switch {
	case c.Resolve(id) == id && s.mayBeMember(in.Inviter):
		return pending, err
	case len(records) > 0 && records[len(records)-1].EndedAt != 0:
		return void, err
	}
	return rival, err
}

// leaveRepudiated makes a group stranded again if its successor was founded by a removed device, whose account has since founded
// another. A member that has missed the removal cannot tell before then.
func (c *TakeOvers) leaveRepudiated(stranded ident.GroupID, l *successor.ContinuationLog, other ident.GroupID) error {
	return c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		id, linked := c.Linked(tx, devicesync.GroupSuccessor, stranded)
		founder, repudiated := l.Repudiator(id, other)
		if !linked || !repudiated || founder == c.Core.Me { // for that, see DisownSuccessors
			return tx.Err()
		}
		g, err := c.Get(tx, id)
		if err != nil {
			return member.OrNoGroup(err)
		}
		name := c.NameOf(tx, id, founder)
		c.EmitNotice(tx, fx, g, "a removed device of "+name+" had moved it to the new server, and could read what was written there, "+
			"and write as "+name+": this account now continues in the real group", reason.Of(reason.GroupMovedByRevoked, "name", name))
		return c.DisownFollowed(tx, fx, g, stranded)
	})
}

// strandedOf returns the stranded group that an invitation with a pointer would continue, or false. id is the group for which
// it was held, which may have got a successor since.
func (c *TakeOvers) strandedOf(id ident.GroupID, p successor.Pointer) (stranded ident.GroupID, ok bool) {
	_ = c.Core.View(func(tx *store.Tx) error { // the caller's next transaction reports a failure
		stranded, ok = id, c.Stranded(tx, id)
		if !ok && p.Key.Generation == 0 { // no take-over has such a key
			stranded, ok = c.StrandedPredecessor(tx, id)
		}
		return nil
	})
	return stranded, ok
}

package takeover

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/join"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/successor"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An invitation to a successor, and a reminder, point to the record of its take-over. A device looks there before it
// applies them. An invitation that no take-over bears out is one to a separate group, and leaves the predecessor as it is.

const (
	// maxHeld limits the invitations and reminders that await a look for one group. A device without keys cannot tell
	// members from strangers.
	maxHeld = 8
	// maxMissed limits the consecutive take-overs that a device follows for one of them.
	maxMissed = 8
)

// HeldInvitation is the JSON of taskFollow: an invitation or a reminder.
type HeldInvitation struct {
	Invitation  []byte
	Predecessor []byte // a groups.Welcome
	At          unixms.Time
	Pointer     []byte        `json:",omitempty"` // a successor.Pointer
	Reminder    *heldReminder `json:",omitempty"` // instead of Invitation
}

type heldReminder struct {
	From  ident.AccountID
	Group ident.GroupID
}

// predecessorOf returns the newest group of the conversation that held claims to continue, or nil.
func (c *TakeOvers) predecessorOf(tx *store.Tx, held HeldInvitation) *member.Group {
	var named []ident.GroupID
	if p, ok := successor.DecodePointer(held.Pointer); ok {
		named = append(named, p.Key.Group, p.Origin)
	}
	if welcome, err := groups.DecodeWelcome(held.Predecessor); err == nil {
		named = append(named, welcome.Group)
	}
	for _, id := range named {
		if g, err := c.GetNewest(tx, id); err == nil {
			return g
		}
	}
	return nil
}

// NamedPredecessor returns the group of this account that an invitation or a reminder claims to continue, or nil.
func (c *TakeOvers) NamedPredecessor(tx *store.Tx, body *bodyv1.Body) *member.Group {
	b := body.GetGroupInvitation()
	held := HeldInvitation{Predecessor: b.GetPredecessor(), Pointer: b.GetSuccession()}
	if r := body.GetGroupReturn(); r.GetReminder() {
		held.Pointer = r.GetSuccession()
	}
	return c.predecessorOf(tx, held)
}

// ReceiveInvitation applies an invitation that came as a message, or holds it until its take-over is checked.
func (c *TakeOvers) ReceiveInvitation(tx *store.Tx, fx *core.Effects, from people.Person, in *groups.Invitation,
	held HeldInvitation) error {
	answer := join.ByDefault
	_, known := tx.Group(in.Group)
	switch old := c.predecessorOf(tx, held); {
	case old == nil || !in.Bound:
	case known:
		if c.awaitsAdmission(tx, in.Group) {
			answer = join.BySuccession
		}
	case !c.Followable(tx, old): // no admin has confirmed the account's departure
		answer = join.ByUser
	case c.hold(tx, old, in.Inviter, held):
		return tx.Err()
	}
	return c.join.ApplyInvitation(tx, fx, from, in, held.At, answer)
}

// awaitsAdmission reports whether the account has followed a take-over to a group, and has not yet been a member of it.
func (c *TakeOvers) awaitsAdmission(tx *store.Tx, id ident.GroupID) bool {
	if _, linked := c.Linked(tx, devicesync.GroupPredecessor, id); !linked || c.Proposed(tx, id) {
		return false
	}
	g, err := c.Get(tx, id)
	return err != nil || g.Record.Term.Joined == 0
}

// ReceiveReminder holds a reminder about an unknown group until the record that it points to is read.
func (c *TakeOvers) ReceiveReminder(tx *store.Tx, from ident.AccountID, id ident.GroupID, pointer []byte) error {
	held := HeldInvitation{Pointer: pointer, Reminder: &heldReminder{from, id}}
	if old := c.predecessorOf(tx, held); old != nil && c.Followable(tx, old) && !taskFollow.For(from).Has(tx, old.ID) {
		c.hold(tx, old, from, held)
	}
	return tx.Err()
}

// hold schedules taskFollow, and reports whether there was room.
func (c *TakeOvers) hold(tx *store.Tx, old *member.Group, from ident.AccountID, held HeldInvitation) bool {
	if len(taskFollow.Accounts(tx, old.ID)) >= maxHeld {
		return false
	}
	taskFollow.For(from).SetNote(tx, old.ID, c.Core.NowMS(), held)
	return true
}

// followTakeOver runs taskFollow.
func (c *TakeOvers) followTakeOver(ctx context.Context, e store.GroupTask) error {
	held, _ := taskFollow.Codec.Decode(e.Note) // a malformed note holds nothing
	if err := c.HearFromDevices(ctx); err != nil {
		return err
	}
	in, malformed := groups.DecodeInvitation(held.Invitation)
	found, err := c.lookFor(ctx, e.Group, in, held)
	if err != nil {
		return err
	}
	if found == pending { // see releaseHeld
		return c.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
			tx.SetGroupTask(store.GroupTask{Group: e.Group, Kind: e.Kind, Due: store.Held, Note: e.Note})
			return tx.Err()
		})
	}
	if err := c.successors.AwaitDocuments(ctx); err != nil {
		return err
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, _ *member.Group) error {
		tx.DropGroupTasks(e.Group, e.Kind)
		if r := held.Reminder; r != nil {
			g, err := c.Get(tx, r.Group)
			if err == nil {
				c.join.ApplyReminder(tx, g, r.From)
			}
			return member.OrNoGroup(err)
		}
		if malformed != nil {
			return tx.Err()
		}
		from, err := c.People.Get(tx, in.Inviter)
		if err != nil {
			return nil // invalid account ID
		}
		answer := join.ByDefault
		switch {
		case c.awaitsAdmission(tx, in.Group):
			answer = join.BySuccession
		case found == rival:
			answer = join.ByUser
		case found == void:
			return tx.Err()
		}
		return c.join.ApplyInvitation(tx, fx, from, in, held.At, answer)
	})
}

// lookFor follows the successor that held speaks of. in is its invitation, or nil.
func (c *TakeOvers) lookFor(ctx context.Context, id ident.GroupID, in *groups.Invitation, held HeldInvitation) (verdict, error) {
	if p, ok := successor.DecodePointer(held.Pointer); ok {
		if stranded, ok := c.strandedOf(id, p); ok {
			return c.followStranded(ctx, stranded, in, p.Key)
		}
	}
	if c.IsStranded(id) {
		return rival, nil
	}
	if err := c.lookAlong(ctx, id, held.Pointer); err != nil || in == nil {
		return ordinary, err
	}
	return ordinary, c.followUnrecorded(ctx, id, in, held)
}

// lookAlong follows the take-overs of a group until there is no further one.
func (c *TakeOvers) lookAlong(ctx context.Context, id ident.GroupID, pointer []byte) error {
	p, pointed := successor.DecodePointer(pointer)
	id = c.Resolve(id)
	for range maxMissed {
		var hint *groups.SuccessionKey
		if pointed && p.Key.Group == id {
			hint = p.Key
		}
		if err := c.successors.Look(ctx, id, hint); err != nil {
			return err
		}
		next := c.Resolve(id)
		if next == id {
			break
		}
		id = next
	}
	return nil
}

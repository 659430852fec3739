package member

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Placed is the mailbox position of a newly entered state.
type Placed struct {
	Cursor  envelope.Seq // a commit that precedes all messages that the state can decrypt
	HeadSeq envelope.Seq // the state's head
	Active  unixms.Time  // when an admin last committed before it

	Created  unixms.Time // when the group was
	Readable unixms.Time // from when the state decrypts its messages

	log         []envelope.Envelope
	periods     []period
	entitlement entitlement
	gap         *Gap // see FindGap
}

// PlaceIn returns the position of a state that was entered with log.
func PlaceIn(log []envelope.Envelope, s *groups.State) Placed {
	index, _ := s.Head()
	firstDay := unixms.Time(0).Add(time.Duration(s.Since()) * Day)
	return Placed{Cursor: readFrom(log, s), HeadSeq: log[index-1].Seq, Active: LastActive(log[:index]...),
		periods: periodsOf(log, s), entitlement: entitlementOf(log, s),
		log: log, Created: log[0].StoredAt, Readable: max(firstDay, GenerationStart(log, s.FirstGeneration()).StoredAt)}
}

// Enters reports whether s belongs to a membership that has not ended and whose keys this device lacks.
func (c *Engine) Enters(tx *store.Tx, g *Group, s *groups.State) bool {
	me := s.Member(c.Core.Me)
	return me != nil && g.Record.Enters(me.Joined, me.Sign, c.Local(tx, g))
}

// Enter installs the state of a group that this device has created or joined, or whose keys it was handed. Messages
// that were waiting for keys are sent.
func (c *Engine) Enter(tx *store.Tx, fx *core.Effects, g *Group, s *groups.State, at Placed) error {
	g.State, g.Cursor, g.HeadSeq, g.AdminCursor, g.Tail = s, at.Cursor, at.HeadSeq, 0, nil
	g.Leaving, g.Warning, g.RemovalStands = false, "", false
	MarkerRemoved.Drop(tx, g.ID)
	if box := c.Running(g.ID); box != nil && !box.followsEarly(g) {
		box.Confirmer.Abort() // it follows an earlier membership
	}
	c.SaveState(tx, g)
	fx.Then(c.Inbox.Verify) // a member's mail may have come first
	c.groupStarted(tx, fx, g)
	stranded := c.Stranded(tx, g.ID)
	if !stranded { // its tasks concern its successor
		tx.DropGroupTasks(g.ID)
	}
	setPeriods(tx, g.ID, at.periods)
	c.keepEntered(tx, g, at.log)
	c.setEntitlement(tx, g, at.entitlement)
	c.takeHandovers(tx, g)
	c.dropRequests(tx, g.ID)
	c.NoteActive(tx, fx, g, at.Active)
	c.askForDeletions(tx, fx, g)
	if at.gap != nil {
		c.scheduleGap(tx, g, *at.gap)
	}

	me, now := s.Member(c.Core.Me), c.Core.NowMS()
	if a, ok := g.Record.Attempts[me.Sign]; ok && a.Exposed(c.Local(tx, g)) && me.LeafNumber == firstLeaf {
		c.replaceLeaf(tx, g.ID, firstLeaf, 0, new(uint32(firstLeaf)))
	}
	g.Record.Grant(me.Joined, me.Sign, now)
	if have, _ := c.standing(tx, g.ID); have != (devicesync.Standing{Status: devicesync.GroupJoined, Joined: me.Joined}) {
		err := c.Core.Docs(tx).Set(now, devicesync.GroupJoinedAt, string(g.ID[:]), devicesync.Uint(uint64(now)))
		if err := errors.Join(err, c.RecordName(tx, g.ID, s.Info().Name)); err != nil {
			return err
		}
	}
	if !stranded { // the document may be newer than a state that no log confirms
		if err := c.WriteGroup(tx, g); err != nil {
			return err
		}
	}
	if err := c.Settle(tx, fx, g); err != nil {
		return err
	}
	if err := errors.Join(c.ShareLookout(tx, g), c.setMissedFrom(tx, g.ID, 0), c.Core.SaveDocuments(tx)); err != nil {
		return err
	}
	c.scheduleGroup(tx, g)
	c.JudgeReturns(tx, g.ID)
	c.CheckRecoveriesSoon(tx, g)
	c.Changed(tx, fx, g.ID)
	return tx.Err()
}

// firstLeaf is the number of the leaf key that an attempt holds.
const firstLeaf = 1

// AnnounceKeys sends keys that only this device has to the account's other devices.
func (c *Engine) AnnounceKeys(tx *store.Tx, g *Group) {
	if c.Core.Keys.ManyDevices() {
		c.addHandover(tx, g)
	}
}

// EndTerm notes the end of the membership whose keys this device has. The commit that ends it begins the next
// generation or a later one.
func (g *Group) EndTerm(how membership.Phase) { g.Record.End(g.Joined(), how, g.State.Generation()+1) }

// EraseKeys erases a group's state, and the work that needs it. Handovers stay, because they may belong to a later
// membership. The caller must settle the group.
func (c *Engine) EraseKeys(tx *store.Tx, g *Group) error {
	past := g.State.Generation() + 1
	g.State, g.Leaving, g.Warning = nil, false, ""
	c.SaveState(tx, g)
	tx.DropGroupWork(g.ID)
	c.stopWork(tx, g)
	if !g.Record.Term.Ended() {
		return tx.Err()
	}
	return c.writeSpare(tx, g.ID, past, nil)
}

// stopWork drops the tasks and links of a member, and fails its pending changes.
func (c *Engine) stopWork(tx *store.Tx, g *Group) {
	for kind, rule := range c.rules {
		if rule.needsKeys {
			tx.DropGroupTasks(g.ID, kind)
		}
	}
	for _, l := range tx.GroupLinks(g.ID) {
		tx.DropGroupLink(g.ID, l.Serial)
	}
	for _, ch := range tx.GroupChanges(g.ID) {
		c.forgetChange(tx, ch, fault.New(fault.Denied, "change group", reason.TextNoLongerMember).Because(reason.NotMember))
	}
}

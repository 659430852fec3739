package groupchat

import (
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/unixms"
)

// placed is the mailbox position of a newly entered state.
type placed struct {
	cursor  envelope.Seq // a commit that precedes all messages that the state can decrypt
	headSeq envelope.Seq // the state's head
	active  unixms.Time  // when an admin last committed before it
}

// placeIn returns the position of a state that was entered with log.
func placeIn(log []envelope.Envelope, s *groups.State) placed {
	index, _ := s.Head()
	return placed{cursor: readFrom(log, s), headSeq: log[index-1].Seq, active: lastActive(log[:index]...)}
}

// enters reports whether s belongs to a membership that has not ended and whose keys this device lacks.
func (c *Groups) enters(tx *store.Tx, g *group, s *groups.State) bool {
	me := s.Member(c.core.Me)
	return me != nil && g.record.Enters(me.Joined, me.Sign, c.local(tx, g))
}

// enter installs the state of a group that this device has created or joined, or whose keys it was handed. Messages
// that were waiting for keys are sent.
func (c *Groups) enter(tx *store.Tx, fx *core.Effects, g *group, s *groups.State, at placed) error {
	g.state, g.Cursor, g.HeadSeq, g.AdminCursor, g.Tail = s, at.cursor, at.headSeq, 0, nil
	g.Leaving, g.Warning, g.removalStands = false, "", false
	if w := c.worker(g.ID); w != nil && !w.followsEarly(g) {
		w.confirmer.Abort() // it follows an earlier membership
	}
	c.saveState(tx, g)
	c.groupStarted(tx, fx, g)
	tx.DropGroupTasks(g.ID)
	c.takeHandovers(tx, g)
	c.noteActive(tx, fx, g, at.active)

	me, now := s.Member(c.core.Me), c.core.NowMS()
	if a, ok := g.record.Attempts[me.Sign]; ok && a.Exposed(c.local(tx, g)) && me.LeafNumber == firstLeaf {
		c.replaceLeaf(tx, g.ID, firstLeaf, 0, new(uint32(firstLeaf)))
	}
	g.record.Grant(me.Joined, me.Sign, now)
	if have, _ := c.standing(g.ID); have != (devicesync.Standing{Status: devicesync.GroupJoined, Joined: me.Joined}) {
		err := c.core.Docs.Set(now, devicesync.GroupJoinedAt, string(g.ID[:]), devicesync.Uint(uint64(now)))
		if err := errors.Join(err, c.recordName(g.ID, s.Info().Name)); err != nil {
			return err
		}
	}
	if err := c.writeGroup(g); err != nil {
		return err
	}
	if err := c.settle(tx, fx, g); err != nil {
		return err
	}
	c.scheduleGroup(tx, g)
	c.judgeReturns(tx, g.ID)
	c.checkRecoveriesSoon(tx, g)
	c.changed(fx, g.ID)
	return tx.Err()
}

// firstLeaf is the number of the leaf key that an attempt holds.
const firstLeaf = 1

// announceKeys sends keys that only this device has to the account's other devices.
func (c *Groups) announceKeys(tx *store.Tx, g *group) {
	if c.core.Keys.ManyDevices() {
		c.addHandover(tx, g)
	}
}

// endTerm notes the end of the membership whose keys this device has. The commit that ends it begins the next
// generation or a later one.
func (g *group) endTerm(how membership.Phase) { g.record.End(g.joined(), how, g.state.Generation()+1) }

// eraseKeys erases a group's state, and the work that needs it. Handovers stay, because they may belong to a later
// membership. The caller must settle the group.
func (c *Groups) eraseKeys(tx *store.Tx, g *group) error {
	past := g.state.Generation() + 1
	g.state, g.Leaving, g.Warning = nil, false, ""
	c.saveState(tx, g)
	tx.DropGroupWork(g.ID)
	c.stopWork(tx, g)
	if !g.record.Term.Ended() {
		return tx.Err()
	}
	return c.writeSpare(g.ID, past, nil)
}

// stopWork drops the tasks and links of a member, and fails its pending changes.
func (c *Groups) stopWork(tx *store.Tx, g *group) {
	for kind, rule := range c.rules {
		if rule.needsKeys {
			tx.DropGroupTasks(g.ID, kind)
		}
	}
	for _, l := range tx.GroupLinks(g.ID) {
		tx.DropGroupLink(g.ID, l.Serial)
	}
	for _, ch := range tx.GroupChanges(g.ID) {
		c.forgetChange(tx, ch, fault.New(fault.Denied, "change group", "this account is no longer a member"))
	}
}

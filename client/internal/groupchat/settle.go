package groupchat

import (
	"bytes"
	"errors"
	"math"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/naming"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Package membership decides the account's status in a group. Code that learns a fact adds it to group.record and calls
// settle, which acts on the result. No other code changes a status.

// local returns the facts that belong to this device.
func (c *Groups) local(tx *store.Tx, g *group) membership.Local {
	l := membership.Local{Keep: c.core.Keep(), Leaving: g.Leaving, Replaced: c.replaced(tx, g.ID)}
	c.core.Keys.Read(func(s *account.State) {
		l.Device, l.Generation = s.Device(), s.G()
		for _, d := range s.Devices() {
			l.Devices = append(l.Devices, d.ID)
		}
		for _, t := range s.Tombstones() {
			l.Removal = max(l.Removal, t.At)
		}
	})
	if g.state != nil {
		l.Joined, l.Keys = g.joined(), g.state.Generation()
		l.Unsure = taskCompare.Has(tx, g.ID)
	}
	return l
}

// joined returns the index of the commit that began the membership whose keys this device has.
func (g *group) joined() uint64 {
	if me := g.state.Member(g.state.Self()); me != nil {
		return me.Joined
	}
	return max(g.record.Term.Joined, 1) // the follow loop will detect the removal
}

// derive computes the status and the next actions.
func (c *Groups) derive(tx *store.Tx, g *group) {
	l, now := c.local(tx, g), c.core.NowMS()
	g.record.Tidy(l, now)
	g.view = membership.Derive(g.record, l, now)
	g.next = membership.Next(g.record, l, now)
}

// due returns the attempt of the first action with a verb, and whether there is one.
func (g *group) due(verb membership.Verb) (membership.Attempt, bool) {
	for _, action := range g.next {
		if action.Verb == verb {
			return action.Attempt, true
		}
	}
	return membership.Attempt{}, false
}

// settleAndShare is settle for facts that the account's other devices cannot learn by themselves.
func (c *Groups) settleAndShare(tx *store.Tx, fx *core.Effects, g *group) error {
	g.unshared = true
	return c.settle(tx, fx, g)
}

// settle performs the immediate actions that follow from g's record, schedules the others, and stores the result.
func (c *Groups) settle(tx *store.Tx, fx *core.Effects, g *group) error {
	was := g.view
	if err := c.performImmediate(tx, fx, g); err != nil {
		return err
	}
	if g.view.Status == Outside && g.record.Term.Phase == membership.TermNone && len(g.record.Attempts) == 0 {
		return c.forgetGroup(tx, fx, g)
	}
	if g.view.Status == Joined && was.Status != Joined { // the sibling that asked may stay offline
		if err := c.dropJoinMarks(g.ID, nil); err != nil {
			return err
		}
	}
	c.certifyRequest(tx, g)
	if g.unshared && c.core.Keys.ManyDevices() {
		c.shareRecord(tx, g)
	}
	g.unshared = false
	stored := g.Membership
	g.Membership = g.record.Encode()
	changed := !bytes.Equal(stored, g.Membership) || was.Status != g.view.Status
	c.scheduleNext(tx, g, changed)
	if changed {
		if err := c.announce(tx, fx, g, was, stored); err != nil {
			return err
		}
	}
	return c.writeTerm(tx, g)
}

// maxImmediate bounds the immediate actions of one settle. Each entry of a record causes at most two.
const maxImmediate = 64

func (c *Groups) performImmediate(tx *store.Tx, fx *core.Effects, g *group) error {
	for range maxImmediate {
		c.derive(tx, g)
		if len(g.next) == 0 || !g.next[0].Verb.Immediate() {
			return tx.Err()
		}
		if err := c.perform(tx, fx, g, g.next[0]); err != nil {
			return err
		}
	}
	return fault.New(fault.Corrupt, "update group "+g.ID.Short(), "its membership record does not settle")
}

func (c *Groups) perform(tx *store.Tx, fx *core.Effects, g *group, action membership.Action) error {
	switch action.Verb {
	case membership.EraseKeys: // a sibling has seen the end
		if how := g.record.Term.Phase; how != membership.TermDisbanded { // that notice derives from the commit
			c.groupEnded(tx, fx, g, how, envelope.Envelope{StoredAt: unixms.Of(fx.Now)})
		}
		c.forgetSentChanges(tx, g)
		return c.eraseKeys(tx, g)
	case membership.RecordTerm:
		g.record.Admit(g.joined())
	case membership.Leave:
		g.record.NoteLeft(action.Attempt.ID)
		_, err := c.queuePending(tx, g.ID, pendingChange{Leave: true})
		return err
	case membership.Accept:
		_, err := c.begin(tx, g, action.Attempt.Invitation)
		return err
	case membership.Abandon:
		g.record.Fail(action.Attempt.Invitation.ID, errOldLink.Detail)
	}
	return nil
}

// scheduleNext makes the timers match the actions that the scheduler performs. The group's worker performs the others.
func (c *Groups) scheduleNext(tx *store.Tx, g *group, changed bool) {
	_, seeks := g.due(membership.SeekKeys)
	asking, asks := taskReturn.Note(tx, g.ID)
	switch {
	case !seeks:
		taskAsk.Drop(tx, g.ID)
		taskReturn.Drop(tx, g.ID)
	case !asks || asking < g.record.Term.Index(): // a sibling has the keys of a later term
		c.askAgain(tx, g.ID)
	}
	_, looks := g.due(membership.Look)
	_, withdraws := g.due(membership.Withdraw)
	switch {
	case !looks:
		taskLook.Drop(tx, g.ID)
	case withdraws:
		taskLook.Set(tx, g.ID, c.core.NowMS())
	case changed:
		taskLook.Set(tx, g.ID, c.after(firstLook))
	default:
		taskLook.add(tx, g.ID, c.after(firstLook))
	}
	if seeks || looks {
		c.WakeScheduler()
	}
}

// announce stores g and tells the user what has changed since the view was and the encoded record stored.
func (c *Groups) announce(tx *store.Tx, fx *core.Effects, g *group, was membership.View, stored []byte) error {
	if g.view.Status != was.Status && g.state == nil {
		g.Warning = ""
		if !g.lives() {
			tx.DropGroupWork(g.ID)
		}
	}
	if in := g.invitation(); in != nil {
		g.Name = naming.Clean(in.Name)
	}
	offer := g.view.Offer
	if offer != nil && (was.Offer == nil || was.Offer.ID != offer.ID) {
		g.Since = offer.At
	}
	c.save(tx, g)
	c.changed(fx, g.ID)
	if stored == nil {
		if err := c.succeed(tx, fx, g); err != nil {
			return err
		}
	}
	before, _ := membership.Decode(stored) // a new group has had no attempts
	for id, a := range g.record.Attempts {
		if old, known := before.Attempts[id]; known && old.Failure == "" && a.Failure != "" {
			c.emitNotice(fx, g, "cannot join: "+a.Failure,
				reason.Of(reason.GroupJoinFailed, "cause", errors.New(a.Failure)))
			break
		}
	}
	if offer == nil || was.Status == Invited || was.Status == Waiting { // so that offers cannot flood the conversation
		return tx.Err()
	}
	c.groupInvited(tx, fx, g, offer.Invitation)
	if g.view.Status != Invited {
		return tx.Err()
	}
	return c.boundOffers(tx, fx, g)
}

// invitation returns the invitation that the user is shown, or nil.
func (g *group) invitation() *groups.Invitation {
	var secret []byte
	switch {
	case g.view.Attempt != nil:
		secret = g.view.Attempt.Invitation.Secret
	case g.view.Offer != nil:
		secret = g.view.Offer.Secret
	}
	in, err := groups.DecodeInvitation(secret)
	if err != nil {
		return nil
	}
	return in
}

// forgetGroup deletes a group of which nothing is left to know, and its conversation if that holds only notices.
func (c *Groups) forgetGroup(tx *store.Tx, fx *core.Effects, g *group) error {
	delete(c.known, g.ID)
	if g.Membership == nil { // it was never stored
		return tx.Err()
	}
	rows, err := tx.Messages(store.Query{Conversation: g.ID.String(), Newest: true, Limit: 100})
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(rows, func(m store.Message) bool { return !m.Notice }) {
		tx.Clear(g.ID.String(), math.MaxInt64, math.MaxInt64)
		c.convs.ConversationChanged(fx, g.ID.String())
	}
	tx.DropGroup(g.ID)
	c.changed(fx, g.ID)
	return tx.Err()
}

// CountBusy returns the number of changes, joins, withdrawals and pressing tasks that this device has yet to complete.
func (c *Groups) CountBusy(tx *store.Tx) int {
	n := tx.CountGroupChanges()
	for _, e := range tx.GroupTasks() {
		if c.ruleOf(e).pressing && e.Due <= c.core.NowMS() {
			n++
		}
	}
	for g := range c.stored(tx) {
		_, joins := g.due(membership.SelfJoin)
		_, withdraws := g.due(membership.Withdraw)
		if joins || withdraws || g.view.Status == Waiting && !g.asked() {
			n++
		}
		if due, ok := taskRekey.Due(tx, g.ID); ok && due <= c.core.NowMS() {
			n += len(urgentAsks(tx, g))
		}
	}
	return n
}

// CountAwaitingAdmission returns the number of deliveries to groups whose admins have yet to answer a request to join
// or to rejoin.
func (c *Groups) CountAwaitingAdmission(tx *store.Tx) (n int) {
	for g := range c.stored(tx) {
		if g.asked() || g.view.Status == Returning && g.awaitsWelcome() {
			n += tx.CountGroupDeliveries(g.ID)
		}
	}
	return n
}

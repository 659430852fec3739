package calls

import (
	"bytes"
	"crypto/rand"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

const (
	joinWithin     = 20 * time.Second // until the own join has come back from the group's mailbox
	rejoinWithin   = 2 * time.Minute  // without a relay; the members are invited again when there is one
	rejoinAfter    = time.Second      // the least time between two joins
	reconcileEvery = time.Second      // a member's certificates can arrive without an event
)

// attendance is the state of this device in a group's call. The call is a mesh: of each two devices, the one
// with the lower endpoint invites the other.
type attendance struct {
	group    ident.GroupID
	state    call.State
	reason   call.Reason
	deadline time.Time // of states Connecting and Reconnecting
	joinedAt time.Time

	announced, reconciled time.Time
	again                 bool // a connection was lost, and a join makes its other end try again
	// tried holds which device of an account was last invited or heard, and when.
	tried map[ident.AccountID]presence
}

// isNew reports whether a join is a reason to invite. That of another device always is, even if it is older
// than the goodbye of the device that it replaces.
func (a *attendance) isNew(p presence) bool {
	last := a.tried[p.Account]
	return p.Endpoint != last.Endpoint || p.At > last.At
}

// join prepares the entry into a group's call. tickGroup announces it once there is a relay.
func (c *Call) join(group ident.GroupID) error {
	c.room = &attendance{group: group, state: call.Connecting, deadline: time.Now().Add(joinWithin),
		tried: map[ident.AccountID]presence{}}
	return c.e.core.UpdateLazy(func(tx *store.Tx, fx *core.Effects) error {
		r := c.e.roomOf(tx, group, c.e.core.NowMS())
		switch {
		case !c.e.groups.HasMember(tx, group, c.e.core.Me):
			return fault.New(fault.Denied, "join call", reason.TextNotMember).Because(reason.NotMember)
		case len(r.Present) >= call.MaxParticipants && r.find(c.e.core.Me) < 0:
			return fault.New(fault.Limited, "join call", "%s", call.Full.Text())
		}
		if len(r.Present) == 0 {
			if err := c.e.groups.CheckPost(tx, "start call", group); err != nil {
				return err
			}
		}
		if r.RingsUntil != 0 {
			c.e.silence(tx, fx, r.ID) // also if the attempt fails
		}
		c.avoidRelaysOf(r)
		return tx.Err()
	})
}

func (c *Call) avoidRelaysOf(r room) {
	var others []callwire.NodePrefix
	for _, p := range r.Present {
		if p.Account != c.e.core.Me {
			others = append(others, p.Address.Node)
		}
	}
	c.route.avoid(others...)
}

func (c *Call) tickGroup(address callwire.Address, relayed bool) {
	a, now := c.room, time.Now()
	since := now.Sub(a.announced)
	changed := a.again || address != c.address
	due := since >= joinEvery || (changed && since >= rejoinAfter)
	if relayed && due {
		s := &bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_JOIN, Address: address.Bytes(), Lent: c.route.lends.Load()}
		if !c.announced {
			s.Record = &bodyv1.CallRecord{Group: true, Video: c.video}
		}
		c.announced, c.address, a.announced, a.again = true, address, now, false
		c.broadcast(s)
	}
	switch {
	case a.state == call.Connecting && now.After(a.deadline) && !c.announced:
		c.fail(call.NoRelay, c.route.lastTrouble())
	case a.state == call.Connecting && now.After(a.deadline):
		c.fail(call.Lost, fault.New(fault.Unavailable, "join call", "the group's mailbox does not answer"))
	case a.state == call.Connecting || a.state == call.Ended:
	case relayed:
		a.state, a.deadline = call.Active, now.Add(rejoinWithin)
		if now.Sub(a.reconciled) >= reconcileEvery {
			c.reconcile()
		}
	case now.After(a.deadline):
		c.fail(call.Lost, nil)
	default:
		a.state = call.Reconnecting
	}
}

func (c *Call) broadcast(s *bodyv1.CallSignal) {
	s.CallId, s.From = c.id[:], c.self[:]
	c.e.update(func(tx *store.Tx, fx *core.Effects) error {
		return c.e.groups.QueueSignal(tx, fx, c.room.group, inNotice(s))
	})
}

func (c *Call) leave() {
	if c.announced && c.room.reason != call.Removed {
		c.broadcast(&bodyv1.CallSignal{Kind: bodyv1.CallSignal_KIND_LEAVE})
	}
}

func (c *Call) memberOf(id ident.AccountID) *member {
	if i := slices.IndexFunc(c.members, func(m *member) bool { return m.account == id }); i >= 0 {
		return c.members[i]
	}
	return nil
}

func (c *Call) groupSignalled(from ident.AccountID, s *bodyv1.CallSignal) {
	a, m, now := c.room, c.memberOf(from), time.Now()
	known := m != nil && m.Peer == senderOf(s)
	switch kind := s.GetKind(); {
	case from == c.e.core.Me:
		if senderOf(s) == c.self && a.state == call.Connecting {
			a.state, a.joinedAt, a.deadline = call.Active, now, now.Add(rejoinWithin)
		}
	case kind == bodyv1.CallSignal_KIND_JOIN:
		if known {
			m.moved(addressOf(s))
		}
	case kind == bodyv1.CallSignal_KIND_LEAVE && known:
		m.Fail(now, call.HungUp)
	case kind == bodyv1.CallSignal_KIND_OFFER && bytes.Equal(s.GetTo(), c.self[:]) &&
		(m == nil || m.id != idOf(s)):
		if m != nil {
			m.Fail(now, call.HungUp) // the other end has given up on it
			c.dropEnded()
		}
		m = c.newMember(callstate.Ring(now, c.self, senderOf(s)), from, idOf(s))
		m.invitation, c.members = s, append(c.members, m)
	case kind == bodyv1.CallSignal_KIND_ANSWER && known && m.id == idOf(s):
		c.accepted(m, s)
	default:
		return
	}
	c.reconcile()
}

// reconcile brings the connections in step with the room and with the group's members.
func (c *Call) reconcile() {
	a, me := c.room, c.e.core.Me
	a.reconciled = time.Now()
	var r room
	member, verified := map[ident.AccountID]bool{}, map[ident.AccountID]bool{}
	_ = c.e.core.View(func(tx *store.Tx) error { // a store that fails ends Run
		r = c.e.roomOf(tx, a.group, c.e.core.NowMS())
		check := func(id ident.AccountID) {
			member[id] = c.e.groups.HasMember(tx, a.group, id) && !c.e.people.Blocked(tx, id)
			verified[id] = member[id] && c.e.groups.IsVerified(tx, a.group, id)
		}
		check(me)
		for _, p := range r.Present {
			check(p.Account)
		}
		for _, m := range c.members {
			check(m.account)
		}
		return nil
	})
	switch own := r.find(me); {
	case !member[me]:
		c.fail(call.Removed, nil)
	case a.state == call.Connecting:
	case own >= 0 && r.Present[own].Endpoint != c.self:
		c.fail(call.Elsewhere, nil)
	case own < 0 && len(r.Present) >= call.MaxParticipants:
		c.fail(call.Full, nil)
	}
	if a.state == call.Connecting || a.state == call.Ended {
		return
	}
	if len(r.Present) > 0 {
		c.id, c.video = r.ID, r.Video
	}
	c.avoidRelaysOf(r)
	for _, m := range c.members {
		// A connection that works outlasts its presence: mail can be slow while media is not.
		i := r.find(m.account)
		movedDevice := i >= 0 && r.Present[i].Endpoint != m.Peer
		leftWhileInvited := i < 0 && m.invitation != nil
		if !member[m.account] || movedDevice || leftWhileInvited {
			m.Fail(time.Now(), call.Removed)
		} else if m.invitation != nil && verified[m.account] && m.State == call.Ringing {
			c.accept(m)
		}
	}
	c.dropEnded()
	for _, p := range r.Present {
		if p.Account != me && verified[p.Account] && c.memberOf(p.Account) == nil &&
			bytes.Compare(c.self[:], p.Endpoint[:]) < 0 && a.isNew(p) {
			c.inviteMember(p)
		}
	}
}

func (c *Call) inviteMember(p presence) {
	c.room.tried[p.Account] = p
	var id ident.MessageID
	rand.Read(id[:])
	m := c.newMember(callstate.Dial(time.Now(), c.self, callstate.ConnectWithin), p.Account, id)
	m.Peer, c.members = p.Endpoint, append(c.members, m)
	m.noteLending(p.Lent)
	c.invite(m)
}

func (c *Call) dropEnded() {
	c.members = slices.DeleteFunc(c.members, func(m *member) bool {
		if m.State != call.Ended {
			return false
		}
		if m.Reason == call.Removed {
			delete(c.room.tried, m.account)
		} else if m.link != nil && !m.link.observe().heard.IsZero() {
			heard := c.e.core.NowMS().Add(-time.Since(m.link.observe().heard))
			c.room.tried[m.account] = presence{Endpoint: m.Peer, At: heard}
		}
		c.room.again = c.room.again || !m.Outgoing && m.Reason != call.HungUp && m.Reason != call.Removed
		m.close()
		return true
	})
}

package groupchat

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// addHandover queues a group's keys for the account's other devices and returns the delivery ID.
func (c *Groups) addHandover(tx *store.Tx, g *group) int64 {
	cp := account.GroupCopy{Kind: account.GroupHandover, From: c.core.Keys.Device(), Group: g.ID,
		Body: g.state.Handover()}
	return c.addGroupCopy(tx, cp)
}

// HandOver queues the keys of all groups for the account's other devices, so that a newly linked device need
// not ask for them, and the invitations and rejoin requests that await an answer.
func (c *Groups) HandOver() error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for _, id := range tx.GroupIDs() {
			g, err := c.get(tx, id)
			if err != nil {
				return err
			}
			if g.state != nil && Status(g.Status) == Joined {
				c.addHandover(tx, g)
				c.shareReturns(tx, id)
			}
		}
		return c.ShareInvitations(tx)
	})
}

func (c *Groups) addGroupCopy(tx *store.Tx, cp account.GroupCopy) int64 {
	now := c.core.NowMS()
	leg := store.Delivery{Kind: store.DeliveryGroupCopy, Peer: c.core.Me.Key(), SentAt: now,
		Body: cp.Encode(), Due: now}
	rand.Read(leg.Message[:])
	tx.AddDelivery(&leg)
	c.core.Kick(c.core.Me)
	return leg.ID
}

// applyOwnCopy applies an account.GroupCopy from another device of the account.
func (c *Groups) applyOwnCopy(tx *store.Tx, fx *core.Effects, b []byte, _ unixms.Time) error {
	cp, err := account.DecodeGroupCopy(b)
	if err != nil || cp.From == c.core.Keys.Device() {
		return nil
	}
	g, err := c.get(tx, cp.Group)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	c.WakeScheduler()
	here := g != nil && g.state != nil && Status(g.Status) == Joined
	switch {
	case cp.Kind == account.GroupMissed:
		return c.ShareInvitations(tx)
	case cp.Kind == account.GroupInvited:
		return c.applyPackedInvitation(tx, fx, cp.Group, cp.Body)
	case cp.Kind == account.GroupRejoin:
		c.takeSharedReturn(tx, cp)
		if here {
			c.judgeReturns(tx, cp.Group)
			c.changed(fx, cp.Group)
		}
	case cp.Kind == account.GroupAsk && here:
		c.setTask(tx, cp.Group, taskAnswer, retry.Jitter(0, c.core.Tunables.GroupAnswer), nil)
	case cp.Kind == account.GroupHandover && here:
		tx.DropGroupTasks(cp.Group, taskAnswer) // another device answered first
		switch err := g.state.TakeHandover(cp.Body); {
		case errors.Is(err, fault.Stale):
			// It may belong to a later membership whose first commit this device has not read yet.
			tx.AddGroupHandover(store.GroupHandover{Group: cp.Group, Body: cp.Body})
			return tx.Err()
		case err != nil:
			c.core.Log.Debug("handover not taken", "error", err)
			return tx.Err()
		}
		c.saveState(tx, g)
		c.leafHeard(tx, cp.Group)
	case cp.Kind == account.GroupHandover:
		tx.AddGroupHandover(store.GroupHandover{Group: cp.Group, Body: cp.Body})
	}
	return tx.Err()
}

// takeHandovers adds the leaf keys of the stored handovers to g's state, and drops all but those of other
// memberships and the welcomes, which may belong to one.
func (c *Groups) takeHandovers(tx *store.Tx, g *group) {
	for _, h := range tx.GroupHandovers() {
		if h.Group != g.ID || h.Welcome {
			continue
		}
		if err := g.state.TakeHandover(h.Body); errors.Is(err, fault.Stale) {
			continue
		}
		c.saveState(tx, g)
		tx.DropGroupHandover(h.N)
	}
}

// askDevices asks the account's other devices for a group's keys. If none responds, the account rejoins with
// its spare keys if it has any, and otherwise asks the admins.
func (c *Groups) askDevices(e store.GroupTask) error {
	return c.task(e, func(tx *store.Tx, g *group) error {
		tx.DropGroupTasks(e.Group, taskAsk)
		if g.state != nil || Status(g.Status) != Returning && Status(g.Status) != Waiting {
			return tx.Err()
		}
		spare := len(c.spares(e.Group)) > 0
		wait := c.core.Tunables.GroupAlone
		switch {
		case c.core.Keys.ManyDevices():
			wait = c.core.Tunables.GroupPatience
			c.addKeyRequest(tx, e.Group)
		case spare:
			wait = 0 // a lost device remains an admin until then
		}
		next := taskReturn
		if spare {
			next = taskSpare
		}
		c.setReturnTask(tx, e.Group, next, wait)
		return tx.Err()
	})
}

// stopAwaitingDevices shortens the wait that askDevices began, after the account's other devices were removed.
func (c *Groups) stopAwaitingDevices(tx *store.Tx, id ident.GroupID) {
	for _, kind := range []string{taskSpare, taskReturn} {
		if e, ok := tx.GroupTask(id, kind); ok {
			e.Due = min(e.Due, c.core.NowMS().Add(c.core.Tunables.GroupAlone))
			tx.SetGroupTask(e)
			c.WakeScheduler()
		}
	}
}

// addKeyRequest queues a request to the account's other devices for a group's keys.
func (c *Groups) addKeyRequest(tx *store.Tx, id ident.GroupID) {
	c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupAsk, From: c.core.Keys.Device(), Group: id})
}

// askAgain starts over with asking the other devices for the keys, unless a rejoin with spare keys is under way.
func (c *Groups) askAgain(tx *store.Tx, id ident.GroupID) {
	if _, trying := tx.GroupTask(id, taskSpare); !trying {
		tx.DropGroupTasks(id, taskReturn)
		c.addTask(tx, id, taskAsk, c.core.Tunables.GroupAsk)
	}
}

// answerDevice hands the keys of a group over to a device that asked.
func (c *Groups) answerDevice(e store.GroupTask) error {
	return c.task(e, func(tx *store.Tx, g *group) error {
		tx.DropGroupTasks(e.Group, taskAnswer)
		if g.state != nil && Status(g.Status) == Joined {
			c.addHandover(tx, g)
		}
		return tx.Err()
	})
}

// handed holds the keys with which this account enters a group.
type handed struct {
	key    private.Key // seed of a key that reads its log
	ticket *groups.Ticket
	index  uint64 // a commit that the log must contain, with this hash; 0: none
	hash   [32]byte
}

// applyHandover enters a group with a handover from another device or a welcome from an admin.
func (c *Groups) applyHandover(ctx context.Context, h store.GroupHandover) error {
	given, ok, err := c.ticketOf(h)
	if err != nil {
		return err
	}
	mailbox, merr := account.GroupMailboxOf(h.Group, c.core.Cluster.ID)
	if !ok || merr != nil {
		return c.dropHandover(h)
	}
	w := &worker{c: c, id: h.Group, mailbox: mailbox}
	s, place, err := w.enterWith(ctx, given)
	if errors.Is(err, errKeyUnknown) && c.mayBeLost(ctx) {
		return err
	}
	switch fault.KindOf(err) {
	case fault.Denied, fault.NotFound, fault.Corrupt, fault.Unauthenticated:
		c.core.Log.Debug("handover is unusable", "error", err)
		if h.Welcome {
			if err := c.resumeRejoin(h.Group, given.index); err != nil {
				return err
			}
		}
		return c.dropHandover(h)
	}
	if err != nil {
		return err
	}
	if !c.recorded(h.Group, s) {
		if err := w.c.hearFromDevices(ctx); err != nil {
			return err
		}
	}
	if err := w.keepUnfetched(ctx, s, &place); err != nil {
		return err
	}
	return c.enterHandedOver(h, s, place)
}

// recorded reports whether the groups document knows of the account's membership in s, or of a later one.
func (c *Groups) recorded(id ident.GroupID, s *groups.State) (known bool) {
	c.core.View(func(*store.Tx) error {
		old, ok := c.membership(id)
		me := s.Member(c.core.Me)
		known = ok && me != nil && old.Status != devicesync.GroupDeclined && old.Joined >= me.Joined
		return nil
	})
	return known
}

// ApplyHandovers makes one attempt to apply each stored handover. It returns the errors of the groups for which a
// sibling's handover awaits a retry. Welcomes are left out, because their senders can make them fail indefinitely.
func (c *Groups) ApplyHandovers(ctx context.Context) map[ident.GroupID]error {
	var all []store.GroupHandover
	c.core.View(func(tx *store.Tx) error {
		all = tx.GroupHandovers()
		return nil
	})
	waiting := map[ident.GroupID]error{}
	for _, h := range all {
		err := c.applyHandover(ctx, h)
		if err != nil {
			c.core.Log.Debug("handover waits", "error", err) // the scheduler retries it
		}
		if errors.Is(err, fault.Unavailable) && !h.Welcome {
			waiting[h.Group] = err
		}
	}
	return waiting
}

// ticketOf returns the keys in a handover, or false if the handover is unusable.
func (c *Groups) ticketOf(h store.GroupHandover) (handed, bool, error) {
	if h.Welcome {
		return c.welcomeTicket(h)
	}
	t, err := groups.DecodeHandover(h.Body)
	if err != nil || t.Group() != h.Group {
		return handed{}, false, nil
	}
	return handed{key: t.ReadKey(), ticket: t}, true, nil
}

func (c *Groups) dropHandover(h store.GroupHandover) error {
	return c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		tx.DropGroupHandover(h.N)
		return tx.Err()
	})
}

var errKeyUnknown = fault.New(fault.NotFound, "enter group", "the cluster does not know the group or its key")

// placed is the mailbox position of a newly entered state.
type placed struct {
	cursor  envelope.Seq // a commit that precedes all messages that the state can decrypt
	headSeq envelope.Seq // the state's head
}

// enterWith builds a state from the group's log and the slot that a ticket decrypts.
func (w *worker) enterWith(ctx context.Context, given handed) (*groups.State, placed, error) {
	key, t := seedKey{given.key}, given.ticket
	log, err := w.fetchLog(ctx, key, 0, 0)
	if errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) {
		return nil, placed{}, errKeyUnknown
	}
	if err != nil {
		return nil, placed{}, err
	}
	if n := given.index; n > uint64(len(log)) {
		return nil, placed{}, fault.New(fault.Unavailable, "enter group",
			"the node has %d commits, want at least %d", len(log), n)
	} else if n > 0 && envelope.CommitHash(log[n-1].Body) != given.hash {
		return nil, placed{}, fault.New(fault.Corrupt, "enter group",
			"commit %d differs from the admin's", n)
	}
	bodies := bodies(log)
	refused := error(fault.New(fault.NotFound, "enter group",
		"no commit has a key slot for this account"))
	for i := len(log) - 1; i >= 0; i-- {
		at, ok := t.Locator(log[i].Body)
		if !ok {
			continue
		}
		slot, err := w.fetchSlot(ctx, key, at)
		if err != nil {
			return nil, placed{}, err
		}
		if slot == nil {
			continue
		}
		s, err := groups.Enter(w.c.core.Net.Now(), w.c.core.Cluster.ID, t, nil, bodies, slot)
		if err == nil {
			index, _ := s.Head()
			return s, placed{cursor: readFrom(log, s), headSeq: log[index-1].Seq}, nil
		}
		refused = err
	}
	return nil, placed{}, refused
}

// enterHandedOver installs s, unless its membership has ended or a state at least as recent is installed.
func (c *Groups) enterHandedOver(h store.GroupHandover, s *groups.State, place placed) error {
	err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.get(tx, h.Group)
		if err := orNoGroup(err); err != nil {
			return err
		}
		if g != nil && g.selfJoining() {
			return nil // the join may be in the log, and entering would discard its keys
		}
		tx.DropGroupHandover(h.N)
		me := s.Member(c.core.Me)
		if g != nil && me != nil && g.asksAfter(me.Joined) {
			return tx.Err()
		}
		if stay, here := c.stay(tx, h.Group); me == nil || here && g != nil && g.state != nil &&
			me.Joined <= stay {
			return tx.Err()
		}
		if old, ok := c.membership(h.Group); ok && old.Status != devicesync.GroupDeclined &&
			(old.Joined > me.Joined || old.Joined == me.Joined && old.Status != devicesync.GroupJoined) {
			return tx.Err()
		}
		fresh := c.restoreComebackKeys(tx, h.Group, s) || h.Welcome // the other devices lack these keys
		if err := c.enter(tx, fx, h.Group, s, place.cursor); err != nil {
			return err
		}
		if g, err = c.get(tx, h.Group); err != nil {
			return err
		}
		g.HeadSeq = place.headSeq
		c.save(tx, g)
		c.changed(fx, h.Group)
		if role := s.Admission().LostRole; role != 0 && me.Role < role && h.Welcome {
			c.emitNotice(fx, g, "this account had lost its keys and was readmitted as an ordinary member: "+
				"ask an admin to restore its role of "+string(roleOf(role)))
		}
		if fresh {
			return c.entered(tx, g)
		}
		asked, pending := tx.GroupTask(h.Group, taskAsked)
		if err := c.recordKeysPresent(tx, g); err != nil {
			return err
		}
		if pending { // see askedKeys
			tx.SetGroupTask(asked)
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	c.core.Kick(c.core.Me)
	c.core.Kick(h.Group)
	return nil
}

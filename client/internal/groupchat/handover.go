package groupchat

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// addHandover queues a group's keys for the account's other devices and returns the delivery ID.
func (c *Groups) addHandover(tx *store.Tx, g *group) int64 {
	return c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupHandover, Group: g.ID, Body: g.state.Handover()})
}

// HandOver queues the keys of all groups for the account's other devices, so that a newly linked device need
// not ask for them, and the invitations and rejoin requests that await an answer.
func (c *Groups) HandOver() error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for g := range c.stored(tx) {
			if g.opens() {
				c.addHandover(tx, g)
				c.shareReturns(tx, g.ID)
			}
		}
		return c.ShareRecords(tx)
	})
}

// addGroupCopy queues a copy for the account's other devices and returns the delivery ID.
func (c *Groups) addGroupCopy(tx *store.Tx, cp account.GroupCopy) int64 {
	var message ident.MessageID
	rand.Read(message[:])
	return c.queueCopy(tx, cp, message)
}

func (c *Groups) queueCopy(tx *store.Tx, cp account.GroupCopy, message ident.MessageID) int64 {
	cp.From = c.core.Keys.Device()
	now := c.core.NowMS()
	leg := store.Delivery{Kind: store.DeliveryGroupCopy, Peer: c.core.Me.Key(), Message: message, SentAt: now,
		Body: cp.Encode(), Due: now}
	tx.AddDelivery(&leg)
	c.core.Kick(c.core.Me)
	return leg.ID
}

// copyStored releases the work that waits until a copy is in the account's mailbox.
func (c *Groups) copyStored(tx *store.Tx, leg store.Delivery) {
	cp, err := account.DecodeGroupCopy(leg.Body)
	if err == nil && cp.Kind == account.GroupRecord {
		c.kick(cp.Group)
	}
	c.handoverStored(tx, leg)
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
	here := g != nil && g.opens()
	switch {
	case cp.Kind == account.GroupMissed:
		return c.ShareRecords(tx)
	case cp.Kind == account.GroupRecord:
		if r, err := membership.Decode(cp.Body); err == nil {
			return c.mergeRecord(tx, fx, cp.Group, r)
		}
	case cp.Kind == account.GroupInvited:
		return c.mergeRecord(tx, fx, cp.Group, c.unpackOffer(tx, cp.Group, cp.Body))
	case cp.Kind == account.GroupRejoin:
		c.takeSharedReturn(tx, cp)
		if here {
			c.judgeReturns(tx, cp.Group)
			c.changed(fx, cp.Group)
		}
	case cp.Kind == account.GroupAsk && here:
		taskAnswer.Set(tx, cp.Group, c.after(retry.Jitter(0, c.core.Tunables.GroupAnswer)))
	case cp.Kind == account.GroupHandover && here:
		taskAnswer.Drop(tx, cp.Group) // another device answered first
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

// answerDevice hands the keys of a group over to a device that asked.
func (c *Groups) answerDevice(_ context.Context, e store.GroupTask) error {
	return c.task(e, func(tx *store.Tx, g *group) error {
		taskAnswer.Drop(tx, e.Group)
		if g.opens() {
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
	all, err := c.ticketsOf(h)
	if err != nil {
		return err
	}
	w, err := c.passingWorker(h.Group)
	if err != nil || len(all) == 0 {
		return c.dropHandover(h)
	}
	for _, given := range all {
		s, place, err := w.enterWith(ctx, given)
		if errors.Is(err, errKeyUnknown) && c.mayBeLost(ctx) {
			return err
		}
		switch fault.KindOf(err) {
		case fault.Denied, fault.NotFound, fault.Corrupt, fault.Unauthenticated:
			c.core.Log.Debug("handover is unusable", "error", err)
			continue
		}
		if err != nil {
			return err
		}
		if err := w.keepUnfetched(ctx, s, &place); err != nil {
			return err
		}
		return c.enterHandedOver(h, s, place)
	}
	if h.Welcome {
		if err := c.askAfterWelcome(h.Group, all[0].index); err != nil {
			return err
		}
	}
	return c.dropHandover(h)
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

// ticketsOf returns the keys to try with a handover. There are none if it is unusable.
func (c *Groups) ticketsOf(h store.GroupHandover) ([]handed, error) {
	if h.Welcome {
		return c.welcomeTickets(h)
	}
	t, err := groups.DecodeHandover(h.Body)
	if err != nil || t.Group() != h.Group {
		return nil, nil
	}
	return []handed{{key: t.ReadKey(), ticket: t}}, nil
}

func (c *Groups) dropHandover(h store.GroupHandover) error {
	return c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		tx.DropGroupHandover(h.N)
		return tx.Err()
	})
}

var errKeyUnknown = fault.New(fault.NotFound, "enter group", "the cluster does not know the group or its key")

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
			if err := w.fetchHistoryKeys(ctx, key, t, s, log); err != nil {
				return nil, placed{}, err
			}
			return s, placeIn(log, s), nil
		}
		refused = err
	}
	return nil, placed{}, refused
}

// enterHandedOver installs s, unless its membership has ended or a state at least as recent is installed.
func (c *Groups) enterHandedOver(h store.GroupHandover, s *groups.State, place placed) error {
	err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		tx.DropGroupHandover(h.N)
		g, err := c.getOrNew(tx, h.Group)
		if err != nil || !c.enters(tx, g, s) {
			return err
		}
		fresh := c.restoreComebackKeys(tx, h.Group, s) || h.Welcome // the other devices lack these keys
		if err := c.enter(tx, fx, g, s, place); err != nil {
			return err
		}
		if role := s.Admission().LostRole; role != 0 && s.Member(c.core.Me).Role < role && h.Welcome {
			c.emitNotice(fx, g, "this account had lost its keys and was readmitted as an ordinary member: "+
				"ask an admin to restore its role of "+string(roleOf(role)), reason.Of(reason.GroupRoleLost))
		}
		if fresh {
			c.announceKeys(tx, g)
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

package member

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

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
func (c *Engine) addHandover(tx *store.Tx, g *Group) int64 {
	return c.AddGroupCopy(tx, account.GroupCopy{Kind: account.GroupHandover, Group: g.ID, Body: g.State.Handover()})
}

// HandOver queues the keys of all groups for the account's other devices, so that a newly linked device need
// not ask for them, and the invitations and rejoin requests that await an answer.
func (c *Engine) HandOver(linked ident.DeviceID) error {
	return c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for g := range c.Stored(tx) {
			if g.Opens() {
				if c.Stranded(tx, g.ID) && c.Followable(tx, g) {
					c.addState(tx, g, linked)
				} else {
					c.addHandover(tx, g)
				}
				c.shareReturns(tx, g.ID)
				c.noteLinked(tx, g)
			}
		}
		return c.ShareRecords(tx)
	})
}

// AddGroupCopy queues a copy for the account's other devices and returns the delivery ID.
func (c *Engine) AddGroupCopy(tx *store.Tx, cp account.GroupCopy) int64 {
	var message ident.MessageID
	rand.Read(message[:])
	return c.queueCopy(tx, cp, message)
}

func (c *Engine) queueCopy(tx *store.Tx, cp account.GroupCopy, message ident.MessageID) int64 {
	cp.From = c.Core.Keys.Device()
	now := c.Core.NowMS()
	delivery := store.Delivery{Kind: store.DeliveryGroupCopy, Peer: c.Core.Me.Key(), Message: message, SentAt: now,
		Body: cp.Encode(), Due: now}
	tx.AddDelivery(&delivery)
	c.Core.Kick(c.Core.Me)
	return delivery.ID
}

// CopyStored releases the work that waits until a copy is in the account's mailbox.
func (c *Engine) CopyStored(tx *store.Tx, delivery store.Delivery) {
	cp, err := account.DecodeGroupCopy(delivery.Body)
	if err == nil && cp.Kind == account.GroupRecord {
		c.Kick(cp.Group)
	}
	c.handoverStored(tx, delivery)
}

// takeHandovers adds the leaf keys of the stored handovers to g's state, and drops all but those of other
// memberships and the welcomes, which may belong to one.
func (c *Engine) takeHandovers(tx *store.Tx, g *Group) {
	for _, h := range tx.GroupHandovers() {
		if h.Group != g.ID || h.Welcome {
			continue
		}
		if err := g.State.TakeHandover(h.Body); errors.Is(err, fault.Stale) {
			continue
		}
		c.SaveState(tx, g)
		tx.DropGroupHandover(h.N)
	}
}

// answerDevice hands the keys of a group over to a device that asked.
func (c *Engine) answerDevice(_ context.Context, e store.GroupTask) error {
	return c.UpdateForTask(e, func(tx *store.Tx, g *Group) error {
		taskAnswer.Drop(tx, e.Group)
		if g.Opens() {
			c.addHandover(tx, g)
		}
		return tx.Err()
	})
}

// Handed holds the keys with which this account enters a group.
type Handed struct {
	Key    private.Key // seed of a key that reads its log
	Ticket *groups.EntryKeys
	index  uint64 // a commit that the log must contain, with this hash; 0: none
	hash   [32]byte
}

// applyHandover enters a group with a handover from another device or a welcome from an admin.
func (c *Engine) applyHandover(ctx context.Context, h store.GroupHandover) error {
	all, err := c.entryKeysOf(h)
	if err != nil {
		return err
	}
	box, err := c.Mailbox(h.Group)
	if err != nil || len(all) == 0 || c.IsStranded(h.Group) {
		return c.dropHandover(h)
	}
	for _, given := range all {
		s, place, err := box.EnterWith(ctx, given)
		if errors.Is(err, errKeyUnknown) && c.MayBeLost(ctx) {
			return err
		}
		switch fault.KindOf(err) {
		case fault.Denied, fault.NotFound, fault.Corrupt, fault.Unauthenticated:
			c.Core.Log.Debug("handover is unusable", "error", err)
			continue
		}
		if err != nil {
			return err
		}
		if err := box.keepUnfetched(ctx, s, &place); err != nil {
			return err
		}
		return c.EnterHandedOver(h, s, place)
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
func (c *Engine) ApplyHandovers(ctx context.Context) map[ident.GroupID]error {
	var all []store.GroupHandover
	c.Core.View(func(tx *store.Tx) error {
		all = tx.GroupHandovers()
		return nil
	})
	waiting := map[ident.GroupID]error{}
	for _, h := range all {
		err := c.applyHandover(ctx, h)
		if err != nil {
			c.Core.Log.Debug("handover waits", "error", err) // the scheduler retries it
		}
		if errors.Is(err, fault.Unavailable) && !h.Welcome {
			waiting[h.Group] = err
		}
	}
	return waiting
}

// entryKeysOf returns the keys to try with a handover. There are none if it is unusable.
func (c *Engine) entryKeysOf(h store.GroupHandover) ([]Handed, error) {
	if h.Welcome {
		return c.welcomeKeys(h)
	}
	t, err := groups.DecodeHandover(h.Body)
	if err != nil || t.Group() != h.Group {
		return nil, nil
	}
	return []Handed{{Key: t.ReadKey(), Ticket: t}}, nil
}

func (c *Engine) dropHandover(h store.GroupHandover) error {
	return c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		tx.DropGroupHandover(h.N)
		return tx.Err()
	})
}

var errKeyUnknown = fault.New(fault.NotFound, "enter group", "the cluster does not know the group or its key")

// EnterWith builds a state from the group's log and the slot that the entry keys decrypt.
func (box *Mailbox) EnterWith(ctx context.Context, given Handed) (*groups.State, Placed, error) {
	key, t := SeedKey{Seed: given.Key}, given.Ticket
	log, err := box.FetchLog(ctx, key, 0, 0)
	if errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) {
		return nil, Placed{}, errKeyUnknown
	}
	if err != nil {
		return nil, Placed{}, err
	}
	if n := given.index; n > uint64(len(log)) {
		return nil, Placed{}, fault.New(fault.Unavailable, "enter group",
			"the node has %d commits, want at least %d", len(log), n)
	} else if n > 0 && envelope.CommitHash(log[n-1].Body) != given.hash {
		return nil, Placed{}, fault.New(fault.Corrupt, "enter group",
			"commit %d differs from the admin's", n)
	}
	bodies := Bodies(log)
	refused := error(fault.New(fault.NotFound, "enter group",
		"no commit has a key slot for this account"))
	for _, l := range slices.Backward(log) {
		at, ok := t.Locator(l.Body)
		if !ok {
			continue
		}
		slot, err := box.FetchSlot(ctx, key, at)
		if err != nil {
			return nil, Placed{}, err
		}
		if slot == nil {
			continue
		}
		s, err := groups.Enter(box.c.Core.Net.Now(), box.c.Core.Cluster.ID, t, nil, bodies, slot)
		if err == nil {
			if err := box.FetchHistoryKeys(ctx, key, t, s, log); err != nil {
				return nil, Placed{}, err
			}
			return s, PlaceIn(log, s), nil
		}
		refused = err
	}
	return nil, Placed{}, refused
}

// EnterHandedOver installs s, unless its membership has ended or a state at least as recent is installed.
func (c *Engine) EnterHandedOver(h store.GroupHandover, s *groups.State, place Placed) error {
	err := c.Core.Update(func(tx *store.Tx, fx *core.Effects) error {
		tx.DropGroupHandover(h.N)
		g, err := c.GetOrNew(tx, h.Group)
		if err != nil || !c.Enters(tx, g, s) {
			return err
		}
		if h.Welcome {
			if err := c.FindGap(tx, g, &place); err != nil {
				return err
			}
		}
		fresh := c.restoreComebackKeys(tx, h.Group, s) || h.Welcome // the other devices lack these keys
		if err := c.Enter(tx, fx, g, s, place); err != nil {
			return err
		}
		if role := s.Admission().LostRole; role != 0 && s.Member(c.Core.Me).Role < role && h.Welcome {
			c.EmitNotice(tx, fx, g, "this account had lost its keys and was readmitted as an ordinary member: "+
				"ask an admin to restore its role of "+string(RoleOf(role)), reason.Of(reason.GroupRoleLost))
		}
		if fresh {
			c.AnnounceKeys(tx, g)
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	c.Core.Kick(c.Core.Me)
	c.Core.Kick(h.Group)
	return nil
}

// ApplyOwnCopy applies an account.GroupCopy from another device of the account.
func (c *Engine) ApplyOwnCopy(tx *store.Tx, fx *core.Effects, b []byte, _ unixms.Time) error {
	cp, err := account.DecodeGroupCopy(b)
	if err != nil || cp.From == c.Core.Keys.Device() {
		return nil
	}
	g, err := c.Get(tx, cp.Group)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	c.WakeScheduler()
	here := g != nil && g.Opens()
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
			c.JudgeReturns(tx, cp.Group)
			c.Changed(tx, fx, cp.Group)
		}
	case cp.Kind == account.GroupAsk && here:
		taskAnswer.Set(tx, cp.Group, c.After(retry.Jitter(0, c.Core.Tunables.GroupAnswer)))
	case cp.Kind == account.GroupState:
		return c.takeStatePart(tx, fx, cp.Group, cp.Body)
	case cp.Kind == account.GroupHandover && here:
		taskAnswer.Drop(tx, cp.Group) // another device answered first
		switch err := g.State.TakeHandover(cp.Body); {
		case errors.Is(err, fault.Stale):
			// It may belong to a later membership whose first commit this device has not read yet.
			tx.AddGroupHandover(store.GroupHandover{Group: cp.Group, Body: cp.Body})
			return tx.Err()
		case err != nil:
			c.Core.Log.Debug("handover not taken", "error", err)
			return tx.Err()
		}
		c.SaveState(tx, g)
		c.leafHeard(tx, cp.Group)
	case cp.Kind == account.GroupHandover:
		tx.AddGroupHandover(store.GroupHandover{Group: cp.Group, Body: cp.Body})
	}
	return tx.Err()
}

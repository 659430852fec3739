package groupchat

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A device that lacks the keys of a member first asks the account's other devices. If none answers, as after a recovery
// from the phrase, the only admin rejoins by itself (spare.go). Any other member sends direct messages to the admins
// listed in the groups document. An admin's device removes the account, adds it again with new keys, and sends a welcome
// that locates its slot (readmit.go). An admin must grant any higher role again.

const (
	// returnAgain is how long an account waits before it asks the admins once more.
	returnAgain = 24 * time.Hour
	// maxWelcomes limits the pending welcomes per group.
	maxWelcomes = 8
)

// askDevices asks the account's other devices for a group's keys. If none responds, the account rejoins with
// its spare keys if it has any, and otherwise asks the admins.
func (c *Groups) askDevices(_ context.Context, e store.GroupTask) error {
	return c.task(e, func(tx *store.Tx, g *group) error {
		taskAsk.Drop(tx, e.Group)
		if _, seeks := g.due(membership.SeekKeys); !seeks {
			return tx.Err()
		}
		spare := len(c.spares(e.Group)) > 0
		wait := c.core.Tunables.GroupAlone
		switch {
		case c.core.Keys.ManyDevices():
			wait = c.core.Tunables.GroupPatience
			c.addKeyRequest(tx, e.Group)
		case spare, c.recoveredAlone():
			wait = 0 // a lost device keeps its access until then
		}
		c.scheduleRejoin(tx, g, wait)
		return tx.Err()
	})
}

// recoveredAlone reports whether the account's newest generation is a recovery that has excluded all other devices. No
// handover can be on its way then.
func (c *Groups) recoveredAlone() (alone bool) {
	c.core.Keys.Read(func(s *account.State) {
		chain, ok := s.Chain()
		alone = ok && chain.Head().ReplacesDevices()
	})
	return alone
}

// stopAwaitingDevices shortens the wait that askDevices began, after the account's other devices were removed.
func (c *Groups) stopAwaitingDevices(tx *store.Tx, id ident.GroupID) {
	by := c.after(c.core.Tunables.GroupAlone)
	if taskSpare.hasten(tx, id, by) {
		c.WakeScheduler()
	}
	if taskReturn.hasten(tx, id, by) {
		c.WakeScheduler()
	}
}

// addKeyRequest queues a request to the account's other devices for a group's keys.
func (c *Groups) addKeyRequest(tx *store.Tx, id ident.GroupID) {
	c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupAsk, Group: id})
}

// askAgain starts over with asking the other devices for the keys, unless a rejoin with spare keys is under way.
func (c *Groups) askAgain(tx *store.Tx, id ident.GroupID) {
	if !taskSpare.Has(tx, id) {
		taskReturn.Drop(tx, id)
		wait := c.core.Tunables.GroupAsk
		if c.recoveredAlone() {
			wait = 0
		}
		taskAsk.add(tx, id, c.after(wait))
	}
}

// askAdmins sends a rejoin request to every admin listed in the groups document.
func (c *Groups) askAdmins(ctx context.Context, e store.GroupTask) error {
	// Another device may have rejoined while this one was offline. The request would replace those keys.
	if err := c.hearFromDevices(ctx); err != nil {
		return err
	}
	waiting := c.ApplyHandovers(ctx)
	if err := waiting[e.Group]; err != nil {
		return err
	}
	return c.runIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *group) error {
		taskReturn.Drop(tx, e.Group)
		if _, seeks := g.due(membership.SeekKeys); !seeks {
			return tx.Err()
		}
		keys, err := c.rejoinKeys(tx, g)
		if err != nil {
			return err
		}
		admins := c.groupAdmins(e.Group)
		for _, id := range admins {
			if err := c.askAdmin(tx, id, e.Group, keys); err != nil {
				return err
			}
		}
		if c.core.Keys.ManyDevices() { // the last request to them, or its answer, may have expired
			c.addKeyRequest(tx, e.Group)
		}
		c.scheduleRejoin(tx, g, returnAgain+retry.Jitter(0, time.Hour))
		g.Warning = "no reachable device of this account has the group's keys: the admins were asked to " +
			"admit the account again"
		if len(admins) == 0 {
			g.Warning = "no reachable device of this account has the group's keys, and the group has no " +
				"other admin: only a device that still has the keys can restore access"
		}
		c.save(tx, g)
		return c.settleAndShare(tx, fx, g)
	})
}

// rejoinKeys returns the keys for a rejoin request that is about to be sent. All devices repeat it with the same ones.
func (c *Groups) rejoinKeys(tx *store.Tx, g *group) (*groups.Keys, error) {
	if a := g.record.CurrentRejoin(c.local(tx, g), c.core.NowMS()); a != nil {
		g.record.Touch(a.ID, c.core.NowMS())
		return groups.UnmarshalKeys(a.Keys)
	}
	a, err := c.begin(tx, g, membership.Invitation{})
	if err != nil {
		return nil, err
	}
	return groups.UnmarshalKeys(a.Keys)
}

// awaitsWelcome reports whether an admin may still grant a rejoin request of the account.
func (g *group) awaitsWelcome() bool { return len(g.record.Candidates(true)) > 0 }

// noteAdmin adds the creator of an invitation to the admins whom the account can ask to rejoin.
func (c *Groups) noteAdmin(id ident.GroupID, admin ident.AccountID) error {
	if admin == c.core.Me {
		return nil
	}
	if err := c.core.Docs.Add(devicesync.GroupAdmins, string(id[:]), admin[:]); !errors.Is(err, fault.Limited) {
		return err
	}
	return nil
}

// scheduleRejoin schedules taskSpare if the account has spare keys, and otherwise taskReturn.
func (c *Groups) scheduleRejoin(tx *store.Tx, g *group, after time.Duration) {
	if len(c.spares(g.ID)) == 0 {
		c.scheduleReturn(tx, g, after)
		return
	}
	taskSpare.Set(tx, g.ID, c.after(after))
	c.WakeScheduler()
}

// scheduleReturn schedules taskReturn.
func (c *Groups) scheduleReturn(tx *store.Tx, g *group, after time.Duration) {
	taskReturn.SetNote(tx, g.ID, c.after(after), g.record.Term.Index())
	c.WakeScheduler()
}

// groupAdmins returns a group's other admins according to the groups document.
func (c *Groups) groupAdmins(id ident.GroupID) (out []ident.AccountID) {
	for _, b := range c.core.Docs.Elements(devicesync.GroupAdmins, string(id[:])) {
		if len(b) == len(c.core.Me) && !bytes.Equal(b, c.core.Me[:]) && len(out) < devicesync.MaxGroupAdmins {
			out = append(out, ident.AccountID(b))
		}
	}
	return out
}

func (c *Groups) askAdmin(tx *store.Tx, admin ident.AccountID, id ident.GroupID, keys *groups.Keys) error {
	credential, err := c.groupCredential(id, keys.SignPublic())
	if err != nil {
		return err
	}
	return c.sendGroupControl(tx, admin, &bodyv1.GroupReturn{GroupId: id[:], Request: groups.NewReturn(id,
		c.core.Me, keys, credential)})
}

func (c *Groups) sendGroupControl(tx *store.Tx, to ident.AccountID, r *bodyv1.GroupReturn) error {
	return c.sendControl(tx, to, &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: r}})
}

// sendControl queues a direct message that no conversation shows.
func (c *Groups) sendControl(tx *store.Tx, to ident.AccountID, b *bodyv1.Body) error {
	return c.queueControl(tx, to, b, c.core.NowMS(), c.core.NowMS())
}

// answerUnseen answers a rejoin request that changes nothing, within the limits of inbox.Inbox.MayAnswer. An account
// that gets no answer repeats its request.
func (c *Groups) answerUnseen(tx *store.Tx, to ident.AccountID, r *bodyv1.GroupReturn) error {
	if !c.in.MayAnswer(tx, to) {
		return tx.Err()
	}
	now := c.core.NowMS()
	body := &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: r}}
	return c.queueControl(tx, to, body, c.core.AnswerTime(now), c.core.CopyDue(now))
}

func (c *Groups) queueControl(tx *store.Tx, to ident.AccountID, b *bodyv1.Body, sentAt, due unixms.Time) error {
	body, err := proto.Marshal(b)
	if err != nil {
		return err
	}
	leg := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: sentAt, Body: body, Due: due}
	rand.Read(leg.Message[:])
	tx.AddDelivery(&leg)
	c.core.Kick(to)
	return tx.Err()
}

// applyRejoin applies a member's rejoin request or an admin's answer.
func (c *Groups) applyRejoin(tx *store.Tx, fx *core.Effects, m *inbox.Mail) error {
	from, r := m.Sender, m.Body.GetGroupReturn()
	g, err := c.get(tx, ident.GroupID(r.GetGroupId()))
	if err != nil {
		return orNoGroup(err)
	}
	if handled, err := c.applyReturnRequest(tx, fx, g, m); handled {
		return err
	}
	return c.applyAnswer(tx, fx, g, from, r)
}

// applyAnswer applies an admin's welcome or refusal.
func (c *Groups) applyAnswer(tx *store.Tx, fx *core.Effects, g *group, from ident.AccountID, r *bodyv1.GroupReturn) error {
	switch {
	case !g.awaitsWelcome() || !slices.Contains(c.groupAdmins(g.ID), from):
	case r.GetEnded() != 0:
		return c.applyRefusal(tx, fx, g, r.GetEnded())
	case len(r.GetWelcome()) > 0:
		waiting := 0
		for _, h := range tx.GroupHandovers() {
			if h.Group == g.ID && h.Welcome {
				waiting++
			}
		}
		if waiting < maxWelcomes {
			tx.AddGroupHandover(store.GroupHandover{Group: g.ID, Welcome: true, Body: r.GetWelcome()})
			c.WakeScheduler()
		}
	}
	return tx.Err()
}

// applyRefusal applies an admin's answer that the membership which began with commit joined has ended. The request's
// keys stay, because the admin may have seen only the removal with which another began the rejoin.
func (c *Groups) applyRefusal(tx *store.Tx, fx *core.Effects, g *group, joined uint64) error {
	if g.state != nil {
		return nil // the log will show it
	}
	_, sought := g.due(membership.SeekKeys)
	g.record.Refuse(joined)
	if err := c.settleAndShare(tx, fx, g); err != nil {
		return err
	}
	if _, seeks := g.due(membership.SeekKeys); sought && !seeks {
		n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_REMOVED, Members: [][]byte{c.core.Me[:]}}
		c.notice(tx, fx, g, noticeID("end", g.ID, joined), n, c.core.NowMS(), g.Cursor)
	}
	return tx.Err()
}

// askAfterWelcome starts over after a welcome for keys that the account lacks, once for each head of the log. An admin
// has granted another request, and has dropped this one as outdated, or refused it between the two commits.
func (c *Groups) askAfterWelcome(id ident.GroupID, head uint64) error {
	return c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.get(tx, id)
		if err != nil || g.state != nil || g.record.Term.Ended() || head <= g.welcomed {
			return orNoGroup(err)
		}
		g.welcomed = head
		if _, err := c.rejoinKeys(tx, g); err != nil { // a new attempt outranks a refusal
			return err
		}
		taskReturn.Drop(tx, id)
		return c.settle(tx, fx, g)
	})
}

// welcomeTickets returns the keys with which an admin's welcome may let the account enter a group.
func (c *Groups) welcomeTickets(h store.GroupHandover) (all []handed, err error) {
	w, err := groups.DecodeWelcome(h.Body)
	if err != nil || w.Group != h.Group {
		return nil, nil
	}
	err = c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, h.Group)
		if err != nil {
			return orNoGroup(err)
		}
		for _, a := range g.record.Candidates(true) {
			if keys, err := groups.UnmarshalKeys(a.Keys); err == nil {
				all = append(all, handed{key: w.ReadKey(), ticket: keys.Ticket(h.Group, c.core.Me), index: w.HeadIndex,
					hash: w.HeadHash})
			}
		}
		return nil
	})
	if err != nil {
		return nil, core.WrapStoreError(err)
	}
	return all, nil
}

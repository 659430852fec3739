package groupchat

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An account restored from its phrase alone knows its groups but has none of their keys. As the only admin it
// rejoins by itself (spare.go). Otherwise it sends direct messages to the admins listed in the groups
// document. An admin's device removes the account, adds it again with new keys, and sends a welcome that
// locates its slot. An admin must grant any higher role again.

const (
	// returnAgain is how long an account waits before it asks the admins once more.
	returnAgain = 24 * time.Hour
	// maxWelcomes limits the pending welcomes per group.
	maxWelcomes = 8
)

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
	return c.task(e, func(tx *store.Tx, g *group) error {
		tx.DropGroupTasks(e.Group, taskReturn)
		if err := c.recordFoundJoin(tx, g); err != nil {
			return err
		}
		if s, ok := c.membership(e.Group); g.state != nil || !ok || s.Status != devicesync.GroupJoined ||
			c.reinvited(g) {
			return tx.Err()
		}
		admins := c.groupAdmins(e.Group)
		g.Warning = "no reachable device of this account has the group's keys: the admins were asked to " +
			"admit the account again"
		if len(admins) == 0 {
			g.Warning = "no reachable device of this account has the group's keys, and the group has no " +
				"other admin: only a device that still has the keys can restore access"
		}
		// If a welcome may have expired, the keys may have been admitted and replaced, and they admit only once.
		askedLife := 2 * c.core.Keep() // of a request and then of its welcome
		asked, ok := tx.GroupTask(e.Group, taskAsked)
		if !ok || c.core.NowMS().Sub(asked.Due.Add(-askedLife)) >= content.ShortestTTL*time.Second {
			g.Keys = nil
		}
		keys, err := g.returnKeys()
		if err != nil {
			return err
		}
		c.save(tx, g)
		c.setTask(tx, e.Group, taskAsked, askedLife, g.Keys)
		for _, id := range admins {
			if err := c.askAdmin(tx, id, e.Group, keys); err != nil {
				return err
			}
		}
		if c.core.Keys.ManyDevices() { // the last request to them, or its answer, may have expired
			c.addKeyRequest(tx, e.Group)
		}
		next := taskReturn
		if len(c.spares(e.Group)) > 0 {
			next = taskSpare
		}
		c.setReturnTask(tx, e.Group, next, returnAgain+retry.Jitter(0, time.Hour))
		return tx.Err()
	})
}

// noteInviter adds the creator of an accepted invitation to the admins whom the account can ask to rejoin.
func (c *Groups) noteInviter(tx *store.Tx, in *groups.Invitation) error {
	if in.Inviter == c.core.Me {
		return nil
	}
	err := c.core.Docs.Add(devicesync.GroupAdmins, string(in.Group[:]), in.Inviter[:])
	if err != nil && !errors.Is(err, fault.Limited) {
		return err
	}
	return c.core.SaveDocuments(tx)
}

// rejoinInstead handles a link that needs an admin while the account may still be a member. Admins ignore a member's
// join request, so the account asks to rejoin. It keeps the link in case it was removed.
func (c *Groups) rejoinInstead(tx *store.Tx, g *group) {
	c.save(tx, g)
	if _, asked := tx.GroupTask(g.ID, taskAsked); asked { // otherwise the first request is still to come
		c.setReturnTask(tx, g.ID, taskReturn, 0)
		c.WakeScheduler()
	}
}

// setReturnTask schedules taskReturn or taskSpare.
func (c *Groups) setReturnTask(tx *store.Tx, id ident.GroupID, kind string, after time.Duration) {
	var note []byte
	if s, _ := c.membership(id); kind == taskReturn {
		note = devicesync.Uint(s.Joined)
	}
	c.setTask(tx, id, kind, after, note)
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

// returnKeys returns the keys for a rejoin request. A repeated request has the same ones.
func (g *group) returnKeys() (*groups.Keys, error) {
	if Status(g.Status) == Returning && g.Keys != nil {
		return groups.UnmarshalKeys(g.Keys)
	}
	keys, err := groups.NewKeys(rand.Reader)
	if err != nil {
		return nil, err
	}
	g.Status, g.Keys, g.Request, g.Asked = string(Returning), keys.Marshal(), nil, false
	return keys, nil
}

func (c *Groups) askAdmin(tx *store.Tx, admin ident.AccountID, id ident.GroupID, keys *groups.Keys) error {
	credential, err := c.groupCredential(id, keys.SignPublic())
	if err != nil {
		return err
	}
	return c.sendGroupControl(tx, admin, &bodyv1.GroupReturn{GroupId: id[:], Request: groups.NewReturn(id,
		c.core.Me, keys, credential)})
}

// sendDeclined notifies the inviter that this account declined.
func (c *Groups) sendDeclined(tx *store.Tx, in *groups.Invitation) error {
	return c.sendControl(tx, in.Inviter, &bodyv1.Body{Kind: &bodyv1.Body_GroupInvitation{
		GroupInvitation: &bodyv1.GroupInvitation{GroupId: in.Group[:], Declined: true}}})
}

func (c *Groups) sendGroupControl(tx *store.Tx, to ident.AccountID, r *bodyv1.GroupReturn) error {
	return c.sendControl(tx, to, &bodyv1.Body{Kind: &bodyv1.Body_GroupReturn{GroupReturn: r}})
}

// sendControl queues a direct message that no conversation shows.
func (c *Groups) sendControl(tx *store.Tx, to ident.AccountID, b *bodyv1.Body) error {
	body, err := proto.Marshal(b)
	if err != nil {
		return err
	}
	leg := store.Delivery{Kind: store.DeliveryReceipt, Peer: to.Key(), SentAt: c.core.NowMS(), Body: body,
		Due: c.core.NowMS()}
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
	switch {
	case len(r.GetRequest()) > 0 && g.admin() && g.state.Member(from) != nil:
		return c.returnAsked(tx, fx, g, from, r.GetRequest(), m.Envelope.StoredAt)
	case len(r.GetRequest()) > 0 && g.state == nil && Status(g.Status) == Returning:
		keepReturn(tx, g.ID, from, r.GetRequest(), m.Envelope.StoredAt)
	case len(r.GetRequest()) > 0 && g.opens() && g.state.Member(from) == nil && endedMembership(tx, g, from) != 0:
		return c.refuseReturn(tx, g, from)
	case askedKeys(tx, g) == nil || !slices.Contains(c.groupAdmins(g.ID), from):
	case r.GetEnded() != 0:
		return c.returnRefused(tx, fx, g, r.GetEnded())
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

// askedKeys returns the keys of this device's rejoin request while an admin may still grant it, or nil.
//
// One admin's refusal does not end that: it may have seen only the removal with which another admin began the rejoin.
// Nor does a join, or the rejoin of another device of the account: if this device's request is granted after it, these
// keys are the only ones that work.
func askedKeys(tx *store.Tx, g *group) []byte {
	status := Status(g.Status)
	if g.state == nil && g.Keys != nil && (status == Returning || status == Removed) {
		return g.Keys
	}
	if g.Leaving || status != Joined && status != Returning && status != Removed && status != Waiting {
		return nil
	}
	asked, _ := tx.GroupTask(g.ID, taskAsked)
	return asked.Note
}

// returnRefused applies an admin's answer that the membership which began with commit joined has ended. A device
// without keys cannot verify that, so it does not write it to the groups document, where it would make the other
// devices erase their keys.
func (c *Groups) returnRefused(tx *store.Tx, fx *core.Effects, g *group, joined uint64) error {
	s, _ := c.membership(g.ID)
	if Status(g.Status) != Returning || joined < s.Joined {
		return nil
	}
	g.Status, g.Warning = string(Removed), ""
	c.save(tx, g)
	c.forgetKeys(tx, g.ID)
	c.setStay(tx, g.ID, joined)
	c.changed(fx, g.ID)
	n := &bodyv1.Notice{Kind: bodyv1.Notice_KIND_REMOVED, Members: [][]byte{c.core.Me[:]}}
	c.notice(tx, fx, g, noticeID("end", g.ID, joined), n, c.core.NowMS(), g.Cursor)
	if in, err := groups.DecodeInvitation(g.Invitation); err == nil && !in.Bound { // see rejoinInstead
		return c.askToJoin(tx, g, in)
	}
	return tx.Err()
}

// resumeRejoin asks again after a welcome for keys that this device lacks, once for each head of the log. An admin
// has granted another request, and has dropped this device's as outdated, or refused it between the two commits.
func (c *Groups) resumeRejoin(id ident.GroupID, head uint64) error {
	return c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := c.get(tx, id)
		if err != nil {
			return orNoGroup(err)
		}
		s, _ := c.membership(id)
		asked := askedKeys(tx, g)
		if g.state != nil || asked == nil || s.Status != devicesync.GroupJoined || head <= g.welcomed ||
			g.selfJoining() || c.reinvited(g) {
			return tx.Err()
		}
		g.Keys, g.welcomed = asked, head
		g.Status, g.Request, g.Asked, g.Cause = string(Returning), nil, false, ""
		c.save(tx, g)
		c.changed(fx, id)
		c.askAgain(tx, id)
		c.WakeScheduler()
		return tx.Err()
	})
}

// reinvited reports whether an admin has invited the account since the membership in the groups document began,
// which shows that it has ended.
func (c *Groups) reinvited(g *group) bool {
	in, err := groups.DecodeInvitation(g.Invitation)
	s, _ := c.membership(g.ID)
	return err == nil && (Status(g.Status) == Invited || Status(g.Status) == Waiting) && in.Bound &&
		follows(in, s) && slices.Contains(c.groupAdmins(g.ID), in.Inviter)
}

// welcomeTicket returns the keys for entering a group with an admin's welcome.
func (c *Groups) welcomeTicket(h store.GroupHandover) (out handed, ok bool, err error) {
	w, werr := groups.DecodeWelcome(h.Body)
	if werr != nil || w.Group != h.Group {
		return out, false, nil
	}
	err = c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, h.Group)
		if err != nil {
			return orNoGroup(err)
		}
		asked := askedKeys(tx, g)
		if asked == nil {
			return tx.Err()
		}
		keys, err := groups.UnmarshalKeys(asked)
		if err != nil {
			return err
		}
		out, ok = handed{key: w.ReadKey(), ticket: keys.Ticket(h.Group, c.core.Me), index: w.HeadIndex,
			hash: w.HeadHash}, true
		return nil
	})
	if err != nil {
		return out, false, core.WrapStoreError(err)
	}
	return out, ok, nil
}

// renewAsks recreates pending join and rejoin requests, whose credentials belong to a past account
// generation.
func (c *Groups) renewAsks(tx *store.Tx) error {
	for _, id := range tx.GroupIDs() {
		g, err := c.get(tx, id)
		if err != nil {
			return err
		}
		switch {
		case g.Keys == nil && Status(g.Status) == Returning && !c.core.Keys.ManyDevices():
			c.stopAwaitingDevices(tx, id)
		case g.Keys == nil:
		case Status(g.Status) == Returning:
			c.setReturnTask(tx, id, taskReturn, 0)
			c.WakeScheduler()
		case Status(g.Status) == Waiting && !g.selfJoining():
			if err := c.makeRequest(g); err != nil {
				c.core.Log.Debug("join request not renewed", "error", err)
				continue
			}
			c.save(tx, g)
			c.kick(id)
		}
	}
	return tx.Err()
}

// makeRequest builds the join request for the group's invitation.
func (c *Groups) makeRequest(g *group) error {
	in, err := groups.DecodeInvitation(g.Invitation)
	if err != nil {
		return err
	}
	keys, err := groups.UnmarshalKeys(g.Keys)
	if err != nil {
		return err
	}
	credential, err := c.groupCredential(g.ID, keys.SignPublic())
	if err != nil {
		return err
	}
	request, err := in.Request(c.core.Me, keys, credential)
	if err != nil {
		return err
	}
	g.Request, g.Asked = request, false
	return nil
}

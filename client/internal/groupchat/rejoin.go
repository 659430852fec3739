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
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// An account restored from its phrase alone knows its groups but has none of their keys. As the only admin it
// rejoins by itself (spare.go). Otherwise it sends direct messages to the admins listed in the groups
// document. An admin's device removes the account, adds it again with new keys, and sends a welcome that
// locates its slot. An admin must grant any higher role again.

const (
	// returnAgain is how long an account waits before it asks the admins once more.
	returnAgain = 24 * time.Hour
	// recoveryDoubt is how long after a recovery a rejoin needs an admin's approval. The phrase may have been
	// stolen, and the excluded devices have that long to contest the recovery.
	recoveryDoubt = 72 * time.Hour
	// maxWelcomes limits the pending welcomes per group.
	maxWelcomes = 8
)

// askAdmins sends a rejoin request to every admin listed in the groups document.
func (c *Groups) askAdmins(e store.GroupTask) error {
	return c.task(e, func(tx *store.Tx, g *group) error {
		tx.DropGroupTasks(e.Group, taskReturn)
		if s, ok := c.membership(e.Group); g.state != nil || !ok || s.Status != devicesync.GroupJoined {
			return tx.Err()
		}
		admins := c.groupAdmins(e.Group)
		g.Warning = "no reachable device of this account has the group's keys: the admins were asked to " +
			"admit the account again"
		if len(admins) == 0 {
			g.Warning = "no reachable device of this account has the group's keys, and the group has no " +
				"other admin: only a device that still has the keys can restore access"
		}
		keys, err := g.returnKeys()
		if err != nil {
			return err
		}
		c.save(tx, g)
		for _, id := range admins {
			if err := c.askAdmin(tx, id, e.Group, keys); err != nil {
				return err
			}
		}
		next := taskReturn
		if len(c.spares(e.Group)) > 0 {
			next = taskSpare
		}
		c.setTask(tx, e.Group, next, returnAgain+retry.Jitter(0, time.Hour), nil)
		return tx.Err()
	})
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

// returnKeys returns the keys for a rejoin request. They stay the same until the account has rejoined.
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

// welcomeBack sends a welcome to each account that asked to rejoin and was readmitted by the commit just
// applied, regardless of which admin made it.
func (c *Groups) welcomeBack(tx *store.Tx, g *group, b before) error {
	for _, m := range g.state.Members() {
		if m.Joined <= b.Index {
			continue
		}
		if _, asked := tx.GroupTask(g.ID, taskBack+m.Account.String()); !asked {
			continue
		}
		tx.DropGroupTasks(g.ID, taskBack+m.Account.String())
		if err := c.welcome(tx, g, m.Account); err != nil {
			return err
		}
	}
	return tx.Err()
}

// finishReturns queues the readmission of accounts that another admin removed for a rejoin and that also
// asked this admin, in case the other admin goes offline. A readmission that is already committed is skipped
// later. Any other removal cancels the rejoin.
func (c *Groups) finishReturns(tx *store.Tx, g *group, commit []byte) error {
	d, err := g.state.Describe(commit)
	if err != nil || d.Void || d.Kind != groups.KindRemove || !g.admin() {
		return nil
	}
	if !d.Change.Return {
		return c.dropReturns(tx, g.ID, d.Change.Targets)
	}
	if d.Author == c.core.Me {
		return nil
	}
	gone := targets(d.Change)
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != askReturn || !slices.Contains(gone, ask.Account) {
			continue
		}
		tx.DropGroupAsk(ask.N)
		add, err := g.state.FinishReturn(ask.Account, ask.Body)
		if err != nil || errors.Is(c.checkGroupCredential(tx, g.ID, add.Adds[0].Member), fault.Denied) {
			continue
		}
		if _, err := c.queuePending(tx, g.ID, wantChange(add)); err != nil {
			return err
		}
	}
	return tx.Err()
}

// dropReturns cancels the pending readmissions of members who have since been removed for good.
func (c *Groups) dropReturns(tx *store.Tx, id ident.GroupID, removed []groups.Target) error {
	for _, row := range tx.GroupChanges(id) {
		w, err := decodePending(row.Want)
		if err != nil {
			return err
		}
		ch, err := groups.DecodeChange(w.Change)
		if err != nil || ch.Kind != groups.KindAdd || len(ch.Adds) != 1 {
			continue // not a rejoin, which always has its own row
		}
		if a := &ch.Adds[0]; slices.Contains(removed, groups.Target{Account: a.Member.Account,
			Joined: a.Replaces}) {
			tx.DropGroupChange(row.N)
		}
	}
	return tx.Err()
}

// welcome sends a readmitted account the data that locates its slot.
func (c *Groups) welcome(tx *store.Tx, g *group, id ident.AccountID) error {
	return c.sendGroupControl(tx, id, &bodyv1.GroupReturn{GroupId: g.ID[:], Welcome: g.state.Welcome()})
}

// applyRejoin applies a member's rejoin request or an admin's welcome.
func (c *Groups) applyRejoin(tx *store.Tx, fx *core.Effects, from ident.AccountID,
	r *bodyv1.GroupReturn) error {
	g, err := c.get(tx, ident.GroupID(r.GetGroupId()))
	if err != nil {
		return orNoGroup(err)
	}
	switch {
	case len(r.GetRequest()) > 0 && g.admin() && g.state.Member(from) != nil:
		return c.returnAsked(tx, fx, g, from, r.GetRequest())
	case len(r.GetWelcome()) > 0 && g.state == nil && Status(g.Status) == Returning && g.Keys != nil &&
		slices.Contains(c.groupAdmins(g.ID), from):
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

// returnAsked stores a member's newest rejoin request, held until approveRejoins or an admin approves it.
func (c *Groups) returnAsked(tx *store.Tx, fx *core.Effects, g *group, from ident.AccountID,
	request []byte) error {
	waits := false
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != askReturn || ask.Account != from {
			continue
		}
		if bytes.Equal(ask.Body, request) {
			return tx.Err()
		}
		tx.DropGroupAsk(ask.N)
		waits = true
	}
	if _, _, err := g.state.OpenReturn(from, request); errors.Is(err, fault.Exists) {
		return c.welcome(tx, g, from) // another admin was faster, or the welcome was lost
	} else if err != nil {
		c.core.Log.Debug("return not taken", "error", err)
		return tx.Err()
	}
	if !waits {
		c.countWanted(tx, fx, g, from)
	}
	tx.SetGroupTask(store.GroupTask{Group: g.ID, Kind: taskBack + from.String(), Due: store.Held})
	err := c.askGroup(tx, store.GroupAsk{Group: g.ID, Kind: askReturn, Account: from, Body: request,
		At: unixms.Of(fx.Now), Held: true})
	c.setTask(tx, g.ID, taskJudge, 0, nil)
	c.WakeScheduler()
	c.changed(fx, g.ID)
	return err
}

// approveRejoins automatically approves the rejoin requests of accounts that were not recovered recently and
// are not rate-limited.
func (c *Groups) approveRejoins(ctx context.Context, e store.GroupTask) error {
	held, from := map[ident.AccountID]bool{}, map[ident.AccountID]unixms.Time{}
	err := c.core.View(func(tx *store.Tx) error {
		for _, ask := range tx.GroupAsks(e.Group) {
			if ask.Kind == askReturn && ask.Held {
				held[ask.Account], from[ask.Account] = true, wantedFrom(tx, e.Group, ask.Account)
			}
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	next := time.Duration(0)
	for id := range held {
		at, err := c.recoveredAt(ctx, id)
		if err != nil {
			return err
		}
		left := max(at.Add(recoveryDoubt).Sub(c.core.Net.Now()), from[id].Sub(c.core.NowMS()))
		if held[id] = left > 0; left > 0 && (next == 0 || left < next) {
			next = left
		}
	}
	return c.task(e, func(tx *store.Tx, g *group) error {
		tx.DropGroupTasks(e.Group, taskJudge)
		for _, ask := range tx.GroupAsks(e.Group) {
			if ask.Kind == askReturn && ask.Held && !held[ask.Account] {
				ask.Held = false
				tx.SaveGroupAsk(&ask)
			}
		}
		if next > 0 {
			c.setTask(tx, e.Group, taskJudge, next+time.Second, nil)
		}
		return tx.Err()
	})
}

// recoveredAt returns when an account was last recovered, or the zero time. It uses the nodes' timestamps,
// because anyone with the phrase controls the time in the certificate.
func (c *Groups) recoveredAt(ctx context.Context, id ident.AccountID) (at time.Time, err error) {
	p, err := c.people.Lookup(id)
	if err != nil {
		return at, err
	}
	certs, _, err := c.core.ReadAll(ctx, core.Range{Purpose: core.PurposeFetch, Mailbox: p.Mailbox(),
		Namespaces: []envelope.Namespace{envelope.Certs}, MinSeq: p.CertsHead})
	for _, e := range certs {
		for _, l := range account.OpenCerts(id, []envelope.Envelope{e}) {
			if l.Cert.Kind == account.CertRecover {
				at = e.StoredAt.Time()
			}
		}
	}
	return at, err
}

// welcomeTicket returns the keys for entering a group with an admin's welcome.
func (c *Groups) welcomeTicket(h store.GroupHandover) (out handed, ok bool, err error) {
	w, werr := groups.DecodeWelcome(h.Body)
	if werr != nil || w.Group != h.Group {
		return out, false, nil
	}
	err = c.core.View(func(tx *store.Tx) error {
		g, err := c.get(tx, h.Group)
		if err != nil || Status(g.Status) != Returning || g.Keys == nil {
			return orNoGroup(err)
		}
		keys, err := groups.UnmarshalKeys(g.Keys)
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
		case g.Keys == nil:
		case Status(g.Status) == Returning:
			c.setTask(tx, id, taskReturn, 0, nil)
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

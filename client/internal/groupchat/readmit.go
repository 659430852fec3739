package groupchat

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/inbox"
	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// This file has the admins' side of a rejoin; rejoin.go has the member's.

// welcomeBack sends a welcome to each account that asked to rejoin and was readmitted by the commit just
// applied, regardless of which admin made it.
func (c *Groups) welcomeBack(tx *store.Tx, g *group, b before) error {
	for _, m := range g.state.Members() {
		if m.Joined <= b.Index || !g.state.WasMember(m.Account) { // a new device also applies first admissions
			continue
		}
		if !markerBack.For(m.Account).Has(tx, g.ID) {
			continue
		}
		markerBack.For(m.Account).Drop(tx, g.ID)
		if err := c.sendGroupControl(tx, m.Account, welcomeOf(g)); err != nil {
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
		if err := c.refuseReturns(tx, g, targets(d.Change)); err != nil {
			return err
		}
		return c.dropReturns(tx, g.ID, d.Change.Targets)
	}
	if err := c.markRejoining(tx, g.ID, d.Change.Targets); err != nil || d.Author == c.core.Me {
		return err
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

// markRejoining notes in the pending removals that a rejoin has ended the memberships that they name. Otherwise
// they would count as done, and the accounts would stay.
func (c *Groups) markRejoining(tx *store.Tx, id ident.GroupID, replaced []groups.Target) error {
	for _, row := range tx.GroupChanges(id) {
		w, err := decodePending(row.Want)
		if err != nil {
			return err
		}
		ch, err := groups.DecodeChange(w.Change)
		if err != nil || ch.Kind != groups.KindRemove || ch.Return {
			continue
		}
		for _, t := range ch.Targets {
			if slices.Contains(replaced, t) {
				w.Rejoining = append(w.Rejoining, t.Account)
			}
		}
		if row.Want, err = json.Marshal(w); err != nil {
			return fault.Wrap(fault.Internal, "encode group change", err)
		}
		tx.SaveGroupChange(&row)
	}
	return tx.Err()
}

// followRejoins returns the removal ch with the new memberships of the accounts that have rejoined. If all that
// is left to do is to keep accounts from being readmitted, it returns a ban, which alone can do that.
func followRejoins(s *groups.State, ch groups.Change, rejoining []ident.AccountID) groups.Change {
	members := 0
	for i, t := range ch.Targets {
		m := s.Member(t.Account)
		if m != nil && (m.Joined == t.Joined || slices.Contains(rejoining, t.Account)) {
			ch.Targets[i].Joined = m.Joined
			members++
		}
	}
	if members == 0 {
		return groups.Change{Kind: groups.KindRevokeInvite, Ban: true, Accounts: rejoining}
	}
	return ch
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

// refuseReturns answers the stored rejoin requests of accounts that were just removed.
func (c *Groups) refuseReturns(tx *store.Tx, g *group, removed []ident.AccountID) error {
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != askReturn || !slices.Contains(removed, ask.Account) {
			continue
		}
		tx.DropGroupAsk(ask.N)
		if err := c.sendGroupControl(tx, ask.Account, refusalOf(tx, g, ask.Account)); err != nil {
			return err
		}
	}
	return tx.Err()
}

// refusalOf returns the answer that tells an account that it was removed. Without keys it cannot find that out.
func refusalOf(tx *store.Tx, g *group, id ident.AccountID) *bodyv1.GroupReturn {
	return &bodyv1.GroupReturn{GroupId: g.ID[:], Ended: endedMembership(tx, g, id)}
}

// welcomeOf returns the answer with which a readmitted account locates its slot.
func welcomeOf(g *group) *bodyv1.GroupReturn {
	return &bodyv1.GroupReturn{GroupId: g.ID[:], Welcome: g.state.Welcome()}
}

// applyReturnRequest stores or refuses the rejoin request in m, and reports whether it has done either.
func (c *Groups) applyReturnRequest(tx *store.Tx, fx *core.Effects, g *group, m *inbox.Mail) (bool, error) {
	from, request := m.Sender, m.Body.GetGroupReturn().GetRequest()
	switch {
	case len(request) == 0:
	case g.admin() && g.state.Member(from) != nil:
		return true, c.returnAsked(tx, fx, g, from, request, m.Envelope.StoredAt)
	case g.state == nil && g.view.Status == Returning:
		keepReturn(tx, g.ID, from, request, m.Envelope.StoredAt)
		return true, tx.Err()
	case g.opens() && g.state.Member(from) == nil && endedMembership(tx, g, from) != 0:
		return true, c.answerUnseen(tx, from, refusalOf(tx, g, from))
	}
	return false, nil
}

// returnAsked stores a member's newest rejoin request, held until approveRejoins or an admin approves it.
func (c *Groups) returnAsked(tx *store.Tx, fx *core.Effects, g *group, from ident.AccountID,
	request []byte, storedAt unixms.Time) error {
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
		return c.answerUnseen(tx, from, welcomeOf(g)) // another admin was faster, or the welcome was lost
	} else if err != nil {
		c.core.Log.Debug("return not taken", "error", err)
		return tx.Err()
	}
	if !waits {
		c.countWanted(tx, fx, g, from)
	}
	tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: askReturn, Account: from, Body: request,
		At: storedAt, Held: true})
	c.judgeReturns(tx, g.ID)
	c.changed(fx, g.ID)
	return tx.Err()
}

// judgeReturns schedules approveRejoins if there are rejoin requests, and notes that their senders await a
// welcome.
func (c *Groups) judgeReturns(tx *store.Tx, id ident.GroupID) {
	for _, ask := range tx.GroupAsks(id) {
		if ask.Kind == askReturn {
			markerBack.For(ask.Account).Set(tx, id, store.Held)
			taskJudge.Set(tx, id, c.core.NowMS())
			c.WakeScheduler()
		}
	}
}

// shareReturns queues the stored rejoin requests for the account's other devices. They came as direct messages,
// which a device that is linked later cannot read.
func (c *Groups) shareReturns(tx *store.Tx, id ident.GroupID) {
	for _, ask := range tx.GroupAsks(id) {
		if ask.Kind == askReturn {
			at := binary.BigEndian.AppendUint64(nil, uint64(ask.At))
			c.addGroupCopy(tx, account.GroupCopy{Kind: account.GroupRejoin, Group: id,
				Body: slices.Concat(ask.Account[:], at, ask.Body)})
		}
	}
}

// takeSharedReturn stores a request from shareReturns. The device may not have entered the group yet.
func (c *Groups) takeSharedReturn(tx *store.Tx, cp *account.GroupCopy) {
	ask := store.GroupAsk{Group: cp.Group, Kind: askReturn, Held: true}
	s := cryptobyte.String(cp.Body)
	var at uint64
	if s.CopyBytes(ask.Account[:]) && s.ReadUint64(&at) && !s.Empty() {
		ask.At, ask.Body = unixms.Time(at), s
		tx.AddGroupAsk(&ask)
	}
}

// The limits on the rejoin requests that a device without keys keeps: it cannot tell members from strangers.
const (
	maxKeptReturns = 64
	maxReturnSize  = 4096
)

// keepReturn stores an account's newest rejoin request until this device has the keys to judge it.
func keepReturn(tx *store.Tx, id ident.GroupID, from ident.AccountID, request []byte, storedAt unixms.Time) {
	others := 0
	for _, ask := range tx.GroupAsks(id) {
		if ask.Kind == askReturn && ask.Account == from {
			tx.DropGroupAsk(ask.N)
		} else {
			others++
		}
	}
	if others < maxKeptReturns && len(request) <= maxReturnSize {
		tx.AddGroupAsk(&store.GroupAsk{Group: id, Kind: askReturn, Account: from, Body: request, At: storedAt,
			Held: true})
	}
}

// approveRejoins automatically approves the rejoin requests of accounts that were not recovered recently and
// are not rate-limited.
func (c *Groups) approveRejoins(ctx context.Context, e store.GroupTask) error {
	if err := c.dropOutdatedReturns(ctx, e.Group); err != nil {
		return err
	}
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
	var doubted []ident.AccountID
	recovered := map[ident.AccountID]time.Time{}
	for id := range held {
		if err := c.people.FetchCurrent(ctx, id); !people.Answered(err) {
			return err
		}
		at, err := c.recoveredAt(ctx, id)
		if err != nil {
			return err
		}
		recovered[id] = at
		doubt := at.Add(recoveryDoubt).Sub(c.core.Net.Now())
		if doubt > 0 {
			doubted = append(doubted, id)
		}
		left := max(doubt, from[id].Sub(c.core.NowMS()))
		held[id] = left > 0
		if left > 0 && (next == 0 || left < next) {
			next = left
		}
	}
	return c.task(e, func(tx *store.Tx, g *group) error {
		taskJudge.Drop(tx, e.Group)
		for id, at := range recovered {
			if c.dropForgedReturn(tx, g, id) {
				doubted = slices.DeleteFunc(doubted, func(d ident.AccountID) bool { return d == id })
				continue
			}
			c.grantSinceRecovery(tx, g, id, at)
		}
		for _, ask := range tx.GroupAsks(e.Group) {
			if ask.Kind == askReturn && ask.Held && !held[ask.Account] {
				ask.Held = false
				tx.SaveGroupAsk(&ask)
			}
		}
		if next > 0 {
			taskJudge.Set(tx, e.Group, c.after(next+time.Second))
		}
		return c.shutOutLostDevices(tx, g, doubted)
	})
}

// dropOutdatedReturns drops the rejoin requests that were sent before their account's current membership began.
// An admin who was offline finds them late, and granting one would replace keys that are in use.
func (c *Groups) dropOutdatedReturns(ctx context.Context, id ident.GroupID) error {
	// A device that has just entered would take the members of later commits for strangers.
	log, err := c.appliedLog(ctx, id)
	if err != nil || len(log) == 0 {
		return err
	}
	w, err := c.passingWorker(id)
	if err != nil {
		return err
	}
	return w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		for _, ask := range tx.GroupAsks(id) {
			if ask.Kind != askReturn || g.state == nil {
				continue
			}
			m := g.state.Member(ask.Account)
			stranger := m == nil && !g.state.WasMember(ask.Account) // see keepReturn
			if stranger || m != nil && m.Joined <= uint64(len(log)) && ask.At < log[m.Joined-1].StoredAt {
				tx.DropGroupAsk(ask.N)
				c.changed(fx, id)
			}
		}
	})
}

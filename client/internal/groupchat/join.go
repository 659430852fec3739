package groupchat

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

// requestInterval is the interval at which a pending join request is resent, to extend its TTL and to detect a revoked
// or expired invitation.
const requestInterval = time.Hour

// askToJoin prepares a join, with a request if the invitation needs one; the group's worker does the rest. A
// repeated request uses the same keys, so that either one can be granted.
func (c *Groups) askToJoin(tx *store.Tx, g *group, in *groups.Invitation) error {
	keys, err := g.joinKeys()
	if err != nil {
		return err
	}
	g.Keys, g.Request, g.Asked, g.Status, g.Warning, g.Cause = keys.Marshal(), nil, false,
		string(Waiting), "", ""
	if !in.Door {
		if err := c.makeRequest(g); err != nil {
			return err
		}
	}
	c.save(tx, g)
	return tx.Err()
}

// asksAfter reports whether the account asks to join with an invitation that shows that the membership which
// began with commit joined has ended.
func (g *group) asksAfter(joined uint64) bool {
	in, err := groups.DecodeInvitation(g.Invitation)
	return err == nil && Status(g.Status) == Waiting && in.Bound && in.HeadIndex >= joined
}

// joinKeys returns the keys that the account asks to join with.
func (g *group) joinKeys() (*groups.Keys, error) {
	if g.Keys != nil && (Status(g.Status) == Waiting || g.cancelsJoin()) {
		return groups.UnmarshalKeys(g.Keys)
	}
	return groups.NewKeys(rand.Reader)
}

// ask stores the join request, or renews it. The answer is a key slot stored with a commit.
func (w *worker) ask(ctx context.Context, row store.Group) error {
	in, err := groups.DecodeInvitation(row.Invitation)
	if err != nil {
		return core.WrapStoreError(err)
	}
	if !row.Asked {
		old, err := w.mayPredateRemoval(ctx, in)
		if err != nil {
			return err
		}
		if old {
			return w.endJoin("the link may be older than the removal of this account: ask for a new one")
		}
	}
	gone, err := w.storeRequest(ctx, in, row.Request)
	if err != nil {
		return err
	}
	if gone {
		if err := w.enterIfAdmitted(ctx); err != nil {
			return err
		}
		if err := w.c.hearFromDevices(ctx); err != nil {
			return err
		}
	}
	w.askedAt = time.Now()
	return w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || Status(g.Status) != Waiting || !bytes.Equal(g.Request, row.Request) {
			return err
		}
		if gone {
			return w.c.joinEnded(tx, fx, g, "the invitation was revoked or has expired")
		}
		if !row.Asked {
			g.Asked = true
			w.c.save(tx, g)
			w.c.changed(fx, w.id)
		}
		return tx.Err()
	})
}

// storeRequest stores a join request, and reports whether its invitation was revoked or has expired. A single
// node could claim that, so several must agree.
func (w *worker) storeRequest(ctx context.Context, in *groups.Invitation, request []byte) (gone bool, err error) {
	put := envelope.Store{Namespace: envelope.GroupAsk, TTL: w.c.core.KeepTTL(), Body: request}
	for range slotWitnesses {
		_, _, err := w.c.request(ctx, w.id, seedKey{in.RequestSigner()}, put)
		expired := errors.Is(err, fault.Denied) && w.c.core.NowMS() >= in.NotAfter
		unknown := errors.Is(err, fault.NotFound) && !w.c.mayBeLost(ctx)
		if !expired && !unknown && !errors.Is(err, fault.Stale) {
			return false, err
		}
		w.c.core.Net.Elsewhere(w.mailbox)
	}
	return true, nil
}

// enterIfAdmitted enters the group if an admin has granted a request with the keys of the pending join. Call it before
// discarding those keys: the follow loop may not have read the admission.
func (w *worker) enterIfAdmitted(ctx context.Context) error {
	in, ticket, err := w.joining()
	if err != nil || ticket == nil {
		return err
	}
	log, err := w.fetchLog(ctx, seedKey{in.ReadKey()}, 0, 0)
	if errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	slot, err := w.findAdmission(ctx, in, ticket, log, len(log))
	if err != nil || slot == nil {
		return err
	}
	return w.enter(ctx, in, ticket, log, slot)
}

// hearFromDevices applies what the account's other devices have stored. Call it before giving up a join: one
// of them may have used the invitation. Call it also before recording a status that may be outdated: in the
// groups document the latest write wins, even if it is about an earlier membership.
func (c *Groups) hearFromDevices(ctx context.Context) error {
	if !c.core.Keys.ManyDevices() {
		return nil
	}
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	return c.syncOwn(ctx)
}

// joinEnded abandons a join that no admin will answer.
func (c *Groups) joinEnded(tx *store.Tx, fx *core.Effects, g *group, why string) error {
	if err := c.recordVoid(g); err != nil {
		return err
	}
	reserved := reservedInvitation(tx, g)
	g.Status, g.Invitation, g.Keys, g.Request, g.Asked = string(Removed), nil, nil, nil, false
	s, _ := c.membership(g.ID)
	if s.Status == devicesync.GroupLeft {
		g.Status = string(Left) // as on the account's other devices
	}
	g.Cause, g.Warning = why, ""
	c.save(tx, g)
	fx.Emit(core.Event{Kind: core.EventNotice, Group: &g.ID,
		Text: "group " + g.Name + ": cannot join: " + why})
	c.changed(fx, g.ID)
	if err := c.recordDeparture(tx, fx, g); err != nil {
		return err
	}
	if s.Status == devicesync.GroupDeclined {
		if err := c.applyMembership(tx, fx, g.ID); err != nil {
			return err
		}
	}
	if reserved == nil {
		return nil
	}
	return c.applyPackedInvitation(tx, fx, g.ID, reserved)
}

// applyLogWhileJoining reads the log, from its first commit, of a group that the account asked to join, and
// enters the group once an addition has a slot for the account.
func (w *worker) applyLogWhileJoining(ctx context.Context, batch []envelope.Envelope) error {
	in, ticket, err := w.joining()
	if err != nil || ticket == nil {
		return err
	}
	for _, e := range batch {
		c, err := envelope.DecodeCommit(e.Body)
		if err != nil {
			return w.refuse(err)
		}
		if c.Index == 1 {
			w.log = heldLog{}
		}
		if err := w.log.add(w.c.core.Tunables.GroupLog, e); err != nil {
			w.log = heldLog{}
			return w.warn(err.Error())
		}
		if c.Kind == envelope.CommitDisband {
			return w.endJoin("the group was disbanded")
		}
	}
	slot, err := w.findAdmission(ctx, in, ticket, w.log.commits, len(batch))
	if err != nil {
		return err
	}
	if slot != nil {
		return w.enter(ctx, in, ticket, w.log.commits, slot)
	}
	return w.endIfWithdrawn(ctx, in, len(batch))
}

// findAdmission returns the slot that one of the last n commits of log has for a join request, or nil.
func (w *worker) findAdmission(ctx context.Context, in *groups.Invitation, ticket *groups.Ticket,
	log []envelope.Envelope, n int) ([]byte, error) {
	var places []groups.Locator
	for _, e := range log[max(0, len(log)-n):] {
		c, err := envelope.DecodeCommit(e.Body)
		if err != nil {
			return nil, w.refuse(err)
		}
		if at, ok := ticket.Locator(e.Body); ok && c.Index > in.HeadIndex && !slices.Contains(places, at) {
			places = append(places, at)
		}
	}
	for look := 0; look < maxLooks && len(places) > 0; look++ {
		if look > 0 { // a lagging replica may lack the slot of a commit that another replica sent
			w.c.core.Net.Elsewhere(w.mailbox)
			retry.Sleep(ctx, lookPause)
		}
		for _, at := range places {
			slot, err := w.fetchSlot(ctx, seedKey{in.ReadKey()}, at)
			if err != nil {
				return nil, err
			}
			if carrierOf(log, slot) >= 0 { // a slot can arrive before its commit
				return slot, nil
			}
		}
	}
	return nil, nil
}

const (
	// maxLooks limits the attempts to fetch a commit's slot: most commits admit someone else.
	maxLooks  = 3
	lookPause = 200 * time.Millisecond
)

func (w *worker) endJoin(why string) error {
	err := w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || Status(g.Status) != Waiting {
			return err
		}
		return w.c.joinEnded(tx, fx, g, why)
	})
	if err != nil {
		return err
	}
	return nil
}

// joining returns the invitation and ticket of the pending join. The ticket is nil if there is none.
func (w *worker) joining() (in *groups.Invitation, ticket *groups.Ticket, err error) {
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || Status(g.Status) != Waiting && !g.withdraws() || g.Keys == nil {
			return err
		}
		if in, err = groups.DecodeInvitation(g.Invitation); err != nil {
			return err
		}
		keys, err := groups.UnmarshalKeys(g.Keys)
		if err == nil {
			ticket = keys.Ticket(w.id, w.c.core.Me)
		}
		return err
	})
	if err != nil {
		return nil, nil, core.WrapStoreError(err)
	}
	return in, ticket, nil
}

// enter makes the account a member, with the log so far and its first slot.
func (w *worker) enter(ctx context.Context, in *groups.Invitation, ticket *groups.Ticket,
	log []envelope.Envelope, slot []byte) error {
	s, err := groups.Enter(w.c.core.Net.Now(), w.c.core.Cluster.ID, ticket, in, bodies(log), slot)
	if err != nil {
		return w.refuse(err)
	}
	if err := w.fetchHistoryKeys(ctx, seedKey{in.ReadKey()}, ticket, s, log); err != nil {
		return err
	}
	return w.entered(s, log)
}

func bodies(log []envelope.Envelope) [][]byte {
	out := make([][]byte, len(log))
	for i, e := range log {
		out[i] = e.Body
	}
	return out
}

// entered installs the state that the account joined with.
func (w *worker) entered(s *groups.State, log []envelope.Envelope) error {
	err := w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		leaves := err == nil && g.cancelsJoin()
		if err != nil || Status(g.Status) != Waiting && !leaves {
			return err
		}
		invitation := g.Invitation
		if err := w.c.enter(tx, fx, w.id, s, readFrom(log, s)); err != nil {
			return err
		}
		index, _ := s.Head()
		g.HeadSeq = log[index-1].Seq
		w.c.save(tx, g)
		w.c.changed(fx, w.id)
		asked, pending := tx.GroupTask(w.id, taskAsked)
		if err := w.c.entered(tx, g); err != nil {
			return err
		}
		if pending { // see askedKeys
			tx.SetGroupTask(asked)
		}
		w.c.setTask(tx, w.id, taskInvitation, invitationLife, invitation)
		if leaves {
			_, err := w.c.queuePending(tx, w.id, pendingChange{Leave: true})
			return err
		}
		return w.c.introduce(tx, g)
	})
	if err != nil {
		return err
	}
	return nil
}

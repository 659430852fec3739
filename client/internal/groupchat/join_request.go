package groupchat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// A join that needs an admin stores a request in the group's mailbox, and reads the log until a commit has a key slot
// for the request's keys.

// requestInterval is the interval at which a pending join request is resent, to extend its TTL and to detect a revoked
// or expired invitation.
const requestInterval = time.Hour

// asked reports whether the account waits for the answer to a join request that the nodes have stored.
func (g *group) asked() bool { return g.view.Attempt != nil && g.view.Attempt.Request.Stored }

// certifyRequest makes the request of a join that has none, or whose credential is from a past account generation.
func (c *Groups) certifyRequest(tx *store.Tx, g *group) {
	a, asks := g.due(membership.AskAdmins)
	if !asks {
		return
	}
	generation := c.local(tx, g).Generation
	if a.Request.Body != nil && a.Request.Generation >= generation {
		return
	}
	body, err := c.makeRequest(a)
	if err != nil {
		c.core.Log.Debug("join request not made", "error", err) // this device is out of its account
		return
	}
	g.record.SetRequest(a.ID, membership.Request{Generation: generation, Body: body})
	c.derive(tx, g)
}

func (c *Groups) makeRequest(a membership.Attempt) ([]byte, error) {
	in, keys, err := openAttempt(a)
	if err != nil {
		return nil, err
	}
	credential, err := c.groupCredential(in.Group, keys.SignPublic())
	if err != nil {
		return nil, err
	}
	return in.Request(c.core.Me, keys, credential)
}

// ask stores the join request, or renews it.
func (w *worker) ask(ctx context.Context, a membership.Attempt) error {
	a, due, err := w.stillDue(ctx, membership.AskAdmins, a)
	if err != nil || !due {
		return err
	}
	in, _, err := openAttempt(a)
	if err != nil {
		return err
	}
	if !a.Request.Stored {
		old, err := w.mayPredateRemoval(ctx, in)
		if err != nil {
			return err
		}
		if old {
			return w.failJoin(a, "the link may be older than the removal of this account: ask for a new one")
		}
	}
	gone, err := w.storeRequest(ctx, in, a.Request.Body)
	if errors.Is(err, fault.Denied) && w.isDisbanded(ctx, in) {
		return w.failJoin(a, causeDisbanded)
	}
	if err != nil {
		return err
	}
	if gone {
		if err := w.look(ctx); err != nil { // the follow loop may not have read the admission
			return err
		}
		return w.failJoin(a, "the invitation was revoked or has expired")
	}
	return w.updateJoin(a.ID, func(_ *store.Tx, g *group) error {
		a.Request.Stored = true
		g.record.SetRequest(a.ID, a.Request)
		g.askedAt = time.Now()
		return nil
	})
}

const causeDisbanded = "the group was disbanded"

// isDisbanded reports whether the log of an invitation's group can be read, and ends with a disband.
func (w *worker) isDisbanded(ctx context.Context, in *groups.Invitation) bool {
	log, err := w.fetchNewest(ctx, in.ReadKey(), 0, 0)
	if err != nil || len(log) == 0 {
		return false
	}
	last, err := envelope.DecodeCommit(log[len(log)-1].Body)
	return err == nil && last.Kind == envelope.CommitDisband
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

// applyLogWhileJoining reads the log, from its first commit, of a group that the account asked to join, and
// enters the group once an addition has a slot for the account.
func (w *worker) applyLogWhileJoining(ctx context.Context, batch []envelope.Envelope) error {
	current, all, err := w.candidates()
	if err != nil || current == nil {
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
			return w.failJoin(*current, causeDisbanded)
		}
	}
	for _, a := range all {
		if entered, err := w.enterIfGranted(ctx, a, w.log.commits, len(batch)); entered || err != nil {
			return err
		}
	}
	return w.endIfWithdrawn(ctx, *current, len(batch))
}

// enterIfGranted enters the group if one of the last n commits of log has granted an attempt's request.
func (w *worker) enterIfGranted(ctx context.Context, a membership.Attempt, log []envelope.Envelope, n int) (bool, error) {
	in, keys, err := openAttempt(a)
	if err != nil || !a.NeedsAdmin {
		return false, err
	}
	ticket := keys.Ticket(w.id, w.c.core.Me)
	slot, err := w.findAdmission(ctx, in, ticket, log, n)
	if err != nil || slot == nil {
		return false, unlessUnknownKey(err)
	}
	s, err := groups.Enter(w.c.core.Net.Now(), w.c.core.Cluster.ID, ticket, in, bodies(log), slot)
	if err != nil {
		return false, w.refuse(err)
	}
	if err := w.fetchHistoryKeys(ctx, seedKey{in.ReadKey()}, ticket, s, log); err != nil {
		return false, err
	}
	return true, w.joined(s, log)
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

func bodies(log []envelope.Envelope) [][]byte {
	out := make([][]byte, len(log))
	for i, e := range log {
		out[i] = e.Body
	}
	return out
}

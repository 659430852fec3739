package join

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

// A join that needs an admin stores a request in the group's mailbox, and reads the log until a commit has a key slot
// for the request's keys.

// RequestInterval is the interval at which a pending join request is resent, to extend its TTL and to detect a revoked
// or expired invitation.
const RequestInterval = time.Hour

// Ask stores the join request, or renews it.
func (w *Worker) Ask(ctx context.Context, a membership.Attempt) error {
	a, due, err := w.stillDue(ctx, membership.AskAdmins, a)
	if err != nil || !due {
		return err
	}
	in, keys, err := member.OpenAttempt(a)
	if err != nil {
		return err
	}
	var name [][]byte // it is stored only once, because each encryption is another envelope
	if !a.Request.Stored {
		old, err := w.mayPredateRemoval(ctx, in)
		if err != nil {
			return err
		}
		if old {
			return w.failJoin(a, "the link may be older than the removal of this account: ask for a new one")
		}
		if name, err = w.requestName(in, keys); err != nil {
			return err
		}
	}
	gone, err := w.storeRequest(ctx, in, append(name, a.Request.Body)...)
	if errors.Is(err, fault.Denied) && w.isDisbanded(ctx, in) {
		return w.failJoin(a, causeDisbanded)
	}
	if (errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound)) && w.c.MayBeLost(ctx) {
		return errors.Join(err, w.awaitInvitation(ctx, a))
	}
	if err != nil {
		return err
	}
	if gone || a.Request.Stored && !in.Door && w.c.IsRevoked(ctx, in) {
		if err := w.look(ctx); err != nil { // the follow loop may not have read the admission
			return err
		}
		return w.failJoin(a, reason.TextInvitationRevoked+" or has expired")
	}
	return w.updateJoin(a.ID, func(_ *store.Tx, g *member.Group) error {
		a.Request.Stored = true
		g.Record.SetRequest(a.ID, a.Request)
		g.AskedAt = time.Now()
		return nil
	})
}

// requestName returns the envelope with the account's name that precedes a request, or none if it has no name.
func (w *Worker) requestName(in *groups.Invitation, keys *groups.Keys) ([][]byte, error) {
	var name string
	if err := w.c.Core.View(func(tx *store.Tx) error {
		name, _ = w.c.People.ChosenName(tx, w.Group, w.c.Core.Me)
		return tx.Err()
	}); err != nil {
		return nil, core.WrapStoreError(err)
	}
	if name == "" {
		return nil, nil
	}
	b, err := in.RequestName(w.c.Core.Me, keys, name)
	return [][]byte{b}, err
}

// IsRevoked reports whether several nodes say that an invitation has ended. They acknowledge a repeated request even then, so it
// asks for something else, which they deny to a valid invitation.
func (c *Joiner) IsRevoked(ctx context.Context, in *groups.Invitation) bool {
	read := envelope.RetrieveKey{Namespace: envelope.GroupSlots}
	for range member.SlotWitnesses {
		_, _, err := c.Request(ctx, in.Group, member.SeedKey{Seed: in.RequestSigner()}, read)
		if !errors.Is(err, fault.Stale) {
			return false
		}
		c.Core.Net.Elsewhere(c.MailboxID(in.Group))
	}
	return true
}

const causeDisbanded = "the group was disbanded"

// isDisbanded reports whether the log of an invitation's group can be read, and ends with a disband.
func (w *Worker) isDisbanded(ctx context.Context, in *groups.Invitation) bool {
	log, err := w.fetchNewest(ctx, in.ReadKey(), 0, 0)
	if err != nil || len(log) == 0 {
		return false
	}
	last, err := envelope.DecodeCommit(log[len(log)-1].Body)
	return err == nil && last.Kind == envelope.CommitDisband
}

// storeRequest stores a join request, and reports whether its invitation was revoked or has expired. A single
// node could claim that, so several must agree.
func (w *Worker) storeRequest(ctx context.Context, in *groups.Invitation, parts ...[]byte) (gone bool, err error) {
	var puts []envelope.Op
	for _, b := range parts {
		puts = append(puts, envelope.Store{Namespace: envelope.GroupAsk, TTL: w.c.Core.KeepTTL(), Body: b})
	}
	for range member.SlotWitnesses {
		_, _, err := w.c.Request(ctx, w.Group, member.SeedKey{Seed: in.RequestSigner()}, puts...)
		expired := errors.Is(err, fault.Denied) && w.c.Core.NowMS() >= in.NotAfter
		unknown := errors.Is(err, fault.NotFound) && !w.c.MayBeLost(ctx)
		if !expired && !unknown && !errors.Is(err, fault.Stale) {
			return false, err
		}
		w.c.Core.Net.Elsewhere(w.ID)
	}
	return true, nil
}

// ApplyLogWhileJoining reads the log, from its first commit, of a group that the account asked to join, and
// enters the group once an addition has a slot for the account.
func (w *Worker) ApplyLogWhileJoining(ctx context.Context, batch []envelope.Envelope) error {
	current, all, err := w.candidates()
	if err != nil || current == nil {
		return err
	}
	mayHaveEnded := false
	for _, e := range batch {
		c, err := envelope.DecodeCommit(e.Body)
		if err != nil {
			return w.Refuse(err)
		}
		if c.Index == 1 {
			w.log = member.HeldLog{}
		}
		if err := w.log.Add(w.c.Core.Tunables.GroupLog, e); err != nil {
			w.log = member.HeldLog{}
			return w.Warn(err.Error())
		}
		if c.Kind == envelope.CommitDisband {
			return w.failJoin(*current, causeDisbanded)
		}
		if (c.Kind == groups.KindAdd || c.Kind == groups.KindRevokeInvite) && e.StoredAt > current.Touched {
			mayHaveEnded = true
		}
	}
	for _, a := range all {
		if entered, err := w.enterIfGranted(ctx, a, w.log.Commits, len(batch)); entered || err != nil {
			return err
		}
	}
	if mayHaveEnded && !current.Invitation.Direct {
		return w.askSoon()
	}
	return w.endIfWithdrawn(ctx, *current, len(batch))
}

// askAfterCommit lets an admin finish a series of admissions.
const askAfterCommit = 10 * time.Second

// askSoon brings the next repetition of the request forward. Only the nodes' answer shows that a link has ended.
func (w *Worker) askSoon() error {
	return w.Update(func(_ *store.Tx, fx *core.Effects, g *member.Group) {
		if asked := time.Now().Add(askAfterCommit - RequestInterval); asked.Before(g.AskedAt) {
			g.AskedAt = asked
		}
		fx.Then(func() { w.c.Kick(g.ID) })
	})
}

// enterIfGranted enters the group if one of the last n commits of log has granted an attempt's request.
func (w *Worker) enterIfGranted(ctx context.Context, a membership.Attempt, log []envelope.Envelope, n int) (bool, error) {
	in, keys, err := member.OpenAttempt(a)
	if err != nil || !a.NeedsAdmin {
		return false, err
	}
	ticket := keys.EntryKeys(w.Group, w.c.Core.Me)
	slot, err := w.findAdmission(ctx, in, ticket, log, n)
	if err != nil || slot == nil {
		return false, member.UnlessUnknownKey(err)
	}
	s, err := groups.Enter(w.c.Core.Net.Now(), w.c.Core.Cluster.ID, ticket, in, member.Bodies(log), slot)
	if err != nil {
		return false, w.Refuse(err)
	}
	if err := w.FetchHistoryKeys(ctx, member.SeedKey{Seed: in.ReadKey()}, ticket, s, log); err != nil {
		return false, err
	}
	return true, w.joined(s, log)
}

// findAdmission returns the slot that one of the last n commits of log has for a join request, or nil.
func (w *Worker) findAdmission(ctx context.Context, in *groups.Invitation, ticket *groups.EntryKeys,
	log []envelope.Envelope, n int) ([]byte, error) {
	var places []groups.Locator
	for _, e := range log[max(0, len(log)-n):] {
		c, err := envelope.DecodeCommit(e.Body)
		if err != nil {
			return nil, w.Refuse(err)
		}
		if at, ok := ticket.Locator(e.Body); ok && c.Index > in.HeadIndex && !slices.Contains(places, at) {
			places = append(places, at)
		}
	}
	for look := 0; look < maxLooks && len(places) > 0; look++ {
		if look > 0 { // a lagging replica may lack the slot of a commit that another replica sent
			w.c.Core.Net.Elsewhere(w.ID)
			retry.Sleep(ctx, lookPause)
		}
		for _, at := range places {
			slot, err := w.FetchSlot(ctx, member.SeedKey{Seed: in.ReadKey()}, at)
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

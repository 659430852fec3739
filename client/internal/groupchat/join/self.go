package join

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"

	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/view"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
)

// An invitee, or anyone with a link to a public group, joins without an admin. The invitation decrypts a slot
// with the generation's keys, with which its holder commits its own admission. After a crash, or on another device, the
// attempt's keys find a commit that already succeeded. If a self-join is impossible, the attempt becomes a request.

// selfJoin is the state shared by all attempts to join with one invitation.
type selfJoin struct {
	invitation membership.ID
	log        []envelope.Envelope
	head       envelope.Seq // a sequence number that the log is known to reach
	denied     int          // attempts that were denied
	shared     groups.Shared
}

// joinAttempt is one try at committing a self-join.
type joinAttempt struct {
	*selfJoin
	attempt    membership.Attempt
	in         *groups.Invitation
	ticket     *groups.EntryKeys
	credential []byte
	invited    []byte // the slot that came with the invitation; nil: it was not fetched
}

// newJoinAttempt starts a try with the current log.
func (w *Worker) newJoinAttempt(ctx context.Context, a membership.Attempt) (*joinAttempt, error) {
	in, keys, err := member.OpenAttempt(a)
	if err != nil {
		return nil, err
	}
	k := &joinAttempt{attempt: a, in: in, ticket: in.DoorKeys(w.c.Core.Me, keys)}
	k.credential, err = w.c.Credential(w.Group, keys.SignPublic()) // of the account's newest generation
	if err != nil {
		return nil, err
	}
	if w.selfJoin == nil || w.selfJoin.invitation != a.Invitation.ID {
		w.selfJoin = &selfJoin{invitation: a.Invitation.ID}
	}
	k.selfJoin = w.selfJoin
	var beside sync.WaitGroup
	defer beside.Wait()
	if at, ok := k.ticket.InvitedSlot(); ok && k.in.Bound && k.log == nil {
		// Prefetch the invitation's slot, which is usually still the newest. On failure nextJoinSlot retries.
		slot, key := &k.invited, member.SeedKey{Seed: k.in.ReadKey()}
		beside.Go(func() { *slot, _ = w.FetchSlot(ctx, key, at) })
	}
	return k, w.readJoinLog(ctx, k)
}

// readJoinLog fetches the commits added since the last attempt.
func (w *Worker) readJoinLog(ctx context.Context, k *joinAttempt) error {
	after := envelope.Seq(0)
	if n := len(k.log); n > 0 {
		after = k.log[n-1].Seq
	}
	var more []envelope.Envelope
	var err error
	if k.denied > 0 {
		more, err = w.fetchNewest(ctx, k.in.ReadKey(), after, k.head)
	} else {
		more, err = w.FetchLog(ctx, member.SeedKey{Seed: k.in.ReadKey()}, after, k.head)
	}
	if err != nil {
		k.head = 0
		if errors.Is(err, fault.Corrupt) {
			w.c.Core.Net.Elsewhere(w.ID)
			return w.Warn(err.Error())
		}
		return err
	}
	k.log = append(k.log, more...)
	if uint64(len(k.log)) < k.in.HeadIndex {
		w.selfJoin = nil // discard the log, which a node may have fabricated
		w.c.Core.Net.Elsewhere(w.ID)
		return fault.New(fault.Unavailable, "join group", "the node has %d commits, want at least %d",
			len(k.log), k.in.HeadIndex)
	}
	return nil
}

// joinSlot is a possible location of a self-join invitation's slot.
type joinSlot struct {
	at         groups.Locator
	generation ident.GroupGeneration
}

// slotsOf returns the possible locations of an invitation's slots, newest first.
func slotsOf(ticket *groups.EntryKeys, log []envelope.Envelope) (out []joinSlot) {
	for _, e := range slices.Backward(log) {
		at, ok := ticket.Locator(e.Body)
		if !ok || slices.ContainsFunc(out, func(s joinSlot) bool { return s.at == at }) {
			continue
		}
		if c, err := envelope.DecodeCommit(e.Body); err == nil {
			out = append(out, joinSlot{at, c.Generation})
		}
	}
	return out
}

// nextJoinSlot pops locations off from until it finds a slot that the nodes have. It returns nil if none
// does.
func (w *Worker) nextJoinSlot(ctx context.Context, k *joinAttempt,
	from *[]joinSlot) (slot []byte, generation ident.GroupGeneration, err error) {
	for slot == nil && err == nil && len(*from) > 0 {
		generation = (*from)[0].generation
		if at, _ := k.ticket.InvitedSlot(); at == (*from)[0].at && k.invited != nil {
			slot = k.invited
		} else {
			slot, err = w.FetchSlot(ctx, member.SeedKey{Seed: k.in.ReadKey()}, (*from)[0].at)
		}
		*from = (*from)[1:]
	}
	return slot, generation, err
}

// TrySelfJoin makes one attempt to join. After a nil result the caller must check what remains to be done.
func (w *Worker) TrySelfJoin(ctx context.Context, a membership.Attempt) error {
	a, due, err := w.stillDue(ctx, membership.SelfJoin, a)
	if err != nil || !due {
		return err
	}
	k, err := w.newJoinAttempt(ctx, a)
	switch {
	case k != nil && (errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied)):
		return w.joinLogMissing(ctx, k, err)
	case err != nil:
		return err
	}
	left := slotsOf(k.ticket, k.log)
	slot, generation, err := w.nextJoinSlot(ctx, k, &left)
	if err != nil {
		return err
	}
	var why error = fault.New(fault.Unavailable, "join group",
		"the invitation does not open the newest keys of the group")
	last := k.log[len(k.log)-1]
	waits := false
	w.c.Core.View(func(tx *store.Tx) error {
		waits = w.c.AwaitsReplay(tx, last.StoredAt)
		return nil
	})
	newest, err := envelope.DecodeCommit(last.Body)
	if slot != nil && err == nil && newest.Generation == generation {
		var p *groups.Proposal
		var write private.Key
		p, write, why = k.shared.Join(rand.Reader, w.c.Core.Net.Now(), w.c.Core.Cluster.ID, k.ticket, k.in,
			k.credential, member.Bodies(k.log), slot)
		if why == nil && !waits { // otherwise the join could take the place of a lost commit
			defer w.followEarly(k)()
			return w.storeJoin(ctx, k, p, write, slot)
		}
	}
	if waits && !errors.Is(why, fault.Denied) { // admins would ignore the request for a join that is denied
		why = fault.New(fault.Unavailable, "join group", "the cluster was restored: an admin has to admit the account")
	}
	if renewed, err := w.wasRenewed(ctx, k); renewed || err != nil {
		return err
	}
	// An earlier try, a sibling or an admin may have admitted the account.
	if err := w.c.HearFromDevices(ctx); err != nil {
		return err
	}
	if err := w.lookIn(ctx, k.log); err != nil {
		return err
	}
	return w.joinRefused(k, why)
}

// enterIfCommitted enters the group if log has the self-join of an attempt.
func (w *Worker) enterIfCommitted(ctx context.Context, a membership.Attempt, log []envelope.Envelope) (bool, error) {
	in, keys, err := member.OpenAttempt(a)
	if err != nil || !in.Door {
		return false, err
	}
	k := &joinAttempt{selfJoin: &selfJoin{log: log}, attempt: a, in: in, ticket: in.DoorKeys(w.c.Core.Me, keys)}
	for left := slotsOf(k.ticket, k.log); ; {
		slot, _, err := w.nextJoinSlot(ctx, k, &left)
		if err != nil || slot == nil {
			return false, member.UnlessUnknownKey(err)
		}
		s, err := w.enterJoined(k, log, slot)
		if err == nil {
			return true, w.finishSelfJoin(ctx, k, s, log)
		}
	}
}

// awaitSelfJoin waits until a self-join completes or falls back to a join request.
func (c *Joiner) awaitSelfJoin(ctx context.Context, id ident.GroupID) (out view.View, err error) {
	for {
		moved, changed := c.Moved.Watch(), c.Core.Link.Changed.Watch()
		waits := false
		err := c.Core.View(func(tx *store.Tx) error {
			g, err := c.Get(tx, id)
			if err != nil {
				return err
			}
			out, waits = c.viewer.ViewOf(tx, g), g.View.Status == membership.Waiting && !g.Asked()
			waits = waits && !member.AwaitsInvitation(tx, g) && !c.Stranded(tx, id)
			return nil
		})
		switch {
		case err != nil:
			return out, err
		case !waits && out.Cause != "":
			return out, fault.New(fault.Denied, "join group", "%s", out.Cause).WithReason(reason.InStored(out.Cause))
		case !waits:
			return out, nil
		}
		if err := c.Core.Keys.CheckActive("join group"); err != nil {
			return out, err
		}
		if cause := c.Core.Obstacle(); cause != nil {
			return out, cause
		}
		select {
		case <-moved:
		case <-changed:
		case <-ctx.Done():
			return out, ctx.Err()
		}
	}
}

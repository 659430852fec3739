package groupchat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

var adminNamespaces = []envelope.Namespace{envelope.GroupLeaves, envelope.GroupAsk}

// administer applies member notes and join requests while the account is an admin. A push is only a hint: the
// envelopes are read again and confirmed by a second replica.
func (w *worker) administer(ctx context.Context) error {
	return w.subscribe(ctx, w.adminSubscription, func(ctx context.Context, _ subscription,
		batch []envelope.Envelope) error {
		return w.readAsks(ctx, batch[len(batch)-1].Seq)
	}, func(context.Context, envelope.Seq) error {
		// The follow loop finds the next keys.
		return fault.New(fault.Unavailable, "follow group", "the admin key is superseded")
	})
}

func (w *worker) adminSubscription(tx *store.Tx) (p subscription, err error) {
	g, err := w.c.get(tx, w.id)
	if err != nil || !g.admin() {
		return p, err
	}
	key, _ := g.state.AdminKey()
	return subscription{namespaces: adminNamespaces, key: key, cursor: g.AdminCursor}, nil
}

// asksEvery is how often an admin's device polls for requests that no push announced.
const asksEvery = time.Hour

// runAskReader polls for requests that a storage node withheld, until ctx ends.
func (w *worker) runAskReader(ctx context.Context) error {
	for ctx.Err() == nil {
		retry.Sleep(ctx, retry.Jitter(asksEvery/2, asksEvery))
		if err := w.readAsks(ctx, 1); err != nil && ctx.Err() == nil {
			w.c.core.Log.Debug("requests to the admins not read", "error", err)
		}
	}
	return ctx.Err()
}

// readAsks applies the envelopes stored for the admins since the last call. reached is a sequence number that
// the mailbox is known to have reached, or 1 if none is known.
func (w *worker) readAsks(ctx context.Context, reached envelope.Seq) error {
	w.asks.Lock()
	defer w.asks.Unlock()
	p, err := w.subscription(w.adminSubscription)
	switch {
	case err != nil:
		return core.WrapStoreError(err)
	case len(p.namespaces) == 0, reached > 1 && reached <= p.cursor:
		return nil
	}
	_, err = w.c.core.Read(ctx, core.Range{Purpose: core.PurposeInbox, Mailbox: w.mailbox,
		Namespaces: p.namespaces, After: p.cursor, Key: seedKey{p.key}, MinSeq: reached},
		func(page []envelope.Envelope) error { return w.applyAsks(ctx, page) })
	return err
}

// applyAsks stores requests until they are answered, in the same transaction as the cursor.
func (w *worker) applyAsks(ctx context.Context, batch []envelope.Envelope) error {
	for checked := envelope.Seq(0); len(batch) > 0; {
		n := 0
		err := w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
			g, err := w.c.get(tx, w.id)
			if err != nil || !g.admin() {
				n = len(batch)
				return err
			}
			for ; n < len(batch); n++ {
				e := batch[n]
				if e.Seq <= g.AdminCursor {
					continue
				}
				if e.Namespace == envelope.GroupAsk {
					tx.AddGroupAsk(&store.GroupAsk{Group: w.id, Kind: askRequest, Body: e.Body,
						At: e.StoredAt})
				} else if err := w.c.applyAdminNote(tx, fx, g, e); err != nil && e.Seq != checked {
					break // its sender may have joined just now
				} else if err != nil {
					w.c.core.Log.Debug("note to the admins not decrypted", "error", err)
				}
				g.AdminCursor = e.Seq
			}
			w.c.save(tx, g)
			w.c.changed(fx, w.id)
			return tx.Err()
		})
		if err != nil {
			return err
		}
		if batch = batch[n:]; len(batch) > 0 {
			if err := w.waitLog(ctx, batch[0].Seq); err != nil {
				return err
			}
			checked = batch[0].Seq
		}
	}
	return nil
}

// waitLog waits until the follow loop has applied all commits that precede sequence number before.
func (w *worker) waitLog(ctx context.Context, before envelope.Seq) error {
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	var log []envelope.Envelope
	for read := false; ; read = true {
		moved := w.c.Moved.Watch()
		var head envelope.Seq
		var key seedKey
		if err := w.c.core.View(func(tx *store.Tx) error {
			g, err := w.c.get(tx, w.id)
			if err == nil && g.state != nil {
				head, key = g.HeadSeq, seedKey{g.state.ReadKey()}
			}
			return err
		}); err != nil {
			return core.WrapStoreError(err)
		}
		if !read {
			var err error
			if log, err = w.fetchLog(ctx, key, head, before); err != nil {
				return err
			}
		}
		if !slices.ContainsFunc(log, func(e envelope.Envelope) bool {
			return e.Seq > head &&
				e.Seq < before
		}) {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fault.New(fault.Unavailable, "follow group", "timed out waiting for the group's log")
		}
	}
}

// applyAdminNote stores a member's note to the admins. An error means that the note cannot be decrypted: it
// is garbage, or its sender joined in a commit that has not been applied yet.
func (c *Groups) applyAdminNote(tx *store.Tx, fx *core.Effects, g *group, e envelope.Envelope) error {
	word, err := g.state.ReadToAdmins(e.Body)
	switch {
	case err != nil:
		return err
	case word.Urgent:
		c.applyUrgentLeaf(tx, fx, g, word, e.StoredAt)
	case word.Leaf != nil:
		c.saveLeaf(tx, &store.GroupAsk{Group: g.ID, Kind: askLeaf, Account: word.Account,
			Body: word.Leaf.Encode(), At: e.StoredAt})
	case word.Leave != nil:
		tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: askLeave, Account: word.Account,
			Body: word.Leave.Encode(), At: e.StoredAt})
	}
	return nil
}

// answer makes one attempt to grant the pending requests. Departures are batched into one commit, admissions
// into another.
func (w *worker) answer(ctx context.Context) error {
	// A removed device would blame the requests for its own failures, and delete them.
	if err := w.c.checkMayStore(ctx); err != nil {
		return err
	}
	var t *attempt
	rest := false
	var a *answers
	err := w.c.core.Update(func(tx *store.Tx, fx *core.Effects) (err error) {
		a = &answers{Effects: fx, w: w, who: map[ident.AccountID]bool{}}
		defer func() { rest = waiting(tx.GroupAsks(w.id)) }()
		g, err := w.c.get(tx, w.id)
		if err != nil || !g.admin() {
			return err
		}
		a.dropWithdrawn(tx, g)
		if err := a.returns(tx, g); err != nil {
			return err
		}
		for _, next := range []func(*store.Tx, *group) (*groups.Change, error){a.leavers, a.newcomers} {
			ch, err := next(tx, g)
			if err != nil {
				return err
			}
			if ch == nil {
				continue
			}
			if err := w.addLeaves(tx, g, ch); err != nil {
				return err
			}
			if t, err = w.c.propose(tx, g, *ch); err == nil {
				return nil
			}
			if errors.Is(err, fault.Internal) {
				return err
			}
			w.c.core.Log.Debug("requests not granted", "error", err)
		}
		return nil
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	switch {
	case t != nil:
		return w.granted(ctx, a.asked, w.commitChange(ctx, t))
	case len(a.who) > 0:
		return w.learn(ctx, a.who)
	case rest:
		return fault.New(fault.Unavailable, "answer requests", "the requests cannot be granted now")
	}
	return nil
}

// leavers returns the change that removes the members who asked to leave.
func (a *answers) leavers(tx *store.Tx, g *group) (*groups.Change, error) {
	out := groups.Change{Kind: groups.KindRemove, Left: true}
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != askLeave {
			continue
		}
		ch, err := groups.DecodeChange(ask.Body)
		if err != nil {
			return nil, err
		}
		m := g.state.Member(ask.Account)
		if len(ch.Targets) != 1 || m == nil || m.Joined != ch.Targets[0].Joined ||
			ask.Account == a.w.c.core.Me {
			// Already removed, or this account itself, which only another admin can remove.
			if ask.Account != a.w.c.core.Me {
				tx.DropGroupAsk(ask.N)
			} else {
				ask.Held = true
				tx.SaveGroupAsk(&ask)
			}
			continue
		}
		out.Targets = append(out.Targets, ch.Targets...)
	}
	if len(out.Targets) == 0 {
		return nil, tx.Err()
	}
	return &out, tx.Err()
}

// newcomers returns the change that adds the accounts with valid join requests. It discards requests that can
// never be granted.
func (a *answers) newcomers(tx *store.Tx, g *group) (*groups.Change, error) {
	var all []groups.Change
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != askRequest || ask.Held {
			continue
		}
		ch, err := g.state.OpenRequest(ask.Body)
		if err == nil {
			err = g.state.CheckAdd(ch, a.Now)
		}
		if err == nil {
			m := ch.Adds[0].Member
			if ask.Account != m.Account {
				ask.Account = m.Account
				tx.SaveGroupAsk(&ask)
			}
			err = a.w.c.checkGroupCredential(tx, g.ID, m)
			if errors.Is(err, fault.NotFound) {
				if a.hopeless(tx, &ask) {
					a.w.c.answered(tx, a.Effects, &ask)
				} else {
					a.who[m.Account] = true
				}
				continue
			}
		}
		switch {
		case err == nil:
			all, a.asked = append(all, ch), append(a.asked, ask)
		case errors.Is(err, fault.Limited):
			ask.Held = true // until the group has room
			tx.SaveGroupAsk(&ask)
		default:
			a.w.c.core.Log.Debug("request to join not granted", "error", err)
			a.w.c.answered(tx, a.Effects, &ask)
		}
	}
	if len(all) == 0 {
		return nil, tx.Err()
	}
	all = a.certain(all)
	if a.w.grant > 0 {
		all = all[:min(len(all), a.w.grant)]
	}
	out, _ := groups.JoinAdds(g.state.MaxAdds(), all...) // the rest go into the next commit
	a.asked = a.asked[:len(out.Adds)]
	return &out, tx.Err()
}

// returns queues a removal followed by an addition for each member who lost its keys and asked to rejoin.
func (a *answers) returns(tx *store.Tx, g *group) error {
	for _, ask := range tx.GroupAsks(g.ID) {
		if ask.Kind != askReturn || ask.Held {
			continue
		}
		remove, add, err := g.state.OpenReturn(ask.Account, ask.Body)
		if err == nil {
			err = a.w.c.checkGroupCredential(tx, g.ID, add.Adds[0].Member)
			if errors.Is(err, fault.NotFound) {
				a.who[ask.Account] = true
				continue
			}
		}
		tx.DropGroupAsk(ask.N)
		a.w.c.changed(a.Effects, g.ID)
		if err != nil {
			a.w.c.core.Log.Debug("return not granted", "error", err)
			continue
		}
		a.w.c.grantSinceRecovery(tx, g, ask.Account, ask.At.Time()) // if the approval came before approveRejoins
		// An earlier readmission may have used up the task.
		markerBack.For(ask.Account).Set(tx, g.ID, store.Held)
		for _, ch := range []groups.Change{remove, add} {
			if _, err := a.w.c.queuePending(tx, g.ID, wantChange(ch)); err != nil {
				return err
			}
		}
	}
	return tx.Err()
}

// The kinds of store.GroupAsk.
const (
	askRequest = "request" // Body is an envelope from the GroupAsk namespace
	askLeave   = "leave"   // Body is a groups.Change in which a member removes itself
	askLeaf    = "leaf"    // Body is a groups.LeafUpdate
	askUrgent  = "urgent"  // like askLeaf, but starts a new generation immediately
	askReturn  = "return"  // Body is the rejoin request of a member without keys
	askDone    = "done"    // Body is the hash of an answered request to delete from the nodes
)

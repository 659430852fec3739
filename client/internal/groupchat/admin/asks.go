package admin

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/stall"
)

// Administer applies member notes and join requests while the account is an admin. A push is only a hint: the
// envelopes are read again and confirmed by a second replica.
func (w *Worker) Administer(ctx context.Context) error {
	return w.Subscribe(ctx, w.AdminSubscription, func(ctx context.Context, _ member.Subscription,
		batch []envelope.Envelope) error {
		return w.readAsks(ctx, batch[len(batch)-1].Seq)
	}, func(context.Context, envelope.Seq) error {
		// The follow loop finds the next keys.
		return fault.New(fault.Unavailable, "follow group", "the admin key is superseded")
	})
}

// asksEvery is the interval at which an admin's device polls for requests that no push announced.
const asksEvery = time.Hour

// RunAskReader polls for requests that a storage node withheld, until ctx ends.
func (w *Worker) RunAskReader(ctx context.Context) error {
	for ctx.Err() == nil {
		retry.Sleep(ctx, retry.Jitter(asksEvery/2, asksEvery))
		if err := w.readAsks(ctx, 1); err != nil && ctx.Err() == nil {
			w.c.Core.Log.Debug("requests to the admins not read", "error", err)
		}
	}
	return ctx.Err()
}

// readAsks applies the envelopes stored for the admins since the last call. reached is a sequence number that
// the mailbox is known to have reached, or 1 if none is known.
func (w *Worker) readAsks(ctx context.Context, reached envelope.Seq) error {
	w.asks.Lock()
	defer w.asks.Unlock()
	p, err := w.Plan(w.AdminSubscription)
	switch {
	case err != nil:
		return core.WrapStoreError(err)
	case len(p.Namespaces) == 0, reached > 1 && reached <= p.Cursor:
		return nil
	}
	_, err = w.c.Core.Read(ctx, core.Range{Purpose: core.PurposeInbox, Mailbox: w.ID,
		Namespaces: p.Namespaces, After: p.Cursor, Key: member.SeedKey{Seed: p.Key}, MinSeq: reached},
		func(page []envelope.Envelope) error { return w.applyAsks(ctx, page) })
	return err
}

// applyAsks stores requests until they are answered, in the same transaction as the cursor.
func (w *Worker) applyAsks(ctx context.Context, batch []envelope.Envelope) error {
	for checked := envelope.Seq(0); len(batch) > 0; {
		n := 0
		err := w.c.Core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) error {
			g, err := w.c.Get(tx, w.Group)
			if err != nil || !g.Admin() {
				n = len(batch)
				return err
			}
			for ; n < len(batch); n++ {
				e := batch[n]
				if e.Seq <= g.AdminCursor {
					continue
				}
				if e.Namespace == envelope.GroupAsk {
					tx.AddGroupAsk(&store.GroupAsk{Group: w.Group, Kind: kindOfAsk(e.Body), Body: e.Body,
						At: e.StoredAt})
				} else if err := w.c.applyAdminNote(tx, fx, g, e); err != nil && e.Seq != checked {
					break // its sender may have joined just now
				} else if err != nil {
					w.c.Core.Log.Debug("note to the admins not decrypted", "error", err)
				}
				g.AdminCursor = e.Seq
			}
			w.c.Save(tx, g)
			w.c.Changed(tx, fx, w.Group)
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
func (w *Worker) waitLog(ctx context.Context, before envelope.Seq) error {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	var log []envelope.Envelope
	for read := false; ; read = true {
		moved := w.c.Moved.Watch()
		var head envelope.Seq
		var key member.SeedKey
		if err := w.c.Core.View(func(tx *store.Tx) error {
			g, err := w.c.Get(tx, w.Group)
			if err == nil && g.State != nil {
				head, key = g.HeadSeq, member.SeedKey{Seed: g.State.ReadKey()}
			}
			return err
		}); err != nil {
			return core.WrapStoreError(err)
		}
		if !read {
			var err error
			if log, err = w.FetchLog(ctx, key, head, before); err != nil {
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
func (c *Admin) applyAdminNote(tx *store.Tx, fx *core.Effects, g *member.Group, e envelope.Envelope) error {
	word, err := g.State.ReadToAdmins(e.Body)
	if err != nil {
		return err
	}
	if word.Leaf != nil {
		c.advisor.NoteLeafSent(tx, fx, g, word.Account, e.StoredAt)
	}
	switch {
	case word.Urgent:
		c.ApplyUrgentLeaf(tx, fx, g, word, e.StoredAt)
	case word.Leaf != nil:
		c.SaveLeaf(tx, &store.GroupAsk{Group: g.ID, Kind: member.AskLeaf, Account: word.Account,
			Body: word.Leaf.Encode(), At: e.StoredAt})
	case word.Leave != nil:
		tx.AddGroupAsk(&store.GroupAsk{Group: g.ID, Kind: member.AskLeave, Account: word.Account,
			Body: word.Leave.Encode(), At: e.StoredAt})
	}
	return nil
}

// waiting reports whether any request can be granted without approval. Leaf keys do not count: they wait for
// the next generation.
func waiting(asks []store.GroupAsk) bool { return slices.ContainsFunc(asks, isWaiting) }

func isWaiting(ask store.GroupAsk) bool {
	return !ask.Held && !member.OfLeaf(&ask) && ask.Kind != member.AskDone
}

// NextDuty returns the next work on requests and links, or nil, and the delay that lets another admin do it first.
func (w *Worker) NextDuty(tx *store.Tx, g *member.Group) (run func(context.Context) error, wait time.Duration) {
	if g.Admin() && !w.c.Replaced(tx, g.ID) {
		asks := tx.GroupAsks(w.Group)
		turn := time.Duration(member.Rank(g.State)) * w.c.Core.Tunables.AdminDelay
		if waiting(asks) {
			// The others have had their turn at an old request, and a brief run would end before its own.
			old := func(ask store.GroupAsk) bool { return isWaiting(ask) && w.c.Core.NowMS().Sub(ask.At) > turn }
			if slices.ContainsFunc(asks, old) {
				turn = 0
			}
			return w.answer, turn
		}
		if done := answeredAsks(asks); len(done) > 0 {
			key, _ := g.State.AdminKey()
			return func(ctx context.Context) error { return w.clearAsks(ctx, member.SeedKey{Seed: key}, done) }, turn
		}
	}
	if l, ok := endedLink(tx, g); ok {
		return func(ctx context.Context) error { return w.clearLink(ctx, l) }, 0
	}
	return nil, 0
}

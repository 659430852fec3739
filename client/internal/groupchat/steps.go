package groupchat

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// step is a unit of work for a group's worker. wait delays it, so that another admin can do it first or a copy is stored.
type step struct {
	over bool // the group was deleted; nothing else is set
	run  func(context.Context) error
	wait time.Duration
	// time until a change in backoff, a join request or a warning is due; 0: none
	again time.Duration
}

// runChanges performs a group's pending work: joining, this device's changes, and requests to the admins.
func (w *worker) runChanges(ctx context.Context) error {
	delay := time.Duration(0)
	var since time.Time // when the work that another admin may do first appeared
	for ctx.Err() == nil {
		t, err := w.nextStep()
		if err != nil {
			return core.WrapStoreError(err)
		}
		if t.over {
			return nil
		}
		if t.run == nil {
			since = time.Time{}
			w.sleepUntilWoken(ctx, t.again)
			continue
		}
		if t.wait > 0 {
			if since.IsZero() {
				since = time.Now()
			}
			if left := t.wait - time.Since(since); left > 0 {
				if t.again > 0 {
					left = min(left, t.again)
				}
				w.sleepUntilWoken(ctx, left)
				continue
			}
		}
		w.c.hurry(w.id)
		err = t.run(ctx)
		switch {
		case storeFailure(err) != nil:
			return err
		case ctx.Err() != nil:
		case err != nil:
			w.c.core.Log.Debug("group change failed", "error", err)
			if w.c.core.Keys.CheckActive("change group") != nil {
				w.c.Moved.Fire() // the waiters return that error
			}
			delay = retry.NextDelay(delay, err)
			w.sleepUntilWoken(ctx, delay)
		default:
			delay = 0
			w.c.Moved.Fire()
		}
	}
	return ctx.Err()
}

// sleepUntilWoken waits until the worker is kicked or, if d is positive, d has passed.
func (w *worker) sleepUntilWoken(ctx context.Context, d time.Duration) {
	var after <-chan time.Time
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		after = t.C
	}
	select {
	case <-after:
	case <-w.wake:
	case <-ctx.Done():
	}
}

// nextStep picks the next step. Its run field is nil if there is nothing to do.
func (w *worker) nextStep() (t step, err error) {
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if errors.Is(err, fault.NotFound) {
			t.over = true
			return nil
		}
		if err != nil {
			return err
		}
		next, again := w.nextChange(tx.GroupChanges(w.id))
		request, asks := g.due(membership.AskAdmins)
		direct, joins := g.due(membership.SelfJoin)
		askIn := requestInterval - time.Since(g.askedAt)
		switch {
		case g.asked() && askIn > 0:
			again = askIn
		case asks && request.Request.Body != nil:
			t.run = func(ctx context.Context) error { return w.ask(ctx, request) }
			t.wait = w.c.sharingDelay(tx, g.ID)
		case joins:
			t.run = func(ctx context.Context) error { return w.trySelfJoin(ctx, direct) }
			t.wait = w.c.sharingDelay(tx, g.ID)
		case !g.opens():
		case lagging(tx, g.ID): // the nodes would reject any change
		case g.admin() && g.HeadSeq == 0:
			_, sum := g.state.Head()
			key := seedKey{g.state.ReadKey()}
			t.run = func(ctx context.Context) error { return w.findHead(ctx, key, sum) }
		case next != nil:
			t.run = func(ctx context.Context) error { return w.change(ctx, *next) }
		default:
			t.run, t.wait = w.nextDuty(tx, g)
		}
		t.again = again
		switch {
		case !g.warned():
			w.recheck = recheck{}
		case t.run == nil:
			if left := w.recheckIn(); left <= 0 {
				t.run = w.recheckWarning
			} else if again == 0 || left < again {
				t.again = left
			}
		}
		return nil
	})
	return t, err
}

// nextDuty returns the next work on requests and links, or nil, and the delay that lets another admin do it first.
func (w *worker) nextDuty(tx *store.Tx, g *group) (run func(context.Context) error, wait time.Duration) {
	if g.admin() {
		asks := tx.GroupAsks(w.id)
		turn := time.Duration(rank(g.state)) * w.c.core.Tunables.AdminDelay
		if waiting(asks) {
			return w.answer, turn
		}
		if done := answeredAsks(asks); len(done) > 0 {
			key, _ := g.state.AdminKey()
			return func(ctx context.Context) error { return w.clearAsks(ctx, seedKey{key}, done) }, turn
		}
	}
	if l, ok := endedLink(tx, g); ok {
		return func(ctx context.Context) error { return w.clearLink(ctx, l) }, 0
	}
	return nil, 0
}

// waiting reports whether any request can be granted without approval. Leaf keys do not count: they wait for
// the next generation.
func waiting(asks []store.GroupAsk) bool {
	for _, ask := range asks {
		if !ask.Held && !ofLeaf(&ask) && ask.Kind != askDone {
			return true
		}
	}
	return false
}

// rank returns this account's position among the admins. Later admins wait for earlier ones to act first.
func rank(s *groups.State) (n int) {
	for _, m := range s.Members() {
		if m.Account == s.Self() {
			break
		}
		if m.Role == groups.Admin {
			n++
		}
	}
	return n
}

// change makes one attempt at a pending change.
func (w *worker) change(ctx context.Context, ch store.GroupChange) error {
	want, err := decodePending(ch.Want)
	if err != nil {
		return core.WrapStoreError(err)
	}
	if want.Leave {
		return w.recordAttempt(ctx, ch, w.sendLeave(ctx, ch))
	}
	if want.Revoke != 0 {
		return w.recordAttempt(ctx, ch, w.revoke(ctx))
	}
	var t *attempt
	err = w.c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil {
			return err
		}
		change, err := want.on(g.state)
		if err == nil {
			if err = w.addLeaves(tx, g, &change); err != nil {
				return err
			}
			t, err = w.c.propose(tx, g, change)
		}
		switch {
		case err == nil:
			ch.Tried = envelope.CommitHash(t.p.Commit)
			tx.SaveGroupChange(&ch)
		case errors.Is(err, fault.Exists):
			return w.c.changeDone(tx, fx, g, ch)
		case errors.Is(err, fault.Internal):
			return err
		default:
			w.c.giveUp(tx, fx, g, ch, err)
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if t == nil {
		return nil
	}
	return w.recordAttempt(ctx, ch, w.commitChange(ctx, t))
}

// locksOut reports whether committing u would lock this device out: u is a leaf key of its own account that it
// does not have. The device that made the key commits it.
func (g *group) locksOut(u *groups.LeafUpdate) bool {
	return u.Account == g.state.Self() && !g.state.HasLeaf(u)
}

// lowers reports whether a role change is a demotion, which starts a generation.
func lowers(s *groups.State, ch *groups.Change) bool {
	if len(ch.Targets) != 1 {
		return false
	}
	m := s.Member(ch.Targets[0].Account)
	return m != nil && ch.Role < m.Role
}

// sendLeave notifies the admins that this account leaves; any of them ends its membership.
func (w *worker) sendLeave(ctx context.Context, ch store.GroupChange) error {
	var word []byte
	var key seedKey
	var generation ident.GroupGeneration
	err := w.c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil {
			return err
		}
		if word, err = g.state.Leave(rand.Reader); err != nil {
			w.c.giveUp(tx, fx, g, ch, err)
			word = nil
			return tx.Err()
		}
		key, generation = seedKey{g.state.WriteKey()}, g.state.Generation()
		return nil
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if word == nil {
		return nil
	}
	put := envelope.Store{Namespace: envelope.GroupLeaves, TTL: w.c.core.LongTTL(), IfGeneration: &generation,
		Body: word}
	if _, _, err := w.c.request(ctx, w.id, key, put); err != nil {
		return err
	}
	err = w.c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		tx.DropGroupChange(ch.N)
		g, err := w.c.get(tx, w.id)
		if err != nil || g.state == nil {
			return err
		}
		g.Leaving = true
		g.endTerm(membership.TermLeft)
		w.c.stopWork(tx, g)
		w.c.save(tx, g)
		w.c.groupEnded(tx, fx, g, membership.TermLeft, envelope.Envelope{StoredAt: unixms.Of(fx.Now)})
		if err := w.c.settle(tx, fx, g); err != nil {
			return err
		}
		// The note expires if no admin comes online, and the comparison sends it again.
		taskCompare.Set(tx, g.ID, w.c.after(w.c.core.LongKeep()/2))
		w.c.WakeScheduler()
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	return nil
}

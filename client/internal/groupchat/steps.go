package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/join"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// step is a unit of work for a group's worker. wait delays it, so that another admin can do it first or a copy is stored.
type step struct {
	over bool // the group was deleted; nothing else is set
	run  func(context.Context) error
	wait time.Duration
	// time until a change in backoff or a join request is due; 0: none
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
			w.SleepUntilWoken(ctx, t.again)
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
				w.SleepUntilWoken(ctx, left)
				continue
			}
		}
		w.c.member.Hurry(w.Group)
		err = t.run(ctx)
		switch {
		case core.StoreFailure(err) != nil:
			return err
		case ctx.Err() != nil:
		case err != nil:
			w.c.core.Log.Debug("group change failed", "error", err)
			if w.c.core.Keys.CheckActive("change group") != nil {
				w.c.Moved.Fire() // the waiters return that error
			}
			delay = retry.NextDelay(delay, err)
			w.SleepUntilWoken(ctx, w.c.member.RetryAfter(delay))
		default:
			delay = 0
			w.c.Moved.Fire()
		}
	}
	return ctx.Err()
}

// nextStep picks the next step. Its run field is nil if there is nothing to do.
func (w *worker) nextStep() (t step, err error) {
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.member.Get(tx, w.Group)
		if errors.Is(err, fault.NotFound) {
			t.over = true
			return nil
		}
		if err != nil || w.c.member.Stranded(tx, g.ID) {
			return err
		}
		next, again := w.admin.NextChange(tx.GroupChanges(w.Group))
		request, asks := g.Due(membership.AskAdmins)
		direct, joins := g.Due(membership.SelfJoin)
		askIn := join.RequestInterval - time.Since(g.AskedAt)
		switch {
		case g.Asked() && askIn > 0:
			again = askIn
		case asks && request.Request.Body != nil:
			t.run = func(ctx context.Context) error { return w.join.Ask(ctx, request) }
			t.wait = w.c.member.SharingDelay(tx, g.ID)
		case joins:
			t.run = func(ctx context.Context) error { return w.join.TrySelfJoin(ctx, direct) }
			t.wait = w.c.member.SharingDelay(tx, g.ID)
		case !g.Opens():
		case member.Lagging(tx, g.ID): // the nodes would reject any change
		case g.Admin() && g.HeadSeq == 0:
			_, sum := g.State.Head()
			key := member.SeedKey{Seed: g.State.ReadKey()}
			t.run = func(ctx context.Context) error { return w.admin.FindHead(ctx, key, sum) }
		case next != nil:
			t.run = func(ctx context.Context) error { return w.admin.Change(ctx, *next) }
		default:
			t.run, t.wait = w.admin.NextDuty(tx, g)
		}
		t.again = again
		return nil
	})
	return t, err
}

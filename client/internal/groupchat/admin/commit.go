package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

// propose builds the commit for a change on the group's head. It runs inside a transaction. Errors: those of
// State.Propose.
func (c *Admin) propose(tx *store.Tx, g *member.Group, ch groups.Change) (*member.Commit, error) {
	key, ok := g.State.AdminKey()
	if !ok {
		return nil, fault.New(fault.Denied, "change group", "this account is not an admin").Because(reason.NotAdmin)
	}
	now := c.Core.Net.Now()
	withheld := groups.Withheld{ShutOut: shutOut(tx, g), Repetitions: member.Repetitions(tx, g.ID), StandingAfter: c.StandingAfter()}
	p, err := g.State.ProposeWithout(rand.Reader, now, withMissedDays(tx, g, ch, now), withheld)
	if err != nil {
		return nil, err
	}
	if err := c.SpareAhead(tx, g, p); err != nil {
		return nil, err
	}
	noteNewcomers(tx, g, ch, p.Commit)
	index, prev := g.State.Head()
	return &member.Commit{Proposal: p, Admin: key, Head: g.HeadSeq, Index: index + 1, Prev: prev,
		Repetitions: withheld.Repetitions}, nil
}

// commitAndWait submits a commit and waits until the group has applied the commit at that index, which may be
// a competing one. A nil result means that the caller must check what remains to be done.
func (w *Worker) commitAndWait(ctx context.Context, t *member.Commit) error {
	err := w.Submit(ctx, t)
	switch {
	case err == nil, errors.Is(err, fault.Stale):
		if werr := w.WaitIndex(ctx, t.Index); werr != nil {
			return errors.Join(werr, w.compareSoon())
		}
		if err != nil {
			w.Jitter(ctx)
		} else {
			w.pauseAfterBurst(ctx)
		}
		return nil
	case errors.Is(err, fault.NotFound):
		w.Jitter(ctx)
		return fault.Wrap(fault.Unavailable, "change group", err)
	case errors.Is(err, fault.Denied):
		return errors.Join(err, w.compareSoon())
	}
	return err
}

// compareSoon schedules a comparison of the logs, because the nodes may have lost the head or the key that they refuse.
func (w *Worker) compareSoon() error {
	return w.Update(func(tx *store.Tx, _ *core.Effects, g *member.Group) { w.c.CompareSoon(tx, g) })
}

// burst is the number of own commits per second before a pause.
const burst = 8

// pauseAfterBurst waits after a burst of own commits, so that other admins get their turn.
func (w *Worker) pauseAfterBurst(ctx context.Context) {
	now := time.Now()
	w.recent = append(w.recent, now)
	if len(w.recent) <= burst {
		return
	}
	first := w.recent[0]
	w.recent = w.recent[1:]
	if now.Sub(first) < time.Second {
		retry.Sleep(ctx, w.c.Core.Tunables.RaceBackoff)
	}
}

// FindHead looks up the sequence number of the newest applied commit. Storing the next commit is conditional
// on that still being the head.
func (w *Worker) FindHead(ctx context.Context, key account.Signer, sum [32]byte) error {
	log, err := w.FetchLog(ctx, key, 0, 0)
	if err != nil {
		return err
	}
	for _, e := range log {
		if envelope.CommitHash(e.Body) != sum {
			continue
		}
		return w.c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
			g, err := w.c.Get(tx, w.Group)
			if err != nil {
				return err
			}
			g.HeadSeq = max(g.HeadSeq, e.Seq)
			w.c.Save(tx, g)
			return tx.Err()
		})
	}
	return fault.New(fault.Unavailable, "find commit", "the log does not show the newest commit yet")
}

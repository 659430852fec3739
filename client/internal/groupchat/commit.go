package groupchat

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	stagedTTL = 3600 // seconds for which staged slots wait for their commit
	// how long a stored commit may take to arrive through the subscription
	commitAlone  = 30 * time.Second
	stageAtOnce  = 4 // concurrent requests that stage slots
	requestSpace = envelope.MaxClientBatch - 2048
)

// attempt is a commit in flight.
type attempt struct {
	p     *groups.Proposal
	admin private.Key  // seed of the admin key before the commit
	head  envelope.Seq // sequence number of the previous commit
	index uint64

	prev       [32]byte // hash of the previous commit
	opensToday bool     // see groups.State.OpensToday
}

// propose builds the commit for a change on the group's head. It runs inside a transaction. Errors: those of
// State.Propose.
func (c *Groups) propose(tx *store.Tx, g *group, ch groups.Change) (*attempt, error) {
	key, ok := g.state.AdminKey()
	if !ok {
		return nil, fault.New(fault.Denied, "change group", "this account is not an admin").Because(reason.NotAdmin)
	}
	now := c.core.Net.Now()
	p, err := g.state.ProposeWithout(rand.Reader, now, withMissedDays(tx, g, ch, now), shutOut(tx, g))
	if err != nil {
		return nil, err
	}
	if err := c.spareAhead(tx, g, p); err != nil {
		return nil, err
	}
	index, prev := g.state.Head()
	return &attempt{p: p, admin: key, head: g.HeadSeq, index: index + 1, prev: prev,
		opensToday: g.state.OpensToday(&ch)}, nil
}

// submit stages a commit's slots and stores the commit if the log's head is unchanged. Errors: Stale (another
// commit came first), NotFound (another admin overwrote the staged slots), those of requests.
func (w *worker) submit(ctx context.Context, t *attempt) error {
	commit := envelope.Store{Namespace: envelope.GroupLog, IfHead: &t.head, Body: t.p.Commit}
	last := append([]envelope.Op{commit}, t.p.Ops...)
	room, ops := requestSpace-len((&envelope.Request{Ops: last}).Encode()), envelope.MaxOps-len(last)
	early := len(t.p.Slots) // slots that do not fit in the commit's request are sent first
	for size := 0; early > 0 && ops > 0; ops-- {
		if size += len(t.p.Body(early-1)) + 64; size > room {
			break
		}
		early--
	}
	key := seedKey{t.admin}
	g, sctx := errgroup.WithContext(ctx)
	g.SetLimit(stageAtOnce)
	batches := stageBatches(t.p, early)
	for _, batch := range batches {
		g.Go(func() error {
			_, _, err := w.c.request(sctx, w.id, key, batch...)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	w.commitHook(ctx, "staged")
	request := append(stage(t.p, early, len(t.p.Slots)), last...)
	if _, err := w.storeCommit(ctx, t.index, t.p.Commit, t.admin, append(batches, request)...); err != nil {
		return err
	}
	w.lost = 0
	w.commitHook(ctx, "stored")
	return nil
}

// storeCommit sends the last of a commit's requests. It first records all of them for replay after a restore
// of the cluster, because the commit may be stored although no response arrives. In that case the record
// is confirmed when the commit is read from the log.
func (w *worker) storeCommit(ctx context.Context, index uint64, commit []byte, signer private.Key,
	batches ...[]envelope.Op) (*envelope.Response, error) {
	var requests []*envelope.Request
	for _, ops := range batches {
		requests = append(requests, &envelope.Request{Mailbox: w.mailbox, Ops: ops})
	}
	seed := signer.Reveal()
	if err := w.c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		w.c.core.ProposeJournal(tx, seed[:], requests...)
		return tx.Err()
	}); err != nil {
		return nil, err
	}
	resp, _, err := w.c.request(ctx, w.id, seedKey{signer}, batches[len(batches)-1]...)
	if err != nil {
		return nil, err
	}
	return resp, w.c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		tx.ConfirmJournal(w.mailbox, index, commit)
		return tx.Err()
	})
}

// commitHook lets tests simulate a crash at a named point.
func (w *worker) commitHook(ctx context.Context, name string) {
	if w.c.core.Tunables.CommitHook != nil {
		w.c.core.Tunables.CommitHook(ctx, name)
	}
}

// stage returns the Store operations for p.Slots[from:to].
func stage(p *groups.Proposal, from, to int) (ops []envelope.Op) {
	for i := from; i < to; i++ {
		ops = append(ops, envelope.Store{Namespace: envelope.GroupSlots, Key: p.Slots[i].Locator,
			TTL: stagedTTL, Body: p.Body(i)})
	}
	return ops
}

// stageBatches divides the first n slots among requests.
func stageBatches(p *groups.Proposal, n int) (out [][]envelope.Op) {
	for from := 0; from < n; {
		to, size := from, 0
		for to < n && to-from < envelope.MaxOps {
			if size += len(p.Body(to)) + 64; size > requestSpace {
				break
			}
			to++
		}
		out = append(out, stage(p, from, to))
		from = to
	}
	return out
}

// commitAndWait submits a commit and waits until the group has applied the commit at that index, which may be
// a competing one. A nil result means that the caller must check what remains to be done.
func (w *worker) commitAndWait(ctx context.Context, t *attempt) error {
	err := w.submit(ctx, t)
	switch {
	case err == nil, errors.Is(err, fault.Stale):
		if werr := w.waitIndex(ctx, t.index); werr != nil {
			return werr
		}
		if err != nil {
			w.jitter(ctx)
		} else {
			w.pauseAfterBurst(ctx)
		}
		return nil
	case errors.Is(err, fault.NotFound):
		w.jitter(ctx)
		return fault.Wrap(fault.Unavailable, "change group", err)
	}
	return err
}

// jitter backs off after a lost race, longer each time. The first retry is immediate, so that the loser has a
// good chance to win the next race.
func (w *worker) jitter(ctx context.Context) {
	if w.lost = min(w.lost+1, 6); w.lost > 1 {
		retry.Sleep(ctx, retry.Jitter(0, w.c.core.Tunables.RaceBackoff<<w.lost))
	}
}

// burst is the number of own commits per second before a pause.
const burst = 8

// pauseAfterBurst waits after a burst of own commits, so that other admins get their turn.
func (w *worker) pauseAfterBurst(ctx context.Context) {
	now := time.Now()
	w.recent = append(w.recent, now)
	if len(w.recent) <= burst {
		return
	}
	first := w.recent[0]
	w.recent = w.recent[1:]
	if now.Sub(first) < time.Second {
		retry.Sleep(ctx, w.c.core.Tunables.RaceBackoff)
	}
}

// waitIndex waits until the group has applied the commit at index or has lost its keys.
func (w *worker) waitIndex(ctx context.Context, index uint64) error {
	ctx, stop := context.WithTimeout(ctx, commitAlone)
	defer stop()
	for {
		moved := w.c.Moved.Watch()
		done := false
		err := w.c.core.View(func(tx *store.Tx) error {
			g, err := w.c.get(tx, w.id)
			if err != nil {
				return err
			}
			if done = g.state == nil; !done {
				at, _ := g.state.Head()
				done = at >= index
			}
			return nil
		})
		if err != nil {
			return core.WrapStoreError(err)
		}
		if done {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fault.New(fault.Unavailable, "change group", "timed out waiting for the group's log")
		}
	}
}

// findHead looks up the sequence number of the newest applied commit. Storing the next commit is conditional
// on that still being the head.
func (w *worker) findHead(ctx context.Context, key account.Signer, sum [32]byte) error {
	log, err := w.fetchLog(ctx, key, 0, 0)
	if err != nil {
		return err
	}
	for _, e := range log {
		if envelope.CommitHash(e.Body) != sum {
			continue
		}
		return w.c.core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
			g, err := w.c.get(tx, w.id)
			if err != nil {
				return err
			}
			g.HeadSeq = max(g.HeadSeq, e.Seq)
			w.c.save(tx, g)
			return tx.Err()
		})
	}
	return fault.New(fault.Unavailable, "find commit", "the log does not show the newest commit yet")
}

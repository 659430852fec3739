package member

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	stagedTTL = 3600 // seconds for which staged slots wait for their commit
	// timeout for a stored commit to arrive through the subscription
	commitAlone  = 30 * time.Second
	stageAtOnce  = 4 // concurrent requests that stage slots
	RequestSpace = envelope.MaxClientBatch - 2048
)

// Commit is a commit in flight.
type Commit struct {
	Proposal *groups.Proposal
	Admin    private.Key  // seed of the admin key before the commit
	Head     envelope.Seq // sequence number of the previous commit
	Index    uint64

	Prev        [32]byte            // hash of the previous commit
	Repetitions []groups.Repetition // those that the proposal takes into account
}

// Submit stages a commit's slots and stores the commit if the log's head is unchanged. Errors: Stale (another
// commit came first), NotFound (another admin overwrote the staged slots), those of requests.
func (box *Mailbox) Submit(ctx context.Context, t *Commit) error {
	commit := envelope.Store{Namespace: envelope.GroupLog, IfHead: &t.Head, Body: t.Proposal.Commit}
	last := append([]envelope.Op{commit}, t.Proposal.Ops...)
	room, ops := RequestSpace-len((&envelope.Request{Ops: last}).Encode()), envelope.MaxOps-len(last)
	early := len(t.Proposal.Slots) // slots that do not fit in the commit's request are sent first
	for size := 0; early > 0 && ops > 0; ops-- {
		if size += len(t.Proposal.Body(early-1)) + 64; size > room {
			break
		}
		early--
	}
	key := SeedKey{Seed: t.Admin}
	g, sctx := errgroup.WithContext(ctx)
	g.SetLimit(stageAtOnce)
	batches := stageBatches(t.Proposal, early)
	for _, batch := range batches {
		g.Go(func() error {
			_, _, err := box.c.Request(sctx, box.Group, key, batch...)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	box.CommitHook(ctx, "staged")
	request := append(Stage(t.Proposal, early, len(t.Proposal.Slots)), last...)
	if _, err := box.StoreCommit(ctx, t.Index, t.Proposal.Commit, t.Admin, append(batches, request)...); err != nil {
		return err
	}
	box.RacesLost = 0
	box.CommitHook(ctx, "stored")
	return nil
}

// StoreCommit sends the last of a commit's requests. It first records all of them for replay after a restore
// of the cluster, because the commit may be stored although no response arrives. In that case the record
// is confirmed when the commit is read from the log.
func (box *Mailbox) StoreCommit(ctx context.Context, index uint64, commit []byte, signer private.Key,
	batches ...[]envelope.Op) (*envelope.Response, error) {
	var requests []*envelope.Request
	for _, ops := range batches {
		requests = append(requests, &envelope.Request{Mailbox: box.ID, Ops: ops})
	}
	seed := signer.Reveal()
	if err := box.c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		box.c.Core.ProposeJournal(tx, seed[:], requests...)
		return tx.Err()
	}); err != nil {
		return nil, err
	}
	resp, _, err := box.c.Request(ctx, box.Group, SeedKey{Seed: signer}, batches[len(batches)-1]...)
	if err != nil {
		return nil, err
	}
	return resp, box.c.Core.ApplyIncoming(func(tx *store.Tx, _ *core.Effects) error {
		tx.ConfirmJournal(box.ID, index, commit)
		return tx.Err()
	})
}

// CommitHook lets tests simulate a crash at a named point.
func (box *Mailbox) CommitHook(ctx context.Context, name string) {
	if box.c.Core.Tunables.CommitHook != nil {
		box.c.Core.Tunables.CommitHook(ctx, name)
	}
}

// Stage returns the Store operations for p.Slots[from:to].
func Stage(p *groups.Proposal, from, to int) (ops []envelope.Op) {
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
			if size += len(p.Body(to)) + 64; size > RequestSpace {
				break
			}
			to++
		}
		out = append(out, Stage(p, from, to))
		from = to
	}
	return out
}

// Jitter backs off after a lost race, longer each time. The first retry is immediate, so that the loser has a
// good chance to win the next race.
func (box *Mailbox) Jitter(ctx context.Context) {
	if box.RacesLost = min(box.RacesLost+1, 6); box.RacesLost > 1 {
		retry.Sleep(ctx, retry.Jitter(0, box.c.Core.Tunables.RaceBackoff<<box.RacesLost))
	}
}

// WaitIndex waits until the group has applied the commit at index or has lost its keys.
func (box *Mailbox) WaitIndex(ctx context.Context, index uint64) error {
	ctx, stop := context.WithTimeout(ctx, commitAlone)
	defer stop()
	for {
		moved := box.c.Moved.Watch()
		done := false
		err := box.c.Core.View(func(tx *store.Tx) error {
			g, err := box.c.Get(tx, box.Group)
			if err != nil {
				return err
			}
			if done = g.State == nil; !done {
				at, _ := g.State.Head()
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

package rebase

import (
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
)

// refill stores the kept commits again if a damaged disk has taken any of them, or of their slots, from the middle of the log.
func (w *comparison) refill(ctx context.Context, own *groups.State) error {
	if !w.c.statedLoss().damaged || !w.c.Core.RecentlyRestored() {
		return nil
	}
	kept := core.Load(w.c.Core, func(tx *store.Tx) []store.KeptCommit { return tx.KeptCommits(w.Group, 0) })
	for len(kept) > 0 && commitsAfter(kept, kept[0].Index-1, own) == nil {
		kept = kept[1:]
	}
	if len(kept) == 0 {
		return nil
	}
	key := member.SeedKey{Seed: own.ReadKey()}
	first, err := w.firstDamaged(ctx, key, kept)
	if err != nil || first == len(kept) {
		return err
	}
	commits := commitsAfter(kept, kept[max(first-1, 0)].Index-1, own)
	if first == 0 && kept[0].Index > 1 {
		// The nodes need the commit before the first that they lack.
		page, _, err := w.ThroughLeader(ctx, key, envelope.Retrieve{Namespaces: member.Namespaces[:1], After: max(kept[0].After, 1) - 1, MaxCount: 1})
		if err != nil {
			return err
		}
		if len(page.Envelopes) == 1 && page.Envelopes[0].Seq == kept[0].After {
			commits = slices.Insert(commits, 0, envelope.KeptCommit{Commit: page.Envelopes[0].Body})
		}
	}
	return w.repair(ctx, member.SeedKey{Seed: own.RepairKey()}, commits)
}

// firstDamaged returns the position of the first of kept that the nodes lack, or lack a slot of. It is len(kept) if there is none.
func (w *comparison) firstDamaged(ctx context.Context, key member.SeedKey, kept []store.KeptCommit) (int, error) {
	log, err := w.FetchLog(ctx, key, max(kept[0].After, 1)-1, 0)
	if errors.Is(err, member.ErrLostCommits) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	commits, whole := make([][]byte, len(kept)), make([]bool, len(kept))
	for i, k := range kept {
		commits[i], whole[i] = k.Commit, len(k.Slots) == 0
	}
	err = w.FetchSlotSets(ctx, key, commits, kept[0].After, 0, func(i int, _ []envelope.Slot) error {
		whole[i] = true
		return nil
	})
	inLog := map[uint64]bool{}
	for _, e := range log {
		inLog[headerOf(e.Body).Index] = true
	}
	for i, k := range kept {
		if !whole[i] || !inLog[k.Index] {
			return i, err
		}
	}
	return len(kept), err
}

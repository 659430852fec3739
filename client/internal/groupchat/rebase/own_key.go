package rebase

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
)

// restoreOwnKey stores the commit that admitted this account again, if the nodes have it without the account's key. No signature
// covers that key, so the member who stored the commit could leave it out.
func (w *comparison) restoreOwnKey(ctx context.Context, own *groups.State) error {
	me := own.Member(w.c.Core.Me)
	if me == nil || own.Form() == groups.FormShared || !w.c.statedLoss().recent {
		return nil
	}
	kept := core.Load(w.c.Core, func(tx *store.Tx) []store.KeptCommit { return tx.KeptCommits(w.Group, me.Joined-1) })
	commits := commitsAfter(kept, me.Joined-1, own)
	if len(commits) == 0 {
		return nil
	}
	_, _, err := w.c.Request(ctx, w.Group, member.SeedKey{Seed: own.WriteKey()}, envelope.Info{})
	if !errors.Is(err, fault.Denied) {
		return member.UnlessUnknownKey(err)
	}
	return unlessRefused(w.repair(ctx, member.SeedKey{Seed: own.RepairKey()}, commits))
}

// unlessRefused returns err, or nil if repeating the request would not change the answer.
func unlessRefused(err error) error {
	if isRefusal(err) && !errors.Is(err, fault.Stale) {
		return nil
	}
	return err
}

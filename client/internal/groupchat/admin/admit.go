package admin

import (
	"context"
	"slices"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/stall"
)

// Message keys change daily, so the key that admits an account also decrypts what was written earlier that
// day. An admission whose history does not include all of that is therefore preceded by a new generation,
// unless the current one has no messages.

// commitChange is commitAndWait, except that it commits a new generation instead of an admission that would
// expose earlier messages. The admission then remains to be done.
func (w *Worker) commitChange(ctx context.Context, t *member.Commit) error {
	// One new generation must suffice, or a busy group would never admit anyone. It counts only once: after a
	// failure, the next attempt may come much later.
	renewed := w.renewal == t.Prev
	w.renewal = [32]byte{}
	if t.Proposal.Admits && !t.Proposal.OpensToday {
		if outdated, err := w.missesRepetitions(ctx, t); outdated || err != nil {
			return err
		}
	}
	if !t.Proposal.OpensToday || renewed {
		return w.commitAndWait(ctx, t)
	}
	quiet, err := w.confirmQuiet(ctx)
	if err != nil {
		return err
	}
	if quiet {
		return w.commitAndWait(ctx, t)
	}
	var rekey *member.Commit
	err = w.c.Core.Update(func(tx *store.Tx, _ *core.Effects) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil || !g.Admin() {
			return err
		}
		ch := groups.Change{Kind: groups.KindRekey}
		if err := w.addLeaves(tx, g, &ch); err != nil {
			return err
		}
		rekey, err = w.c.propose(tx, g, ch)
		return err
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	if rekey == nil {
		return nil
	}
	if err := w.commitAndWait(ctx, rekey); err != nil {
		return err
	}
	w.renewal = envelope.CommitHash(rekey.Proposal.Commit)
	return nil
}

// missesRepetitions reads the group's messages, and reports whether t has to be proposed again to withhold more keys.
func (w *Worker) missesRepetitions(ctx context.Context, t *member.Commit) (bool, error) {
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := w.c.CatchUp(ctx, w.Group); err != nil {
		return false, err
	}
	known := core.Load(w.c.Core, func(tx *store.Tx) []groups.Repetition { return member.Repetitions(tx, w.Group) })
	return !slices.Equal(known, t.Repetitions), nil
}

// confirmQuiet reports whether the current generation has no messages, including any that the nodes have not
// pushed yet.
func (w *Worker) confirmQuiet(ctx context.Context) (quiet bool, err error) {
	alone := false
	look := func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err != nil {
			return err
		}
		quiet = member.MarkerQuiet.Has(tx, w.Group)
		alone = g.State != nil && len(g.State.Members()) == 1 && !w.c.Core.Keys.ManyDevices()
		return nil
	}
	if err := w.c.Core.View(look); err != nil {
		return false, core.WrapStoreError(err)
	}
	if !quiet || alone { // no other device can have written
		return quiet, nil
	}
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := w.c.CatchUp(ctx, w.Group); err != nil {
		return false, err
	}
	if err := w.c.Core.View(look); err != nil {
		return false, core.WrapStoreError(err)
	}
	return quiet, nil
}

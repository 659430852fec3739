package rebase

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/grind"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/onetime"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ReplayAll stores the lost commits of all groups again, as far as this device keeps them, and does an admin's part of the repair.
// A device that only runs commands may never get to its comparisons. Errors: Unavailable.
func (c *Rebaser) ReplayAll(ctx context.Context) error {
	for _, id := range core.Load(c.Core, (*store.Tx).GroupIDs) {
		box, err := c.Mailbox(id)
		if err != nil {
			continue
		}
		w := &comparison{Mailbox: box, c: c}
		own, head, err := w.ownState()
		if err != nil {
			return err
		}
		if own == nil || c.IsStranded(id) {
			continue
		}
		if err := w.replayAndConfirm(ctx, own, head); err != nil {
			c.Core.Log.Debug("group log not stored again", "error", err) // its comparison tries again
		}
	}
	return ctx.Err()
}

// replayAndConfirm does the work of ReplayAll for one group. head is the number of the head of own.
func (w *comparison) replayAndConfirm(ctx context.Context, own *groups.State, head envelope.Seq) error {
	if err := w.refill(ctx, own); err != nil && !isRefusal(err) {
		return err
	}
	if w.hasHead(ctx, own, head) {
		return w.confirm(ctx, own)
	}
	f, err := w.findFork(ctx, own)
	if err != nil {
		return err
	}
	if f != nil {
		w.replayed, err = w.replay(ctx, f)
		if !w.replayed {
			return err
		}
	}
	return w.confirm(ctx, own)
}

// A statedLoss is what the directory says about repairs.
type statedLoss struct {
	served   bool        // all nodes know the operations
	restored unixms.Time // the last restore; 0: none
	recent   bool        // members may repair that
	damaged  bool
}

func (c *Rebaser) statedLoss() statedLoss {
	d := c.Core.Net.Directory()
	if d == nil || d.Protocol() < directory.RepairProtocol {
		return statedLoss{}
	}
	at := d.Params.RestoredAt()
	return statedLoss{served: true, restored: at, recent: c.Core.NowMS().Sub(at) < envelope.RepairWindow, damaged: d.Params.Losses() != 0}
}

// replay stores the commits that the nodes' log lacks, and reports whether it has. It does nothing unless this device has all of them.
func (w *comparison) replay(ctx context.Context, f *fork) (stored bool, err error) {
	var kept []store.KeptCommit
	var paused bool
	if err := w.c.Core.View(func(tx *store.Tx) error {
		kept, paused = tx.KeptCommits(w.Group, 0), markerRefused.Has(tx, w.Group)
		return tx.Err()
	}); err != nil || paused {
		return false, err
	}
	lost := commitsAfter(kept, f.common, f.own)
	if len(lost) == 0 {
		return false, nil
	}
	key, ok := w.replayKey(f, kept, lost)
	if !ok {
		return false, nil
	}
	var joint []envelope.KeptCommit
	if f.common > 0 {
		joint = []envelope.KeptCommit{{Commit: f.log[f.common-1].Body}}
	}
	err = w.repair(ctx, key, slices.Concat(joint, lost))
	if signed := withoutLastJoins(lost); errors.Is(err, fault.Denied) && len(signed) > 0 && len(signed) < len(lost) {
		err = w.repair(ctx, key, slices.Concat(joint, signed)) // the joiners or an admin store the rest
	}
	if !isRefusal(err) {
		return err == nil, err
	}
	w.c.Core.Log.Debug("replay of a group's commits refused", "error", err)
	return false, w.Update(func(tx *store.Tx, _ *core.Effects, _ *member.Group) {
		// The swarm may only have been late to learn of the loss, but each attempt uploads all commits.
		pause := min(w.c.Core.NowMS().Sub(w.c.Core.SuspectedAt(tx))/2, member.Day)
		markerRefused.Set(tx, w.Group, w.c.After(pause))
	})
}

// isRefusal reports whether err is the nodes' answer to a request.
func isRefusal(err error) bool {
	return slices.Contains([]fault.Kind{fault.Denied, fault.Invalid, fault.NotFound, fault.Stale, fault.Unauthenticated, fault.Limited},
		fault.KindOf(err))
}

// commitsAfter returns the commits of s after an index, or nil unless all of them are kept with their slots. A part of them would
// revive keys that a later one has ended.
func commitsAfter(kept []store.KeptCommit, index uint64, s *groups.State) (all []envelope.KeptCommit) {
	for _, k := range kept {
		if k.Index == index+1 && k.Complete {
			all = append(all, k.KeptCommit)
			index++
		}
	}
	if _, head := s.Head(); len(all) == 0 || envelope.CommitHash(all[len(all)-1].Commit) != head {
		return nil
	}
	return all
}

func headerOf(commit []byte) envelope.CommitHeader {
	c, err := envelope.DecodeCommit(commit)
	if err != nil {
		return envelope.CommitHeader{}
	}
	return c.CommitHeader
}

func withoutLastJoins(commits []envelope.KeptCommit) []envelope.KeptCommit {
	for len(commits) > 0 && headerOf(commits[len(commits)-1].Commit).Kind == groups.KindJoin {
		commits = commits[:len(commits)-1]
	}
	return commits
}

// replayKey returns the key with which the nodes may accept the lost commits, or false if there is none.
func (w *comparison) replayKey(f *fork, kept []store.KeptCommit, lost []envelope.KeptCommit) (key member.SeedKey, ok bool) {
	loss := w.c.statedLoss()
	byAdmin := func(e envelope.Envelope) bool { return headerOf(e.Body).Kind != groups.KindJoin }
	endsRight := func(k envelope.KeptCommit) bool {
		kind := headerOf(k.Commit).Kind
		return kind == groups.KindRemove || kind == groups.KindRole
	}
	switch {
	case !loss.served, f.diverges() && (!loss.recent || len(withoutLastJoins(lost)) == 0):
		return key, false
	case slices.ContainsFunc(f.log[f.common:], byAdmin):
		// Its author may be one whom the lost commits have deposed. Any other fork is rebased.
		key, ok = anchorIn(f.log, loss.restored, f.own, kept)
		return key, ok && slices.ContainsFunc(lost, endsRight)
	case f.common > 0:
		if key, ok := adminKey(headerOf(f.log[f.common-1].Body).Admin, f.own, kept); ok {
			return key, true
		}
	}
	return member.SeedKey{Seed: f.own.RepairKey()}, loss.recent || loss.damaged
}

// adminKey returns the present or former admin key with a public half, if this device has it.
func adminKey(public [32]byte, s *groups.State, kept []store.KeptCommit) (member.SeedKey, bool) {
	if seed, ok := s.AdminKey(); ok && seed.Signing().Public() == public {
		return member.SeedKey{Seed: seed}, true
	}
	for i, k := range kept {
		if len(k.Admin) != private.Size || i > 0 && slices.Equal(k.Admin, kept[i-1].Admin) {
			continue
		}
		if key := (member.SeedKey{Seed: private.KeyOf([private.Size]byte(k.Admin))}); key.Public() == public {
			return key, true
		}
	}
	return member.SeedKey{}, false
}

// anchorIn returns the admin key that a restore has left in force, if this device has it and log has continued since.
func anchorIn(log []envelope.Envelope, restored unixms.Time, s *groups.State, kept []store.KeptCommit) (member.SeedKey, bool) {
	first := slices.IndexFunc(log, func(e envelope.Envelope) bool { return e.StoredAt > restored })
	if first < 0 {
		return member.SeedKey{}, false
	}
	return adminKey(headerOf(log[max(first-1, 0)].Body).Admin, s, kept)
}

const (
	stagedTTL   = 3600 // seconds
	stageAtOnce = 4    // concurrent requests
)

// repair stages commits and has the nodes store those that their log lacks.
func (w *comparison) repair(ctx context.Context, key account.Signer, commits []envelope.KeptCommit) error {
	if err := w.c.CheckMayStore(ctx); err != nil {
		return err
	}
	var stream []byte
	for i := range commits {
		stream = commits[i].Append(stream)
	}
	source := sourceFor(w.ID)
	if err := source.Open(ctx, w.c.Core); err != nil {
		return err
	}
	staging, sctx := errgroup.WithContext(ctx)
	staging.SetLimit(stageAtOnce)
	for n, part := range slices.Collect(slices.Chunk(stream, envelope.MaxBody)) {
		staging.Go(func() error { return source.Stage(sctx, w.c.Core, uint8(n), part) })
	}
	if err := staging.Wait(); err != nil {
		return err
	}
	_, _, err := w.c.Request(ctx, w.Group, key, envelope.Repair{Source: source.Mailbox})
	return err
}

// sourceFor returns a new mailbox in the hash slot of another, which takes 4,096 tries on average.
func sourceFor(other ident.MailboxID) onetime.Box {
	newKey := func() private.SigningKey {
		var seed [private.Size]byte
		rand.Read(seed[:])
		return private.KeyOf(seed).Signing()
	}
	for try := 1; ; try++ {
		key := newKey()
		if id := ident.MailboxID(key.Public()); id.Slot() == other.Slot() {
			return onetime.Box{Mailbox: id, Key: key, Authority: newKey(), Purpose: core.PurposeSend, TTL: stagedTTL}
		}
		if try%grind.Batch == 0 {
			grind.Yield()
		}
	}
}

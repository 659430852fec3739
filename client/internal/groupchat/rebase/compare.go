package rebase

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/membership"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	// replayPatience bounds the wait of an admin's device for lost commits that it does not have.
	replayPatience = 5 * time.Minute
	// rarestCompare bounds the interval of comparisons, which grows with the wait.
	rarestCompare = 2 * time.Minute
)

// CompareLogs schedules the comparison of all logs, and repeats the requests to join and for keys.
func (c *Rebaser) CompareLogs(tx *store.Tx, fx *core.Effects) error {
	for _, id := range tx.GroupIDs() {
		g, err := c.Get(tx, id)
		if err != nil {
			return err
		}
		switch {
		case g.State != nil:
			member.TaskCompare.Set(tx, id, c.After(member.CompareAfter))
			if g.Admin() { // lists of names may be lost
				member.MarkerListed.Drop(tx, id)
				c.NamesIn(tx, id, replayPatience)
			}
		case g.Asked():
			g.AskedAt = time.Time{}
			c.Changed(tx, fx, id)
		case g.View.Status == membership.Returning: // the request for the keys, or its answer, may be lost
			c.AskAgain(tx, id)
		}
	}
	if c.Core.Keys.ManyDevices() {
		return c.ShareRecords(tx)
	}
	return tx.Err()
}

// compareLogs runs member.TaskCompare. A failure only postpones it, so that it delays no other task.
func (c *Rebaser) compareLogs(ctx context.Context, e store.GroupTask) error {
	l, _ := member.TaskCompare.Codec.Decode(e.Note) // the first comparison has no note
	if l.Since == 0 {
		l.Since = c.Core.NowMS()
	}
	settled := true
	if box := c.Running(e.Group); box != nil {
		w := &comparison{Mailbox: box, c: c}
		var err error
		settled, err = w.settleLog(ctx, &l)
		if core.StoreFailure(err) != nil || ctx.Err() != nil {
			return err
		}
		if err != nil {
			c.Core.Log.Debug("group log not compared", "error", err)
			settled = false // the notes to the admins may remain to be repeated
		}
	} else {
		c.Kick(e.Group)
		settled = false
	}
	return c.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		if settled || g.State == nil {
			member.TaskCompare.Drop(tx, g.ID)
			return c.Settle(tx, fx, g)
		}
		wait := min(max(c.Core.NowMS().Sub(l.Since)/8, 2*member.CompareAfter), rarestCompare)
		if c.Core.NowMS().Sub(l.Since) >= core.RestoreWindow { // those who could repair it have had their time
			wait = time.Hour
		}
		member.TaskCompare.SetNote(tx, g.ID, c.After(retry.Jitter(wait/2, wait)), l)
		return tx.Err()
	})
}

// settleLog compares the nodes' log with this device's once, and reports whether they have it now.
func (w *comparison) settleLog(ctx context.Context, l *member.Lag) (settled bool, err error) {
	own, head, err := w.ownState()
	if err != nil || own == nil {
		return err == nil, err
	}
	if err := w.c.Core.WaitOnline(ctx); err != nil {
		return false, err
	}
	patient := w.c.Core.NowMS().Sub(l.Since) < replayPatience // several replicas have yet to have their turn
	if err := w.refill(ctx, own); err != nil && !isRefusal(err) || errors.Is(err, fault.Stale) && patient {
		return false, err
	}
	if w.hasHead(ctx, own, head) {
		return true, w.finish(ctx, own)
	}
	f, err := w.findFork(ctx, own)
	if errors.Is(err, member.ErrLostCommits) && !patient {
		if err := w.repeatNotes(ctx); err != nil {
			return false, err
		}
		return true, w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
			w.c.EmitNotice(tx, fx, g, member.ErrLostCommits.Detail, reason.Of(reason.GroupLogLost))
		})
	}
	if err == nil && f != nil {
		w.replayed, err = w.replay(ctx, f)
	}
	switch {
	case err != nil:
		return false, err
	case f == nil || w.replayed:
		return true, w.finish(ctx, own)
	case !core.Load(w.c.Core, w.c.Core.SuspectsRestore) && l.Head == 0: // nodes must not take a device back by their word alone
		return true, nil
	case len(f.log) == 0: // its creator's journal has the group
		return false, nil
	}
	return false, w.awaitOrRebase(ctx, f, l)
}

// awaitOrRebase handles a log that this device cannot repair. Another device may have the commits, so it takes its time unless
// the log has continued without them.
func (w *comparison) awaitOrRebase(ctx context.Context, f *fork, l *member.Lag) error {
	if last := f.log[len(f.log)-1].Seq; last != l.Head {
		*l = member.Lag{Since: w.c.Core.NowMS(), Head: last}
	}
	waited := w.c.Core.NowMS().Sub(l.Since)
	forced := f.diverges() || waited >= core.RestoreWindow
	if !forced && (!f.own.Admin() || waited < replayPatience) {
		return nil
	}
	return w.rebase(ctx, f, forced)
}

// finish does what is left once the nodes have the head of own.
func (w *comparison) finish(ctx context.Context, own *groups.State) error {
	if err := w.repeatNotes(ctx); err != nil {
		return err
	}
	if err := w.confirm(ctx, own); err != nil {
		return err
	}
	return w.restoreOwnKey(ctx, own)
}

// ownState returns a copy of the group's state, or nil, and the number of its head.
func (w *comparison) ownState() (own *groups.State, head envelope.Seq, err error) {
	err = w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err == nil && g.State != nil {
			own, head = g.State.Clone(), g.HeadSeq
		}
		return member.OrNoGroup(err)
	})
	return own, head, err
}

// hasHead reports whether the nodes have the head of own, at or after a number.
func (w *comparison) hasHead(ctx context.Context, own *groups.State, head envelope.Seq) bool {
	_, sum := own.Head()
	tail, err := w.FetchLog(ctx, member.SeedKey{Seed: own.ReadKey()}, max(head, 1)-1, 0)
	return err == nil && slices.ContainsFunc(tail, func(e envelope.Envelope) bool { return envelope.CommitHash(e.Body) == sum })
}

// findFork returns how the nodes' log differs from that of own, or nil if it includes it.
func (w *comparison) findFork(ctx context.Context, own *groups.State) (*fork, error) {
	key, log, err := w.fetchWithAnyKey(ctx, own)
	if errors.Is(err, fault.NotFound) { // the group is newer than the backup
		return &fork{own: own}, nil
	}
	if err != nil {
		return nil, err
	}
	common, err := own.Common(member.Bodies(log))
	if err != nil {
		w.c.Core.Net.Elsewhere(w.ID)
		return nil, err
	}
	if index, _ := own.Head(); common == index {
		return nil, nil
	}
	return &fork{own: own, key: key, log: log, common: common}, nil
}

// fetchWithAnyKey returns the nodes' whole log, and the newest key of s that they know.
func (w *comparison) fetchWithAnyKey(ctx context.Context, s *groups.State) (key member.SeedKey, log []envelope.Envelope,
	err error) {
	for _, seed := range s.ReadKeys() {
		key = member.SeedKey{Seed: seed}
		log, err = w.FetchLog(ctx, key, 0, 0)
		if !errors.Is(err, fault.Denied) {
			break
		}
	}
	return key, log, err
}

// repeatNotes sends again those notes to the admins that must not get lost: that the account leaves, and a leaf
// key that excludes a removed device.
func (w *comparison) repeatNotes(ctx context.Context) error {
	leaving := false
	err := w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
		if g.State == nil {
			return
		}
		leaving = g.Leaving
		w.c.RepeatUrgentLeaf(tx, g)
	})
	if err != nil || !leaving {
		return err
	}
	return w.Leave(ctx, store.GroupChange{})
}

// ResendAfterReplay sends again this device's messages that the nodes accepted while they lacked the generation
// that commit e has just begun. Members who had applied e before the restore cannot read them.
func (c *Rebaser) ResendAfterReplay(tx *store.Tx, fx *core.Effects, g *member.Group, e envelope.Envelope) {
	if d, err := g.State.Describe(e.Body); err == nil && !d.Void && c.Core.Undone(tx, d.At, e.StoredAt) {
		c.Outbox.ResendSince(tx, fx, g.ID.Key(), d.At)
	}
}

// ResendAfterUnreadable is ResendAfterReplay for a commit that this device cannot decrypt. It cannot tell whether e is
// a lost commit, so it sends again all that it has stored since a recent restore.
func (c *Rebaser) ResendAfterUnreadable(tx *store.Tx, fx *core.Effects, g *member.Group, e envelope.Envelope) {
	if restored := c.Core.RestoreTime(tx); restored != 0 && e.StoredAt.Sub(restored) < core.RestoreWindow {
		c.Outbox.ResendSince(tx, fx, g.ID.Key(), restored)
	}
}

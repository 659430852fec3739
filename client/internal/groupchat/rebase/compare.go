package rebase

import (
	"context"
	"errors"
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
	// replayPatience bounds the wait of an admin's device for the next lost commit.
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
		w := &comparison{box, c}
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
		member.TaskCompare.SetNote(tx, g.ID, c.After(retry.Jitter(wait/2, wait)), l)
		return tx.Err()
	})
}

// settleLog compares the nodes' log with this device's once, and reports whether they have it now.
func (w *comparison) settleLog(ctx context.Context, l *member.Lag) (settled bool, err error) {
	var own *groups.State
	var head envelope.Seq
	if err := w.c.Core.View(func(tx *store.Tx) error {
		g, err := w.c.Get(tx, w.Group)
		if err == nil && g.State != nil {
			own, head = g.State.Clone(), g.HeadSeq
		}
		return member.OrNoGroup(err)
	}); err != nil || own == nil {
		return err == nil, err
	}
	if err := w.c.Core.WaitOnline(ctx); err != nil {
		return false, err
	}
	index, sum := own.Head()
	tail, err := w.FetchLog(ctx, member.SeedKey{Seed: own.ReadKey()}, max(head, 1)-1, 0)
	if err == nil && len(tail) > 0 && envelope.CommitHash(tail[0].Body) == sum {
		return true, w.repeatNotes(ctx)
	}
	key, log, err := w.fetchWithAnyKey(ctx, own)
	if errors.Is(err, member.ErrLostCommits) && w.c.Core.NowMS().Sub(l.Since) >= replayPatience {
		// Several replicas have had their turn.
		if err := w.repeatNotes(ctx); err != nil {
			return false, err
		}
		return true, w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
			w.c.EmitNotice(tx, fx, g, member.ErrLostCommits.Detail, reason.Of(reason.GroupLogLost))
		})
	}
	if err != nil {
		return false, err
	}
	common, err := own.Common(member.Bodies(log))
	if err != nil {
		w.c.Core.Net.Elsewhere(w.ID)
		return false, err
	}
	if common == index {
		return true, w.repeatNotes(ctx)
	}
	if last := log[len(log)-1].Seq; last != l.Head {
		*l = member.Lag{Since: w.c.Core.NowMS(), Head: last}
	}
	f := &fork{own: own, key: key, log: log, common: common}
	waited := w.c.Core.NowMS().Sub(l.Since)
	forced := f.diverges() || waited >= core.RestoreWindow
	if !forced && (!own.Admin() || waited < replayPatience) {
		return false, nil
	}
	return false, w.rebase(ctx, f, forced)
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

package groupchat

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A restore of the cluster shortens a group's log. Normally the authors of the lost commits store them again
// (core.Core.Replay), and automatic changes wait for that. Each device compares its log with the nodes' until
// they have it. If the nodes' log continues differently, or the authors do not come, the device moves to the
// nodes' log (rebase.go), and admins repeat the lost changes (lost.go).

// compareAfter lets this device replay its own commits first.
const compareAfter = 5 * time.Second

const (
	// replayPatience bounds the wait of an admin's device for the next lost commit.
	replayPatience = 5 * time.Minute
	// rarestCompare bounds the interval of comparisons, which grows with the wait.
	rarestCompare = 2 * time.Minute
)

// onRestored schedules the comparison of all logs, and repeats the requests to join and for keys.
func (c *Groups) onRestored(tx *store.Tx, fx *core.Effects) error {
	for _, id := range tx.GroupIDs() {
		g, err := c.get(tx, id)
		if err != nil {
			return err
		}
		switch {
		case g.state != nil:
			taskCompare.Set(tx, id, c.after(compareAfter))
		case g.asked():
			g.askedAt = time.Time{}
			c.changed(fx, id)
		case g.view.Status == Returning: // the request for the keys, or its answer, may be lost
			c.askAgain(tx, id)
		}
	}
	fx.Then(c.WakeScheduler)
	if c.core.Keys.ManyDevices() {
		return c.ShareRecords(tx)
	}
	return tx.Err()
}

// compareSoon schedules a comparison if a restore can explain why the nodes' log differs.
func (c *Groups) compareSoon(tx *store.Tx, g *group) {
	if g.state == nil || !c.core.SuspectsRestore(tx) {
		return
	}
	due, ok := taskCompare.Due(tx, g.ID)
	if !ok || due.Sub(c.core.NowMS()) > compareAfter {
		taskCompare.reschedule(tx, g.ID, c.after(compareAfter))
		c.WakeScheduler()
	}
}

// awaitsReplay reports whether the cluster was restored so recently that lost commits may still come. last is
// when the log's newest commit was stored, or 0 if that is unknown; a commit after the restore ends the wait.
func (c *Groups) awaitsReplay(tx *store.Tx, last unixms.Time) bool {
	restored := c.core.RestoreTime(tx)
	return last < restored && c.core.NowMS().Sub(restored) < core.RestoreWindow
}

// mayBeLost reports whether a restore explains why the nodes know neither a group nor one of its keys.
func (c *Groups) mayBeLost(ctx context.Context) (lost bool) {
	if c.core.CheckRestore(ctx) != nil {
		return true
	}
	c.core.View(func(tx *store.Tx) error {
		lost = c.core.NowMS().Sub(c.core.SuspectedAt(tx)) < core.RestoreWindow
		return nil
	})
	return lost
}

// A lag is the note of taskCompare: since when the nodes' log has ended at Head.
type lag struct {
	Since unixms.Time
	Head  envelope.Seq
}

var errLagging = fault.New(fault.Unavailable, "change group", "a restore of the cluster has undone recent changes "+
	"of the group: this one stays queued until they are back, which takes a few minutes")

// lagging reports whether the nodes' log is known to lack this device's newest commit.
func lagging(tx *store.Tx, id ident.GroupID) bool {
	l, _ := taskCompare.Note(tx, id)
	return l.Head != 0
}

// compareLogs runs taskCompare. A failure only postpones it, so that it delays no other task.
func (c *Groups) compareLogs(ctx context.Context, e store.GroupTask) error {
	l, _ := taskCompare.Codec.Decode(e.Note) // the first comparison has no note
	if l.Since == 0 {
		l.Since = c.core.NowMS()
	}
	settled := true
	if w := c.worker(e.Group); w != nil {
		var err error
		settled, err = w.settleLog(ctx, &l)
		if storeFailure(err) != nil || ctx.Err() != nil {
			return err
		}
		if err != nil {
			c.core.Log.Debug("group log not compared", "error", err)
			settled = false // the notes to the admins may remain to be repeated
		}
	} else {
		c.kick(e.Group)
		settled = false
	}
	return c.runIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *group) error {
		if settled || g.state == nil {
			taskCompare.Drop(tx, g.ID)
			return c.settle(tx, fx, g)
		}
		wait := min(max(c.core.NowMS().Sub(l.Since)/8, 2*compareAfter), rarestCompare)
		taskCompare.SetNote(tx, g.ID, c.after(retry.Jitter(wait/2, wait)), l)
		return tx.Err()
	})
}

// settleLog compares the nodes' log with this device's once, and reports whether they have it now.
func (w *worker) settleLog(ctx context.Context, l *lag) (settled bool, err error) {
	var own *groups.State
	var head envelope.Seq
	if err := w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.get(tx, w.id)
		if err == nil && g.state != nil {
			own, head = g.state.Clone(), g.HeadSeq
		}
		return orNoGroup(err)
	}); err != nil || own == nil {
		return err == nil, err
	}
	if err := w.c.core.WaitOnline(ctx); err != nil {
		return false, err
	}
	index, sum := own.Head()
	tail, err := w.fetchLog(ctx, seedKey{own.ReadKey()}, max(head, 1)-1, 0)
	if err == nil && len(tail) > 0 && envelope.CommitHash(tail[0].Body) == sum {
		return true, w.repeatNotes(ctx)
	}
	key, log, err := w.fetchWithAnyKey(ctx, own)
	if errors.Is(err, errLostCommits) && w.c.core.NowMS().Sub(l.Since) >= replayPatience { // several replicas had their turn
		if err := w.repeatNotes(ctx); err != nil {
			return false, err
		}
		return true, w.note(func(_ *store.Tx, fx *core.Effects, g *group) {
			w.c.emitNotice(fx, g, errLostCommits.Detail, reason.Of(reason.GroupLogLost))
		})
	}
	if err != nil {
		return false, err
	}
	common, err := own.Common(bodies(log))
	if err != nil {
		w.c.core.Net.Elsewhere(w.mailbox)
		return false, err
	}
	if common == index {
		return true, w.repeatNotes(ctx)
	}
	if last := log[len(log)-1].Seq; last != l.Head {
		*l = lag{Since: w.c.core.NowMS(), Head: last}
	}
	f := &fork{own: own, key: key, log: log, common: common}
	waited := w.c.core.NowMS().Sub(l.Since)
	forced := f.diverges() || waited >= core.RestoreWindow
	if !forced && (!own.Admin() || waited < replayPatience) {
		return false, nil
	}
	return false, w.rebase(ctx, f, forced)
}

// fetchWithAnyKey returns the nodes' whole log, and the newest key of s that they know.
func (w *worker) fetchWithAnyKey(ctx context.Context, s *groups.State) (key seedKey, log []envelope.Envelope,
	err error) {
	for _, seed := range s.ReadKeys() {
		key = seedKey{seed}
		log, err = w.fetchLog(ctx, key, 0, 0)
		if !errors.Is(err, fault.Denied) {
			break
		}
	}
	return key, log, err
}

// repeatNotes sends again those notes to the admins that must not get lost: that the account leaves, and a leaf
// key that excludes a removed device.
func (w *worker) repeatNotes(ctx context.Context) error {
	leaving := false
	err := w.note(func(tx *store.Tx, fx *core.Effects, g *group) {
		if g.state == nil {
			return
		}
		leaving = g.Leaving
		w.c.repeatUrgentLeaf(tx, g)
	})
	if err != nil || !leaving {
		return err
	}
	return w.sendLeave(ctx, store.GroupChange{})
}

// resendAfterReplay sends again this device's messages that the nodes accepted while they lacked the generation
// that commit e has just begun. Members who had applied e before the restore cannot read them.
func (c *Groups) resendAfterReplay(tx *store.Tx, fx *core.Effects, g *group, e envelope.Envelope) {
	if d, err := g.state.Describe(e.Body); err == nil && !d.Void && c.core.Undone(tx, d.At, e.StoredAt) {
		c.out.ResendSince(tx, fx, g.ID.Key(), d.At)
	}
}

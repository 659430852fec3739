package groupchat

import (
	"context"
	"math"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/stall"
)

// Each message names the head of its sender's group log. If that differs from this device's log, either the
// nodes have forked the log or withheld commits, or the sender is faulty. The log is then read again from
// several replicas. Withheld commits are applied, and a differing log raises a warning. If the replicas agree
// with this device, the user is notified once that the sender is faulty. A warning is rechecked until the
// replicas agree with this device.

// compareLog reads the log from several replicas, starting at the newest applied commit. Commits are hash
// chained, so if that one matches, so do all earlier ones. missing holds the later commits that precede
// sequence number before. odd is non-nil if most replicas have a different log.
func (w *worker) compareLog(ctx context.Context,
	before envelope.Seq) (missing []envelope.Envelope, odd, err error) {
	var p member.Subscription
	var head envelope.Seq
	var index uint64
	var sum [32]byte
	err = w.c.core.View(func(tx *store.Tx) error {
		g, err := w.c.member.Get(tx, w.Group)
		if err != nil || g.State == nil {
			return err
		}
		head = g.HeadSeq
		index, sum = g.State.Head()
		p, err = w.MemberSubscription(tx)
		return err
	})
	if err != nil {
		return nil, nil, core.WrapStoreError(err)
	}
	if len(p.Namespaces) == 0 || head == 0 {
		return nil, nil, nil
	}
	p.Cursor = head - 1
	differ := 0
	for asked := range member.LogWitnesses {
		if asked > 0 {
			w.c.core.Net.Elsewhere(w.ID)
		}
		res, err := w.ReadLinearizable(ctx, p, member.Namespaces[:1], 0)
		if err != nil {
			return nil, nil, err
		}
		log := res.Envelopes
		if len(log) == 0 || envelope.CommitHash(log[0].Body) != sum {
			differ++
			continue
		}
		for _, e := range log[1:] {
			if c, err := envelope.DecodeCommit(e.Body); e.Seq < before && (err != nil || c.Index > index) {
				// Commits that were already applied are not missing.
				missing = append(missing, e)
			}
		}
		if len(missing) > 0 {
			return missing, nil, nil
		}
	}
	if 2*differ > member.LogWitnesses {
		odd = member.ErrOtherLog
	}
	return nil, odd, nil
}

// noiseRest is the period in which undecryptable messages trigger no fork check after one that no missing commit
// explained. Members can store any number of them.
const noiseRest = time.Minute

// checkFork investigates a message whose sender has a different or longer log than this device. It reports
// whether missing commits explain the message; if not, the caller lets the message pass.
func (w *worker) checkFork(ctx context.Context, e envelope.Envelope,
	m *groups.Message) (explained bool, err error) {
	nobody := m.Sender == ident.AccountID{}
	if nobody && time.Since(w.noise) < noiseRest || w.doubted(m.Sender) {
		return false, nil
	}
	missing, odd, err := w.compareLog(ctx, e.Seq)
	if err != nil {
		return false, err
	}
	for _, c := range missing {
		w.c.core.Log.Debug("a node withheld a commit", "seq", c.Seq)
		if err := w.applyCommit(ctx, c); err != nil {
			return false, err
		}
	}
	switch {
	case len(missing) > 0:
		return true, nil
	case nobody:
		w.noise = time.Now()
		return false, nil
	case odd != nil:
		return false, w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
			w.c.member.Warn(tx, fx, g, reason.TextLogDiffersFromPeer+" to this device than "+w.c.member.NameOf(tx, g.ID,
				m.Sender)+" has: group changes may be hidden from one of you. "+
				"Ask other members what they see")
		})
	}
	return false, w.Update(func(tx *store.Tx, fx *core.Effects, g *member.Group) {
		if w.c.core.SuspectsRestore(tx) { // the sender has lost commits, and finds that out itself
			markerDoubted.For(m.Sender).Set(tx, g.ID, w.c.member.After(noiseRest))
			return
		}
		markerDoubted.For(m.Sender).Set(tx, g.ID, store.Held)
		w.c.member.EmitNotice(tx, fx, g, w.c.member.NameOf(tx, g.ID, m.Sender)+
			" writes with a different group log, but the nodes agree with this device: either the cluster was "+
			"restored from a copy, or one of that member's devices has a fault. Its further claims about the "+
			"log are ignored", reason.Of(reason.GroupMemberFaulty, "name", w.c.member.NameOf(tx, g.ID, m.Sender)))
	})
}

// doubted reports whether a member was found to be faulty.
func (w *worker) doubted(id ident.AccountID) (yes bool) {
	w.c.core.View(func(tx *store.Tx) error {
		yes = markerDoubted.For(id).Has(tx, w.Group)
		return nil
	})
	return yes
}

// recheckWarning runs member.TaskWarning. It clears the warning if the replicas have exactly this device's log. A failure only
// postpones the task, so that it delays no other.
func (c *Groups) recheckWarning(ctx context.Context, e store.GroupTask) error {
	agreed, err := c.replicasAgree(ctx, e.Group)
	if core.StoreFailure(err) != nil || ctx.Err() != nil {
		return err
	}
	if err != nil {
		c.core.Log.Debug("group's warning not checked", "error", err)
	}
	return c.member.RunIfUnchanged(e, func(tx *store.Tx, fx *core.Effects, g *member.Group) error {
		if warned(g) && !agreed {
			last, _ := member.TaskWarning.Codec.Decode(e.Note)
			c.member.RecheckWarning(tx, g, last)
			return tx.Err()
		}
		member.TaskWarning.Drop(tx, g.ID)
		if warned(g) {
			c.unwarn(tx, fx, g)
		}
		return tx.Err()
	})
}

// replicasAgree reports whether a group has a warning although the replicas have exactly this device's log.
func (c *Groups) replicasAgree(ctx context.Context, id ident.GroupID) (bool, error) {
	if !core.Load(c.core, func(tx *store.Tx) bool {
		g, err := c.member.Get(tx, id)
		return err == nil && warned(g)
	}) {
		return false, nil
	}
	if err := c.core.WaitOnline(ctx); err != nil {
		return false, err
	}
	ctx, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	box, err := c.member.AwaitWorker(ctx, id)
	if err != nil {
		return false, err
	}
	w := &worker{Mailbox: box, c: c}
	missing, odd, err := w.compareLog(ctx, math.MaxUint64)
	if err != nil || odd != nil || len(missing) > 0 {
		return false, err
	}
	box.Stuck.Store(false)
	return true, nil
}

// unwarn clears the group's warning.
func (c *Groups) unwarn(tx *store.Tx, fx *core.Effects, g *member.Group) {
	g.Warning = ""
	c.member.Save(tx, g)
	c.member.Changed(tx, fx, g.ID)
}

// warned reports whether a group has a warning that may resolve itself.
func warned(g *member.Group) bool {
	return g.Warning != "" && g.Opens()
}

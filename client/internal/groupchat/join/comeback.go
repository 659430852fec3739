package join

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
)

// comeBack rejoins a group by starting a generation with spare keys, or falls back to asking the admins.
func (c *Joiner) comeBack(ctx context.Context, e store.GroupTask) error {
	if err := c.successors.Check(ctx, e.Group); err != nil {
		return err
	}
	var all []*groups.Spare
	err := c.Core.View(func(tx *store.Tx) error {
		if !c.Replaced(tx, e.Group) {
			all = c.Spares(tx, e.Group)
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	box, err := c.Mailbox(e.Group)
	if len(all) == 0 || err != nil {
		return c.askInstead(e)
	}
	w := c.NewWorker(box)
	inFlight, _ := member.TaskSpare.Codec.Decode(e.Note)
	entered, log, err := w.enterComeback(ctx, all, inFlight)
	if entered || err != nil {
		return c.unlessHopeless(e, err)
	}
	var back *groups.Comeback
	for _, p := range all {
		if back, err = p.Comeback(rand.Reader, c.Core.Net.Now(), c.Core.Cluster.ID, member.Bodies(log)); err == nil {
			break
		}
	}
	if err != nil {
		return c.unlessHopeless(e, err)
	}
	kept, err := c.saveComeback(e, back.Handover)
	if !kept || err != nil {
		return err
	}
	t := &member.Commit{Proposal: back.Proposal, Admin: back.Admin, Head: log[len(log)-1].Seq, Index: back.Index}
	if err := w.Submit(ctx, t); err != nil {
		return err // it may have been committed anyway: the next attempt checks first
	}
	for range comebackLooks {
		if entered, _, err = w.enterComeback(ctx, all, [][]byte{back.Handover}); entered || err != nil {
			return err
		}
		retry.Sleep(ctx, comebackPauses)
	}
	return fault.New(fault.Unavailable, "rejoin group", "the log does not show the commit yet")
}

// enterComeback enters the group with one of the handovers whose commit the log has. If there is none it
// returns the log.
func (w *Worker) enterComeback(ctx context.Context, all []*groups.Spare,
	handovers [][]byte) (entered bool, log []envelope.Envelope, err error) {
	key := all[0].ReadKey() // the nodes may not know the next generation's key
	if log, err = w.FetchLog(ctx, member.SeedKey{Seed: key}, 0, 0); err != nil {
		return false, nil, err
	}
	for _, h := range handovers {
		t, err := groups.DecodeHandover(h)
		if err != nil || !t.InLog(member.Bodies(log)) {
			continue
		}
		s, place, err := w.EnterWith(ctx, member.Handed{Key: key, Ticket: t})
		if err != nil {
			// The commit is this device's own, so a retry can succeed.
			return false, log, fault.Wrap(fault.Unavailable, "rejoin group", err)
		}
		// As the only admin, the account readmitted itself.
		err = w.c.EnterHandedOver(store.GroupHandover{Group: w.Group, Welcome: true}, s, place)
		if err != nil {
			return false, log, err
		}
		return true, log, w.Update(func(tx *store.Tx, _ *core.Effects, _ *member.Group) {
			member.TaskReinvite.Set(tx, w.Group, w.c.After(member.ReinviteAfter))
		})
	}
	return false, log, nil
}

// unlessHopeless returns transient errors, and falls back to the admins if the spare keys are unusable.
func (c *Joiner) unlessHopeless(e store.GroupTask, err error) error {
	switch fault.KindOf(err) {
	case fault.Denied, fault.NotFound, fault.Corrupt, fault.Unauthenticated:
		c.Core.Log.Debug("spare keys are unusable", "error", err)
		return c.askInstead(e)
	}
	return err
}

func (c *Joiner) askInstead(e store.GroupTask) error {
	return c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		member.TaskSpare.Drop(tx, e.Group)
		c.scheduleReturn(tx, g, 0)
		return tx.Err()
	})
}

// saveComeback stores the handover for a commit that is about to be sent. It returns false if the rejoin is
// no longer needed.
func (c *Joiner) saveComeback(e store.GroupTask, handover []byte) (kept bool, err error) {
	err = c.UpdateForTask(e, func(tx *store.Tx, g *member.Group) error {
		kept = g.State == nil
		if !kept {
			return tx.Err()
		}
		earlier, _ := member.TaskSpare.Codec.Decode(e.Note)
		member.TaskSpare.SetNote(tx, g.ID, e.Due, append([][]byte{handover}, earlier...))
		return tx.Err()
	})
	return kept, err
}

const (
	comebackLooks  = 20                     // polls of the log for a stored commit
	comebackPauses = 250 * time.Millisecond // between polls
)

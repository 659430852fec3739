package member

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
)

const (
	Day = 24 * time.Hour
	// leafLife is the maximum age of a leaf key. Each device picks a random time on the last day, and the
	// first one rotates the key for all of them.
	leafLife = 7 * Day
	// GenerationLife is the age at which a generation is replaced. The admins try in turn, rekeyTurn apart.
	GenerationLife = 7 * Day
	rekeyTurn      = 6 * time.Hour
	// rekeyOverdue is the delay of a generation that shows that this device was not running when it became due.
	rekeyOverdue = time.Minute
	// leavesPatience limits the wait for the members' new keys before such a generation.
	leavesPatience = 10 * time.Second
)

// scheduleGroup ensures that the group's periodic tasks exist.
func (c *Engine) scheduleGroup(tx *store.Tx, g *Group) {
	taskLeaf.add(tx, g.ID, c.After(nextLeaf()))
	TaskErase.add(tx, g.ID, c.After(Day))
	if !markerCurrent.Has(tx, g.ID) {
		markerCurrent.SetNote(tx, g.ID, store.Held, c.Core.NowMS())
	}
	if _, ok := MarkerRead.Note(tx, g.ID); !ok {
		MarkerRead.SetNote(tx, g.ID, store.Held, ReadMark{g.Cursor, LastCurrent(tx, g.ID)})
	}
	if !taskRekey.Has(tx, g.ID) {
		c.ScheduleRekey(tx, g)
	}
	if g.Warning != "" && !TaskWarning.Has(tx, g.ID) {
		c.RecheckWarning(tx, g, 0)
	}
	c.plan(tx, g)
	c.scheduleNames(tx, g)
}

// ScheduleRekey schedules the next generation after one has started.
func (c *Engine) ScheduleRekey(tx *store.Tx, g *Group) {
	if g.Admin() {
		markerRest.Set(tx, g.ID, c.After(c.Core.Tunables.MinGeneration))
	}
	c.postponeRekey(tx, g)
	c.hurryRekey(tx, g) // for an urgent leaf key that missed this generation
}

func (c *Engine) postponeRekey(tx *store.Tx, g *Group) {
	after := GenerationLife + time.Duration(Rank(g.State))*rekeyTurn + retry.Jitter(0, rekeyTurn/2)
	taskRekey.Set(tx, g.ID, c.After(after))
}

// rekeyGroup starts a new generation when taskRekey is due.
func (c *Engine) rekeyGroup(ctx context.Context, e store.GroupTask) error {
	// A device that has just started does not know yet whether the cluster was restored.
	if err := c.Core.WaitOnline(ctx); err != nil {
		return err
	}
	if err := c.Core.CheckRestore(ctx); err != nil {
		return err
	}
	if c.Core.NowMS().Sub(e.Due) > rekeyOverdue {
		c.fetchLeaves(ctx, e.Group)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return c.UpdateForTask(e, func(tx *store.Tx, g *Group) error {
		if g.State == nil {
			taskRekey.Drop(tx, e.Group)
			return tx.Err()
		}
		c.postponeRekey(tx, g)
		if !g.Admin() || c.Replaced(tx, g.ID) {
			return tx.Err()
		}
		if len(urgentAsks(tx, g)) == 0 && c.AwaitsReplay(tx, 0) {
			taskRekey.Set(tx, g.ID, c.After(retry.Jitter(Day/2, Day)))
			return tx.Err()
		}
		w := WantChange(groups.Change{Kind: groups.KindRekey})
		w.Generation = g.State.Generation()
		_, err := c.QueuePending(tx, e.Group, w)
		return err
	})
}

// fetchLeaves reads the leaf keys that members have stored for an admin. A generation that misses one keeps the member's old key
// for another week. A failure must not delay the generation.
func (c *Engine) fetchLeaves(ctx context.Context, id ident.GroupID) {
	isAdmin := core.Load(c.Core, func(tx *store.Tx) bool {
		g, err := c.Get(tx, id)
		return err == nil && g.Admin()
	})
	if !isAdmin {
		return
	}
	ctx, stop := context.WithTimeout(ctx, leavesPatience)
	defer stop()
	var both errgroup.Group
	both.Go(func() error { return c.CatchUp(ctx, id) })
	both.Go(func() error { return c.CatchUpAsks(ctx, id) })
	if err := both.Wait(); err != nil {
		c.Core.Log.Debug("leaf keys not fetched before a generation", "error", err)
	}
}

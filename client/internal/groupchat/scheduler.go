package groupchat

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// scheduler runs the groups' background tasks, which are persisted in the store. It enters groups with
// handovers and welcomes (handover.go, rejoin.go) or spare keys (spare.go), rotates and erases keys on
// schedule (schedule.go), and verifies members' credentials (credential.go).
type scheduler struct {
	vouches
	woken chan struct{}
}

func (k *scheduler) init() {
	k.vouches.init()
	k.woken = make(chan struct{}, 1)
}

// wake makes the scheduler check for due tasks.
func (k *scheduler) wake() { notify.Wake(k.woken) }

// WakeScheduler makes the scheduler check for due tasks.
func (c *Groups) WakeScheduler() { c.scheduler.wake() }

// runScheduler runs until ctx ends or the local store fails.
func (c *Groups) runScheduler(ctx context.Context) error {
	if err := c.core.RetryWhileDiskFull(ctx, c.resumeGroups); err != nil {
		return err
	}
	delay := time.Duration(0)
	for ctx.Err() == nil {
		began := c.core.NowMS()
		err := c.runDueTasks(ctx)
		if cause := storeFailure(err); cause != nil {
			return cause
		}
		if err == nil || ctx.Err() != nil {
			delay = 0
			next, ok := c.nextTask(0)
			c.scheduler.sleep(ctx, next, ok)
			continue
		}
		c.core.Log.Debug("group task failed", "error", err)
		delay = retry.NextDelay(delay, err)
		wait := delay
		if next, ok := c.nextTask(began + 1); ok { // the backoff of the tasks that failed delays no others
			wait = min(wait, next)
		}
		c.scheduler.sleep(ctx, wait, true)
	}
	return ctx.Err()
}

// sleep waits until the scheduler is woken or, if timed is set, d has passed.
func (k *scheduler) sleep(ctx context.Context, d time.Duration, timed bool) {
	var after <-chan time.Time
	if timed {
		t := time.NewTimer(max(d, 10*time.Millisecond))
		defer t.Stop()
		after = t.C
	}
	select {
	case <-after:
	case <-k.woken:
	case <-ctx.Done():
	}
}

// resumeGroups schedules, at startup, the tasks for groups without keys and for work that was interrupted.
func (c *Groups) resumeGroups() error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		ids := tx.GroupIDs()
		for _, subject := range c.core.Docs.Subjects(devicesync.Groups) {
			if len(subject) == len(ident.GroupID{}) && !slices.Contains(ids, ident.GroupID([]byte(subject))) {
				ids = append(ids, ident.GroupID([]byte(subject)))
			}
		}
		for _, id := range ids {
			if err := c.resumeGroup(tx, fx, id); err != nil {
				c.core.Log.Error("group not resumed", "error", err)
			}
		}
		return c.core.SaveDocuments(tx)
	})
}

func (c *Groups) resumeGroup(tx *store.Tx, fx *core.Effects, id ident.GroupID) error {
	me := c.core.Keys.Device() // its marks are from before the upgrade
	if err := errors.Join(c.dropJoinMarks(id, me[:]), c.mergeDocument(tx, fx, id)); err != nil {
		return err
	}
	g, err := c.get(tx, id)
	if err != nil {
		return orNoGroup(err)
	}
	if g.opens() {
		c.scheduleGroup(tx, g)
		c.refetchUnverified(tx, g)
		if err := c.auditSelfJoins(tx, g); err != nil {
			return err
		}
	}
	return c.tidyGroup(tx, g)
}

// runDueTasks runs all due tasks. A failing task does not stop the others.
func (c *Groups) runDueTasks(ctx context.Context) (failed error) {
	var handovers []store.GroupHandover
	var due []store.GroupTask
	now := c.core.NowMS()
	err := c.core.View(func(tx *store.Tx) error {
		handovers = tx.GroupHandovers()
		for _, e := range tx.GroupTasks() {
			if e.Due <= now {
				due = append(due, e)
			}
		}
		return tx.Err()
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	tasks := []func(context.Context) error{c.checkVouches}
	for _, h := range handovers {
		tasks = append(tasks, func(ctx context.Context) error { return c.applyHandover(ctx, h) })
	}
	for _, e := range due {
		tasks = append(tasks, func(ctx context.Context) error { return c.runTask(ctx, e) })
	}
	for _, task := range tasks {
		err := task(ctx)
		if storeFailure(err) != nil || ctx.Err() != nil {
			return err
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// nextTask returns the time until the next task that is due from an instant on, or false if there is none.
func (c *Groups) nextTask(from unixms.Time) (d time.Duration, ok bool) {
	now := c.core.NowMS()
	c.core.View(func(tx *store.Tx) error {
		for _, e := range tx.GroupTasks() {
			if e.Due != store.Held && e.Due >= from {
				d, ok = time.Duration(max(e.Due-now, 0))*time.Millisecond, true
				return nil
			}
		}
		return nil
	})
	return d, ok
}

// runTask runs one task, which is then dropped or rescheduled.
func (c *Groups) runTask(ctx context.Context, e store.GroupTask) error {
	if run := c.ruleOf(e).run; run != nil {
		return run(ctx, e)
	}
	return c.task(e, func(tx *store.Tx, _ *group) error {
		tx.DropGroupTasks(e.Group, e.Kind) // a marker, or a kind from another release
		return nil
	})
}

// task is runIfUnchanged for functions without effects.
func (c *Groups) task(e store.GroupTask, f func(*store.Tx, *group) error) error {
	return c.runIfUnchanged(e, func(tx *store.Tx, _ *core.Effects, g *group) error { return f(tx, g) })
}

// runIfUnchanged runs f in a transaction if task e is unchanged. It drops the tasks of a deleted group.
func (c *Groups) runIfUnchanged(e store.GroupTask, f func(*store.Tx, *core.Effects, *group) error) error {
	err := c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		if now, ok := tx.GroupTask(e.Group, e.Kind); !ok || now.Due != e.Due ||
			string(now.Note) != string(e.Note) {
			return tx.Err()
		}
		g, err := c.get(tx, e.Group)
		if errors.Is(err, fault.NotFound) {
			tx.DropGroupTasks(e.Group)
			return tx.Err()
		}
		if err != nil {
			return err
		}
		c.changed(fx, e.Group)
		if err := f(tx, fx, g); err != nil {
			return err
		}
		return c.core.SaveDocuments(tx)
	})
	if err != nil {
		return core.WrapStoreError(err)
	}
	c.core.Kick(c.core.Me)
	return nil
}

// after returns the due time of a task that runs after a delay.
func (c *Groups) after(delay time.Duration) unixms.Time {
	return unixms.Of(c.core.Net.Now().Add(delay))
}

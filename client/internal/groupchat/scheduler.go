package groupchat

import (
	"context"
	"errors"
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

// scheduler does for groups what the account's devices owe each other and what time brings: it enters groups
// with what other devices or admins handed over (devices.go, return.go) or with spare keys (spare.go),
// changes and erases keys by the clock (schedule.go), and checks for whose keys their accounts answer
// (credential.go). What it has to do lies in the store as tasks.
type scheduler struct {
	vouches
	woken chan struct{}
}

func (k *scheduler) init() {
	k.vouches.init()
	k.woken = make(chan struct{}, 1)
}

// wake makes the scheduler look now.
func (k *scheduler) wake() { notify.Wake(k.woken) }

// WakeScheduler makes the scheduler look at its tasks now.
func (c *Groups) WakeScheduler() { c.scheduler.wake() }

// The kinds of tasks.
const (
	taskAsk    = "ask"    // ask own devices for the keys
	taskAnswer = "answer" // give them to a device that asked
	// come back with the spare keys; Note is the handovers of commits on their way (spare.go)
	taskSpare  = "spare"
	taskReturn = "return" // ask the admins to be let in again
	taskJudge  = "judge"  // decide whether members who want to return may without an admin's word
	taskLeaf   = "leaf"   // change the leaf key; Note is the update on its way
	taskUrgent = "urgent" // change the leaf key for a generation at once: a device was shut out (urgent.go)
	taskRekey  = "rekey"  // begin a generation
	// nothing to do: until it is due, nobody else's urgent leaf key begins another generation
	taskRest = "rest"
	// nothing to do: a member wanted generations to begin; its account follows (urgent.go)
	taskWanted = "wanted/"
	// nothing to do: a contact put this account into the group; its account follows (strangers.go)
	taskDrawn = "drawn/"
	taskErase = "erase" // erase the keys of days and leaf keys that are over
	// nothing to do: a member asked to return and is welcomed once it is in again; its account follows
	taskBack = "back/"
	taskStay = "stay" // nothing to do: Note is the commit that began the account's stay
	// nothing to do: Note is how far an invitation has come; its account follows (sent.go)
	taskSent = "sent/"
)

// runScheduler runs until ctx ends or the local store fails.
func (c *Groups) runScheduler(ctx context.Context) error {
	if err := c.core.RetryWhileDiskFull(ctx, c.resumeGroups); err != nil {
		return err
	}
	delay := time.Duration(0)
	for ctx.Err() == nil {
		err := c.runDueTasks(ctx)
		var broken *core.StoreError
		if errors.As(err, &broken) {
			return broken.Cause
		}
		next, ok := c.nextTask()
		switch {
		case err != nil && ctx.Err() == nil:
			c.core.Log.Debug("group task failed", "error", err)
			delay = retry.NextDelay(delay, err)
			next, ok = delay, true
		default:
			delay = 0
		}
		c.scheduler.sleep(ctx, next, ok)
	}
	return ctx.Err()
}

// sleep waits for d, for ever if it is not timed, or until the scheduler is woken.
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

// resumeGroups finds what a device has to do that knows of groups but has no keys, or whose process ended in
// between.
func (c *Groups) resumeGroups() error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, subject := range c.core.Docs.Subjects(devicesync.Groups) {
			if len(subject) != len(ident.GroupID{}) {
				continue
			}
			if err := c.applyMembership(tx, ident.GroupID([]byte(subject))); err != nil {
				return err
			}
		}
		for _, id := range tx.GroupIDs() {
			g, err := c.get(tx, id)
			if err != nil {
				return err
			}
			if g.state != nil && Status(g.Status) == Joined {
				c.refetchUnverified(tx, g)
				if err := c.auditSelfJoins(tx, g); err != nil {
					return err
				}
				c.scheduleGroup(tx, g)
			}
			if err := c.tidyGroup(tx, g); err != nil {
				return err
			}
		}
		return c.core.SaveDocuments(tx)
	})
}

// runDueTasks does all that is due. One task that fails does not keep the others from theirs.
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
		if failed = errors.Join(failed, task(ctx)); ctx.Err() != nil {
			return failed
		}
	}
	return failed
}

// nextTask returns how long it is until the next task; false: there is none.
func (c *Groups) nextTask() (d time.Duration, ok bool) {
	now := c.core.NowMS()
	c.core.View(func(tx *store.Tx) error {
		for _, e := range tx.GroupTasks() {
			if e.Due != store.Held {
				d, ok = time.Duration(max(e.Due-now, 0))*time.Millisecond, true
				return nil
			}
		}
		return nil
	})
	return d, ok
}

// runTask does one task, which then is dropped or has another time.
func (c *Groups) runTask(ctx context.Context, e store.GroupTask) error {
	switch e.Kind {
	case taskAsk:
		return c.askDevices(e)
	case taskAnswer:
		return c.answerDevice(e)
	case taskSpare:
		return c.comeBack(ctx, e)
	case taskReturn:
		return c.askAdmins(e)
	case taskJudge:
		return c.approveRejoins(ctx, e)
	case taskLeaf, taskUrgent:
		return c.changeLeaf(ctx, e)
	case taskRekey:
		return c.rekeyGroup(e)
	case taskErase:
		return c.eraseGroup(ctx, e)
	}
	return c.task(e, func(tx *store.Tx, _ *group) error {
		tx.DropGroupTasks(e.Group, e.Kind) // errandRest, or of another version
		return nil
	})
}

// task runs f in a transaction if the task is still there as it was; a task of a group that is gone is
// dropped.
func (c *Groups) task(e store.GroupTask, f func(*store.Tx, *group) error) error {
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
		if err := f(tx, g); err != nil {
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

// setTask sets a task of a group, due after a time from now.
func (c *Groups) setTask(tx *store.Tx, id ident.GroupID, kind string, after time.Duration, note []byte) {
	tx.SetGroupTask(store.GroupTask{Group: id, Kind: kind, Due: unixms.Of(c.core.Net.Now().Add(after)),
		Note: note})
}

// addTask is put unless there is one of its kind.
func (c *Groups) addTask(tx *store.Tx, id ident.GroupID, kind string, after time.Duration) {
	if _, ok := tx.GroupTask(id, kind); !ok {
		c.setTask(tx, id, kind, after, nil)
	}
}

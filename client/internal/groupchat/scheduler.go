package groupchat

import (
	"context"
	"errors"
	"slices"
	"strings"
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

// The kinds of tasks.
const (
	taskAsk    = "ask"    // ask the account's other devices for the keys
	taskAnswer = "answer" // send the keys to a device that asked
	// rejoin with the spare keys; Note holds the handovers of commits in flight (spare.go)
	taskSpare  = "spare"
	taskReturn = "return" // ask the admins for readmission; Note is the membership whose keys are missing
	taskJudge  = "judge"  // decide which rejoin requests to approve automatically
	taskLeaf   = "leaf"   // rotate the leaf key; Note is the update in flight
	taskUrgent = "urgent" // rotate the leaf key and rekey now: a device was revoked (urgent.go)
	taskRekey  = "rekey"  // start a generation
	taskLook   = "look"   // withdraw the joins for which nobody waits, and look for their admission (join_look.go)
	// shut out the keys of members whose accounts were recovered (recovered_check.go)
	taskRecoveries = "recoveries"
	// marker, followed by an account: Note is the generation of the last recovery that taskRecoveries has checked
	taskChecked = "checked/"
	// renew the invitations that a lost device may not have sent (invite.go)
	taskReinvite = "reinvite"
	// marker: until it is due, other members' urgent leaf keys start no generation
	taskRest = "rest"
	// marker, followed by an account: the member forced new generations (urgent.go)
	taskWanted = "wanted/"
	// marker, followed by an account: the contact's invitation was accepted automatically (offers.go)
	taskDrawn = "drawn/"
	taskErase = "erase" // erase expired day keys and leaf keys
	// marker, followed by an account: the member asked to rejoin and gets a welcome once readmitted
	taskBack = "back/"
	// marker, followed by an account: Note is the membership whose keys a recovery has left behind (recovered.go)
	taskShut = "shut/"
	// marker, followed by an account: Note is the first day of the messages that its rejoin grants (recovered.go)
	taskSince = "since/"
	// marker, followed by an account: Note is the delivery state of its invitation (sent.go)
	taskSent = "sent/"
	// marker: the current generation has no messages (admit.go)
	taskQuiet = "quiet"
	// marker: Note is when this device last had all of the group's messages (absence.go)
	taskCurrent = "current"
	taskRead    = "read" // marker: Note is a readMark (room.go)
	taskFull    = "full" // marker: a message of this device waits for room in the mailbox (room.go)
	// marker: Due is when the leaf keys in the log no longer exceed their rate (leaves.go)
	taskRation = "ration"

	taskWatch    = "watch"     // marker: Note is a watchNote (takeover.go)
	taskTakeOver = "take-over" // complete this device's take-over
	taskFollow   = "follow/"   // followed by an account: check its take-over; Note is a heldInvitation

	taskCompare = "compare" // compare the log with that of a restored cluster; Note is a lag (restored.go)
	taskRedo    = "redo"    // repeat the changes in taskLost
	taskLost    = "lost"    // marker: Note is the lostChanges (lost.go)
	// marker: Note is the number of the newest leaf key that a removed device has (urgent.go)
	taskExposed = "exposed"
)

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
	switch e.Kind {
	case taskAsk:
		return c.askDevices(e)
	case taskAnswer:
		return c.answerDevice(e)
	case taskSpare:
		return c.comeBack(ctx, e)
	case taskReturn:
		return c.askAdmins(ctx, e)
	case taskJudge:
		return c.approveRejoins(ctx, e)
	case taskRecoveries:
		return c.checkRecoveries(ctx, e)
	case taskLook:
		return c.review(ctx, e)
	case taskLeaf, taskUrgent:
		return c.changeLeaf(ctx, e)
	case taskRekey:
		return c.rekeyGroup(ctx, e)
	case taskReinvite:
		return c.reinvite(ctx, e)
	case taskCompare:
		return c.compareLogs(ctx, e)
	case taskRedo:
		return c.redo(ctx, e)
	case taskExposed:
		return c.renewExposed(e)
	case taskErase:
		return c.eraseGroup(ctx, e)
	case taskTakeOver:
		return c.completeTakeOver(ctx, e)
	}
	if strings.HasPrefix(e.Kind, taskFollow) {
		return c.followTakeOver(ctx, e)
	}
	return c.task(e, func(tx *store.Tx, _ *group) error {
		tx.DropGroupTasks(e.Group, e.Kind) // a marker such as taskRest, or a kind from another version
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

// setTask schedules a group task to run after a delay.
func (c *Groups) setTask(tx *store.Tx, id ident.GroupID, kind string, after time.Duration, note []byte) {
	tx.SetGroupTask(store.GroupTask{Group: id, Kind: kind, Due: unixms.Of(c.core.Net.Now().Add(after)),
		Note: note})
}

// addTask is like setTask but keeps an existing task of the same kind.
func (c *Groups) addTask(tx *store.Tx, id ident.GroupID, kind string, after time.Duration) {
	if _, ok := tx.GroupTask(id, kind); !ok {
		c.setTask(tx, id, kind, after, nil)
	}
}

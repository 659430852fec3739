package groupchat

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/cluster/clustertest"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// A countedTask counts its runs.
type countedTask struct {
	member.Task[member.None]
	runs atomic.Int32
}

// schedule stores a task of a new kind on an idle device. With a failure, each run stores the task again and fails.
func (d *device) schedule(t *testing.T, id ident.GroupID, kind string, after time.Duration, failure error) *countedTask {
	t.Helper()
	task := &countedTask{Task: member.Task[member.None]{Kind: kind}}
	run := func(_ context.Context, e store.GroupTask) error {
		task.runs.Add(1)
		err := d.member.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
			task.Drop(tx, id)
			if failure != nil {
				task.Set(tx, id, d.member.After(time.Millisecond))
			}
			return tx.Err()
		})
		if err != nil {
			return err
		}
		return failure
	}
	synctest.Wait()
	ok(t, "store task", d.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		d.member.Register(member.Tasks{&task.Task: run})
		task.Set(tx, id, d.member.After(after))
		return tx.Err()
	}))
	return task
}

func (c *countedTask) hasRun(t *testing.T, want int32) {
	t.Helper()
	if got := c.runs.Load(); got != want {
		t.Errorf("task %q: got %d runs, want %d", c.Kind, got, want)
	}
}

func TestStoredTaskRunsWhenItIsDue(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		time.Sleep(time.Hour)
		now := alice.schedule(t, id, "now", 0, nil)
		later := alice.schedule(t, id, "later", time.Minute, nil)
		time.Sleep(time.Second)
		now.hasRun(t, 1)
		later.hasRun(t, 0)
		time.Sleep(time.Minute)
		later.hasRun(t, 1)
	})
}

func TestFailingTaskBacksOffAndDelaysNoOther(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		time.Sleep(time.Hour)
		failing := alice.schedule(t, id, "failing", 0, limited(10*time.Second))
		time.Sleep(15 * time.Second)
		failing.hasRun(t, 2)
		other := alice.schedule(t, id, "other", time.Second, nil)
		time.Sleep(2 * time.Second)
		other.hasRun(t, 1)
	})
}

// A command stores the task again while the round in which it has failed is still running another.
func TestFailedTaskThatIsStoredAgainDoesNotWait(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		time.Sleep(time.Hour)
		a, b := &countedTask{}, &countedTask{}
		a.Kind, b.Kind = "a", "b"
		drop := func(e store.GroupTask) error {
			return alice.member.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
				tx.DropGroupTasks(id, e.Kind)
				return tx.Err()
			})
		}
		ok(t, "store", alice.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			alice.member.Register(member.Tasks{
				&a.Task: func(_ context.Context, e store.GroupTask) error {
					if a.runs.Add(1) == 1 {
						return limited(5 * time.Minute)
					}
					return drop(e)
				},
				&b.Task: func(_ context.Context, e store.GroupTask) error {
					time.Sleep(10 * time.Second)
					return drop(e)
				}})
			a.Set(tx, id, alice.core.NowMS())
			b.Set(tx, id, alice.core.NowMS())
			return tx.Err()
		}))
		time.Sleep(5 * time.Second)
		ok(t, "store again", alice.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			a.Set(tx, id, alice.core.NowMS())
			return tx.Err()
		}))
		time.Sleep(time.Minute)
		a.hasRun(t, 2)
	})
}

// Task a fails once; its retry succeeds and stores b; b fails once.
func TestFollowUpOfARetriedTaskIsRetried(t *testing.T) {
	play(t, func(t *testing.T, m *clustertest.Mailboxes) {
		alice := create(t, m)
		id := alice.group(t, "walkers").ID
		time.Sleep(time.Hour + 2*time.Minute)
		a, b := &countedTask{}, &countedTask{}
		a.Kind, b.Kind = "a", "b"
		down := fault.New(fault.Unavailable, "test", "no quorum")
		ok(t, "store", alice.core.Update(func(tx *store.Tx, _ *core.Effects) error {
			alice.member.Register(member.Tasks{
				&a.Task: func(_ context.Context, e store.GroupTask) error {
					if a.runs.Add(1) == 1 {
						return down
					}
					return alice.member.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
						a.Drop(tx, id)
						b.Set(tx, id, alice.core.NowMS())
						return tx.Err()
					})
				},
				&b.Task: func(_ context.Context, e store.GroupTask) error {
					time.Sleep(100 * time.Millisecond)
					if b.runs.Add(1) == 1 {
						return down
					}
					return alice.member.UpdateForTask(e, func(tx *store.Tx, _ *member.Group) error {
						b.Drop(tx, id)
						return tx.Err()
					})
				}})
			a.Set(tx, id, alice.core.NowMS())
			return tx.Err()
		}))
		began := time.Now()
		for b.runs.Load() < 2 && time.Since(began) < 3*time.Hour {
			time.Sleep(time.Second)
		}
		if d := time.Since(began); d > 10*time.Second {
			t.Errorf("b was retried after %v (runs: a %d, b %d)", d, a.runs.Load(), b.runs.Load())
		}
	})
}

package jobs

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/unixms"
)

var (
	errDown   = fault.New(fault.Unavailable, "test", "no answer")
	errBroken = errors.New("the store is broken")
)

// A device is a store, a clock and a connection, on which one runner after another can run.
type device struct {
	t       *testing.T
	db      *store.DB
	ahead   atomic.Int64 // of the client's clock, as a time.Duration
	lag     atomic.Int64
	offline atomic.Bool
	link    notify.Broadcast
}

func onDevice(t *testing.T, story func(t *testing.T, d *device)) {
	synctest.Test(t, func(t *testing.T) {
		db, err := store.Open(filepath.Join(t.TempDir(), "store.db"), private.KeyOf([32]byte{1}))
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		story(t, &device{t: t, db: db})
	})
}

func (d *device) now() unixms.Time { return unixms.Of(time.Now().Add(time.Duration(d.ahead.Load()))) }

// run starts a runner. stop ends it and returns its result.
func (d *device) run(table ...*Job) (r *Runner, stop func() error) {
	r = New(Device{View: d.db.View, Now: d.now, LinkChanged: d.link.Watch, Log: slog.New(slog.DiscardHandler),
		Lag: func() time.Duration { return time.Duration(d.lag.Load()) },
		Write: func(f func(*store.Tx)) error {
			return d.db.UpdateLazy(func(tx *store.Tx) error {
				f(tx)
				return tx.Err()
			})
		},
		Online: func() (bool, error) {
			if d.offline.Load() {
				return false, errDown
			}
			return true, nil
		},
		Fatal: func(err error) error {
			if errors.Is(err, errBroken) {
				return err
			}
			return nil
		}}, table)
	ctx, cancel := context.WithCancel(d.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	return r, sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
}

func (d *device) failing() (all []Failure) {
	if err := d.db.View(func(tx *store.Tx) error {
		all = Failing(tx)
		return nil
	}); err != nil {
		d.t.Fatal(err)
	}
	return all
}

// A chore has work until an attempt succeeds.
type chore struct {
	Job
	attempts atomic.Int64
	done     atomic.Bool
	failure  atomic.Pointer[error]
}

func newChore(name string, before Moment, takes time.Duration) *chore {
	c := &chore{}
	c.Job = Job{Name: name, Needs: Online, Before: before, Due: If(func(*store.Tx) bool { return !c.done.Load() }),
		Run: func(ctx context.Context) error {
			c.attempts.Add(1)
			select {
			case <-time.After(takes):
			case <-ctx.Done():
				return ctx.Err()
			}
			if err := c.failure.Load(); err != nil {
				return *err
			}
			c.done.Store(true)
			return nil
		}}
	return c
}

func (c *chore) failWith(err error) *chore {
	c.failure.Store(&err)
	return c
}

func settle(t *testing.T, r *Runner, m Moment) time.Duration {
	began := time.Now()
	r.Settle(t.Context(), m)
	return time.Since(began)
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestSlowAndFailingJobsDelayOnlyTheirFollowers(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		slow, failing := newChore("slow", Never, time.Hour), newChore("failing", Never, 0).failWith(errDown)
		free, afterSlow, afterFailing := newChore("free", Never, 0), newChore("a", Never, 0), newChore("b", Never, 0)
		afterSlow.After, afterFailing.After = []*Job{&slow.Job}, []*Job{&failing.Job}
		_, stop := d.run(&slow.Job, &failing.Job, &free.Job, &afterSlow.Job, &afterFailing.Job)
		defer stop()
		pass(time.Millisecond)
		if !free.done.Load() || !afterFailing.done.Load() || afterSlow.done.Load() {
			t.Errorf("got done %t, %t, %t, want all but the follower of the slow job",
				free.done.Load(), afterFailing.done.Load(), afterSlow.done.Load())
		}
		pass(time.Hour)
		if !afterSlow.done.Load() {
			t.Error("the follower has not run after the slow job")
		}
		if got := failing.attempts.Load(); got < 15 || got > 40 {
			t.Errorf("got %d attempts in an hour, want a backoff of up to five minutes", got)
		}
	})
}

func TestWakeEndsABackoffButNoPause(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		var table []*Job
		var retried []time.Time
		var mu sync.Mutex
		var healed atomic.Bool
		for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
			c := newChore(name, Never, 0)
			c.Run = func(context.Context) error {
				if !healed.Load() {
					return errDown
				}
				mu.Lock()
				defer mu.Unlock()
				retried = append(retried, time.Now())
				c.done.Store(true)
				return nil
			}
			table = append(table, &c.Job)
		}
		r, stop := d.run(table...)
		pass(30 * time.Minute)
		healed.Store(true)
		r.Wake()
		pass(wakeSpread)
		if len(retried) != len(table) || len(slices.CompactFunc(retried, time.Time.Equal)) == 1 {
			t.Errorf("got retries at %v, want %d at different times", retried, len(table))
		}
		stop()

		paused := newChore("paused", Exit, 0).failWith(&fault.Error{Kind: fault.Limited, RetryAfter: 10 * time.Minute})
		for range 3 { // also in later processes
			r, stop = d.run(&paused.Job)
			pass(time.Minute)
			r.Wake()
			if took := settle(t, r, Exit); took != 0 {
				t.Errorf("Settle waited %v for a paused job", took)
			}
			pass(2 * time.Minute)
			stop()
		}
		if got := paused.attempts.Load(); got != 1 {
			t.Errorf("got %d attempts during a node's pause, want 1", got)
		}
		_, stop = d.run(&paused.Job)
		defer stop()
		pass(time.Minute + time.Second)
		if got := paused.attempts.Load(); got != 2 {
			t.Errorf("got %d attempts after the pause, want 2", got)
		}
	})
}

func TestDueTimesFollowTheClock(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		c, at := newChore("later", Exit, 0), d.now().Add(30*time.Minute)
		c.Due = func(*store.Tx) (unixms.Time, bool) { return at, !c.done.Load() }
		r, stop := d.run(&c.Job)
		defer stop()
		if settle(t, r, Exit) != 0 || c.done.Load() {
			t.Error("Settle has hurried or awaited a job that is not due")
		}
		d.ahead.Store(int64(40 * time.Minute)) // the machine has slept
		pass(clockEvery)
		if !c.done.Load() {
			t.Error("the job has not run a minute after the machine woke")
		}
	})
}

func TestJobsAreReviewedWhenTheClockIsSet(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		d.lag.Store(int64(24 * time.Hour))
		c := newChore("erase", Exit, 0)
		c.Due = func(*store.Tx) (unixms.Time, bool) { return 0, d.lag.Load() == 0 && !c.done.Load() }
		_, stop := d.run(&c.Job)
		defer stop()
		pass(2 * clockEvery)
		if c.done.Load() {
			t.Fatal("the job has run while the clock was behind")
		}
		d.lag.Store(0)
		pass(clockEvery)
		if !c.done.Load() {
			t.Error("the job has not run a minute after the clock was set")
		}
	})
}

func TestOnlyABrokenStoreEndsRun(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		c, other := newChore("write", Never, 0).failWith(fault.New(fault.Limited, "write", "the disk is full")), newChore("other", Never, time.Hour)
		r, stop := d.run(&c.Job, &other.Job)
		pass(time.Minute)
		c.failWith(errBroken)
		r.Wake()
		pass(wakeSpread)
		if err := stop(); !errors.Is(err, errBroken) || c.attempts.Load() < 5 {
			t.Errorf("got %v after %d attempts, want the store's error after several", err, c.attempts.Load())
		}
	})
}

func TestJobThatStaysDueRests(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		var changed notify.Broadcast
		c := newChore("always", Never, 0)
		c.Due, c.Watch = nil, []Signal{changed.Watch}
		_, stop := d.run(&c.Job)
		defer stop()
		pass(30 * time.Minute)
		changed.Fire()
		pass(time.Hour)
		if got := c.attempts.Load(); got != 3 {
			t.Errorf("got %d attempts, want one each for the start, the signal and the hour", got)
		}
	})
}

func TestEachItemHasItsOwnWorker(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		var done sync.Map
		items := &Job{Name: "files", Before: Exit,
			Keys: func(*store.Tx) map[string]bool {
				keys := map[string]bool{"stuck": false, "failing": false, "deleted": true}
				done.Range(func(key, _ any) bool {
					delete(keys, key.(string))
					return true
				})
				return keys
			},
			RunKey: func(ctx context.Context, key string) error {
				switch key {
				case "stuck":
					<-ctx.Done()
				case "failing":
					return errDown
				}
				time.Sleep(5 * time.Second)
				done.Store(key, true)
				return nil
			}}
		r, stop := d.run(items)
		defer stop()
		if got := settle(t, r, Exit); got != 5*time.Second || len(d.failing()) != 1 {
			t.Errorf("got a wait of %v and failing jobs %v, want 5s and one", got, d.failing())
		}
		done.Store("failing", true)
		r.Wake()
		pass(time.Millisecond)
		if got := d.failing(); len(got) != 0 {
			t.Errorf("got failing jobs %v after the item has gone, want none", got)
		}
	})
}

func TestJobsShareAFetchThatIsUnderWay(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		var shared Shared
		var fetches atomic.Int64
		fetch := func(ctx context.Context) error {
			return shared.Do(ctx, func(context.Context) error {
				n := fetches.Add(1)
				time.Sleep(time.Second)
				if n == 1 {
					return errDown
				}
				return nil
			})
		}
		var table []*Job
		for _, name := range []string{"a", "b", "c", "d"} {
			table = append(table, &Job{Name: name, Run: fetch})
		}
		_, stop := d.run(table...)
		defer stop()
		pass(1900 * time.Millisecond)
		if got := fetches.Load(); got != 2 {
			t.Errorf("got %d fetches, want one more after the one that failed", got)
		}
		if err := fetch(t.Context()); err != nil || fetches.Load() != 3 {
			t.Errorf("got %v after %d fetches, want a third for a caller that is no job", err, fetches.Load())
		}
	})
}

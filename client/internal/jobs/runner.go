package jobs

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// reviewEvery is the longest time between two wake-ups of a job.
	reviewEvery = time.Hour
	// clockEvery is the longest time between two readings of the clock. Timers stop while the machine sleeps.
	clockEvery = time.Minute
)

// A Device is the client that a Runner works for.
type Device struct {
	View  func(func(*store.Tx) error) error
	Write func(func(*store.Tx)) error // need not be durable on return
	Now   func() unixms.Time
	// Lag returns how far the machine's clock is behind Now. Jobs that erase go by the earlier of the two.
	Lag func() time.Duration
	// Online reports whether the jobs that need it may start. If not, an error means that waiting is futile.
	Online      func() (bool, error)
	LinkChanged Signal // fires when the result of Online may have changed
	// Fatal returns the cause of a job's error if that must end Run, and otherwise nil.
	Fatal func(error) error
	Log   *slog.Logger
}

// A Runner runs a table of jobs. Its methods may be called concurrently.
type Runner struct {
	Finished notify.Broadcast // an attempt has ended

	dev      Device
	jobs     []*job
	woken    chan struct{}
	wakeAll  atomic.Bool
	worked   atomic.Bool
	answered atomic.Pointer[time.Time] // the last response to a job that Settle may await
	arrived  chan *waiter
	ended    chan outcome
	stopped  chan struct{}

	// Only the goroutine of Run uses these.
	stored     map[string]record
	waiters    []*waiter
	reviewedAt unixms.Time
	lag        time.Duration // at reviewedAt
}

// job is a Job with its state.
type job struct {
	*Job
	after     []*job
	signalled atomic.Bool      // one of its signals has fired
	stale     bool             // Due or Keys must be asked again
	busy      bool             // a task is running, or waits for another job
	tasks     map[string]*task // by key; nil until the job is first examined
}

type outcome struct {
	task *task
	err  error
}

// New returns a Runner. It panics if a job is to run after one that is not listed before it.
func New(dev Device, table []*Job) *Runner {
	r := &Runner{dev: dev, woken: make(chan struct{}, 1), arrived: make(chan *waiter), ended: make(chan outcome),
		stopped: make(chan struct{})}
	for i, row := range table {
		j := &job{Job: row, stale: true}
		for _, earlier := range row.After {
			j.after = append(j.after, r.jobs[slices.Index(table[:i], earlier)])
		}
		r.jobs = append(r.jobs, j)
	}
	return r
}

// Wake makes the runner ask all jobs for work, and ends their backoffs. It does not block, and may be called inside a
// transaction: the jobs then see its result.
func (r *Runner) Wake() {
	r.wakeAll.Store(true)
	notify.Wake(r.woken)
}

// Run runs the jobs until ctx ends or the store fails, and returns when they have ended. A Runner runs once.
func (r *Runner) Run(ctx context.Context) error {
	defer close(r.stopped)
	if err := r.dev.View(func(tx *store.Tx) error {
		r.stored = metaRecords.Get(tx)
		return nil
	}); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	for _, j := range r.jobs {
		for _, signal := range j.Watch {
			fired := signal() // before the first look, or an event in between would be missed
			watching.Go(func() { r.watch(ctx, j, signal, fired) })
		}
	}
	err := r.dispatch(ctx)
	stop()
	watching.Wait()
	r.drain()
	return err
}

// watch wakes j whenever signal fires.
func (r *Runner) watch(ctx context.Context, j *job, signal Signal, fired <-chan struct{}) {
	for {
		select {
		case <-fired:
		case <-ctx.Done():
			return
		}
		fired = signal()
		j.signalled.Store(true)
		notify.Wake(r.woken)
		if j.Pace > 0 {
			_ = retry.Sleep(ctx, j.Pace) // the loop notices the end of ctx
		}
	}
}

func (r *Runner) dispatch(ctx context.Context) error {
	timer := time.NewTimer(clockEvery)
	defer timer.Stop()
	for ctx.Err() == nil {
		link := r.dev.LinkChanged()
		online, futile := r.dev.Online()
		r.applyWakeUps()
		if err := r.examine(online); err != nil {
			return err
		}
		wait := min(r.startDue(ctx, online), r.release(futile != nil), retry.UntilNext(clockEvery))
		r.save()
		timer.Reset(max(wait, time.Millisecond))
		select {
		case o := <-r.ended:
			if err := r.finish(ctx, o); err != nil {
				return err
			}
		case w := <-r.arrived:
			r.admit(w)
		case <-r.woken:
		case <-link:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func (r *Runner) applyWakeUps() {
	now, all := r.dev.Now(), r.wakeAll.Swap(false)
	lag := r.dev.Lag()
	clockWasSet := (lag - r.lag).Abs() >= clockEvery
	review := all || clockWasSet || now.Sub(r.reviewedAt).Abs() >= reviewEvery
	if review {
		r.reviewedAt = now
		r.lag = lag
	}
	for _, j := range r.jobs {
		if j.signalled.Swap(false) || review {
			j.wake()
		}
		for _, t := range j.tasks {
			t.followClock(now)
			if all {
				t.hurry(now)
			}
		}
	}
}

func (j *job) wake() {
	j.stale = true
	for _, t := range j.tasks {
		t.resting = false
	}
}

// examine asks the stale jobs for work, except those that cannot start and that nobody waits for.
func (r *Runner) examine(online bool) error {
	var stale []*job
	for _, j := range r.jobs {
		if j.stale && (online || j.Needs == Nothing || r.isAwaited(j)) {
			stale = append(stale, j)
		}
	}
	if len(stale) == 0 {
		return nil
	}
	return r.dev.View(func(tx *store.Tx) error {
		for _, j := range stale {
			r.examineJob(tx, j)
		}
		return nil
	})
}

func (r *Runner) examineJob(tx *store.Tx, j *job) {
	var due unixms.Time
	keys, hasWork := map[string]bool{"": true}, true
	if j.Keys != nil {
		keys = j.Keys(tx)
	} else if j.Due != nil {
		due, hasWork = j.Due(tx)
	}
	j.stale = false
	if j.tasks == nil {
		j.tasks = map[string]*task{}
	}
	maps.DeleteFunc(j.tasks, func(key string, t *task) bool {
		_, listed := keys[key]
		return !listed && !t.running
	})
	for key, awaited := range keys {
		t := j.tasks[key]
		if t == nil {
			t = &task{job: j, key: key}
			t.record = r.stored[t.name()]
			j.tasks[key] = t
		}
		t.due, t.hasWork, t.awaited = due, hasWork, awaited
		// An attempt, a command or another device has done the work.
		if !t.running && (!hasWork || t.retryAt == 0 && due > r.dev.Now()) {
			t.resting = false
			t.forgive()
		}
	}
}

// startDue starts the tasks that are due, and returns the time until the next one is.
func (r *Runner) startDue(ctx context.Context, online bool) time.Duration {
	now, wait := r.dev.Now(), clockEvery
	for _, j := range r.jobs {
		blocked := slices.ContainsFunc(j.after, func(earlier *job) bool { return earlier.busy })
		j.busy = false
		for _, key := range slices.Sorted(maps.Keys(j.tasks)) {
			t := j.tasks[key]
			at, ok := t.next()
			switch {
			case t.running:
				j.busy = true
			case !ok, j.Needs == Online && !online:
			case at > now:
				wait = min(wait, min(at, now.Add(wait)).Sub(now))
			case blocked:
				j.busy = true
			default:
				j.busy = true
				r.start(ctx, t, now)
			}
		}
	}
	return wait
}

func (r *Runner) start(ctx context.Context, t *task, now unixms.Time) {
	t.begin(now)
	ctx = context.WithValue(ctx, inJobKey{}, true)
	if t.awaited && t.job.Before != Never {
		ctx = context.WithValue(ctx, answeredKey{}, func() { r.answered.Store(new(time.Now())) })
	}
	go func() { r.ended <- outcome{t, t.run(ctx)} }()
}

// finish records the outcome of an attempt. It returns the errors that end Run.
func (r *Runner) finish(ctx context.Context, o outcome) error {
	t, now := o.task, r.dev.Now()
	defer r.Finished.Fire()
	t.running = false
	t.job.stale = true
	for _, j := range r.jobs {
		if slices.Contains(j.after, t.job) {
			j.stale = true
		}
	}
	if cause := r.dev.Fatal(o.err); cause != nil {
		return cause
	}
	online, _ := r.dev.Online()
	again, repeats := errors.AsType[Again](o.err)
	switch {
	case o.err == nil || repeats:
		t.succeed(now, again)
		if t.isPromised() {
			r.worked.Store(true)
		}
	case ctx.Err() == nil:
		r.dev.Log.Debug("job failed", "job", t.job.Name, "error", o.err)
		t.fail(now, o.err, online)
	case t.isPromised() && online:
		t.countFailure(now, "the program ended before the job was done")
	}
	return nil
}

// isPromised reports whether the task has work that a program is to finish before it ends.
func (t *task) isPromised() bool { return t.awaited && t.job.Before >= Exit && !t.job.Hourly }

// drain waits for the attempts that are still running. Their context has ended.
func (r *Runner) drain() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	for _, j := range r.jobs {
		for _, t := range j.tasks {
			for t.running {
				_ = r.finish(ended, <-r.ended) // Run has its result already
			}
		}
	}
	r.save()
}

package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// Patience is how long Settle waits for jobs whose requests get no response.
	Patience = 12 * time.Second
	// spareFor is the time after its last failure in which Settle does not wait for a failing job, so that it delays
	// only one of many commands.
	spareFor = 5 * time.Minute
)

// A waiter is a call of Settle.
type waiter struct {
	moment    Moment
	since     time.Time
	abandoned <-chan struct{}
	released  chan struct{}
}

// Settle returns once no job is due for the moment m, or ctx ends. It does not wait for a job that keeps failing, is stuck,
// is paused at a node's request, or needs a cluster that is known to be unreachable. Such work is left to a later attempt, so
// it is no error of the caller. Settle needs Run, and a job must not call it.
func (r *Runner) Settle(ctx context.Context, m Moment) {
	w := &waiter{moment: m, since: time.Now(), abandoned: ctx.Done(), released: make(chan struct{})}
	select {
	case r.arrived <- w:
	case <-r.stopped:
	case <-ctx.Done():
	}
	select {
	case <-w.released:
	case <-r.stopped:
	case <-ctx.Done():
	}
}

// Worked reports whether a job that Settle awaits has had work since the last call. It may have queued
// deliveries.
func (r *Runner) Worked() bool { return r.worked.Swap(false) }

// admit makes the jobs of a new waiter look for work, which they may have got without a wake-up. What was fetched before a
// Read may also let a resting job go on.
func (r *Runner) admit(w *waiter) {
	r.waiters = append(r.waiters, w)
	for _, j := range r.jobs {
		switch {
		case j.Before < w.moment:
		case w.moment == Read:
			j.wake()
		default:
			j.stale = true
		}
	}
}

func (r *Runner) isAwaited(j *job) bool {
	return slices.ContainsFunc(r.waiters, func(w *waiter) bool { return j.Before >= w.moment })
}

// release ends the calls of Settle that have nothing to wait for, and returns the time until the first of the others
// loses its patience.
func (r *Runner) release(unreachable bool) time.Duration {
	now, wait := r.dev.Now(), Patience
	r.waiters = slices.DeleteFunc(r.waiters, func(w *waiter) bool {
		select {
		case <-w.abandoned:
			return true
		default:
		}
		open := r.openTasks(w.moment, now, unreachable)
		if left := Patience - time.Since(r.lastProgress(w)); len(open) > 0 && left > 0 {
			wait = min(wait, left)
			return false
		}
		for _, t := range open {
			t.noteStuck(now)
		}
		close(w.released)
		return true
	})
	if len(r.waiters) == 0 {
		return clockEvery
	}
	return wait
}

func (r *Runner) lastProgress(w *waiter) time.Time {
	if at := r.answered.Load(); at != nil && at.After(w.since) {
		return *at
	}
	return w.since
}

// openTasks returns the tasks that Settle has to wait for.
func (r *Runner) openTasks(m Moment, now unixms.Time, unreachable bool) (open []*task) {
	for _, j := range r.jobs {
		if j.Before < m || j.Needs == Online && unreachable {
			continue
		}
		for _, t := range j.tasks {
			if t.isOpen(now, unreachable) {
				open = append(open, t)
			}
		}
	}
	return open
}

func (t *task) isOpen(now unixms.Time, unreachable bool) bool {
	if !t.awaited || t.PausedUntil > now || t.job.Hourly && !t.lapsed(now) {
		return false
	}
	if t.isSpared(now) {
		return false
	}
	if !t.running && t.job.isHeldUp(now) {
		return false
	}
	if t.running || t.retryAt != 0 {
		return !unreachable
	}
	at, ok := t.next()
	return ok && at <= now
}

// isSpared reports whether the task keeps failing, and has done so recently.
func (t *task) isSpared(now unixms.Time) bool {
	return t.Failures >= manyFailures && now.Sub(t.FailedAt).Abs() < spareFor
}

// isHeldUp reports whether j waits for a job that Settle would not wait for, because it keeps failing.
func (j *job) isHeldUp(now unixms.Time) bool {
	for _, earlier := range j.after {
		for _, t := range earlier.tasks {
			if t.running && t.isSpared(now) {
				return true
			}
		}
		if earlier.busy && earlier.isHeldUp(now) {
			return true
		}
	}
	return false
}

// noteStuck makes a running task count as failing, or else those that it waits for.
func (t *task) noteStuck(now unixms.Time) {
	if t.running {
		t.countFailure(now, "its requests get no response")
		t.Failures = max(t.Failures, manyFailures)
		t.FailedAt = now
		return
	}
	for _, earlier := range t.job.after {
		for _, other := range earlier.tasks {
			if earlier.busy {
				other.noteStuck(now)
			}
		}
	}
}

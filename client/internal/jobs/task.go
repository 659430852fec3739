package jobs

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

const (
	// The range of the backoff.
	minDelay, maxDelay = 300 * time.Millisecond, 5 * time.Minute
	// wakeSpread is the time over which the retries after a wake-up are spread, because all clients of a cluster may have
	// reconnected at once.
	wakeSpread = time.Second
)

// A task is the state of a job, or of one of its items. Only the goroutine of Run uses it.
type task struct {
	record
	job *job
	key string

	hasWork bool        // the last answer of Due or Keys
	due     unixms.Time // likewise
	awaited bool        // the job's Before applies

	running bool
	began   unixms.Time // the start of the last attempt
	resting bool        // that attempt has succeeded, or is running, and there was no wake-up since its start
	hurried bool        // there was a call of Wake since its start
	again   unixms.Time // when the rest ends by itself, or 0

	delay   time.Duration // the current backoff
	retryAt unixms.Time   // its end; 0 if the last attempt has not failed
}

func (t *task) name() string {
	if t.key == "" {
		return t.job.Name
	}
	return t.job.Name + "/" + t.key
}

// next returns when the task is to start, or false if it waits for a wake-up.
func (t *task) next() (at unixms.Time, ok bool) {
	switch {
	case t.running || !t.hasWork:
		return 0, false
	case t.retryAt != 0:
		at = t.retryAt
	case !t.resting || t.due > t.began:
		at = t.due
	case t.again != 0:
		at = t.again
	default:
		return 0, false
	}
	return max(at, t.PausedUntil), true
}

func (t *task) run(ctx context.Context) error {
	if t.job.Keys != nil {
		return t.job.RunKey(ctx, t.key)
	}
	return t.job.Run(ctx)
}

// begin records the start of an attempt.
func (t *task) begin(now unixms.Time) {
	t.running = true
	t.began = now
	t.resting = t.job.Keys == nil
	t.hurried = false
	t.again = 0
	t.PausedUntil = 0
}

// hurry ends the backoff, also that of an attempt which is about to fail.
func (t *task) hurry(now unixms.Time) {
	t.hurried = true
	t.delay = 0
	if t.retryAt != 0 {
		t.retryAt = min(t.retryAt, now.Add(retry.Jitter(0, wakeSpread)))
	}
}

// followClock shortens the waits that a clock which was set back has made too long.
func (t *task) followClock(now unixms.Time) {
	t.began = min(t.began, now)
	t.retryAt = min(t.retryAt, now.Add(t.delay+wakeSpread))
	if t.PausedUntil.Sub(now) > retry.MaxPause {
		t.PausedUntil = now.Add(retry.MaxPause)
	}
}

// forgive forgets the failures.
func (t *task) forgive() {
	t.delay, t.retryAt = 0, 0
	t.record = record{DoneAt: t.DoneAt}
	if t.DoneAt != 0 {
		t.Job = t.job.Name
	}
}

// succeed records the end of an attempt that has not failed.
func (t *task) succeed(now unixms.Time, again Again) {
	if t.job.Hourly && t.lapsed(now) {
		t.DoneAt = now
	}
	if again > 0 {
		t.again = now.Add(time.Duration(again))
	}
	t.forgive()
}

// lapsed reports whether an hourly job has not succeeded within the last hour.
func (t *task) lapsed(now unixms.Time) bool { return now.Sub(t.DoneAt).Abs() >= reviewEvery }

// fail records the end of an attempt that has failed. The failures of a device that is offline are not counted, because they
// say nothing about the job.
func (t *task) fail(now unixms.Time, err error, online bool) {
	if _, ok := errors.AsType[progressError](err); ok {
		t.forgive()
	}
	t.delay = retry.Double(t.delay, minDelay, cmp.Or(t.job.MaxDelay, maxDelay))
	t.retryAt = now.Add(retry.Jitter(t.delay/2, t.delay))
	if t.hurried {
		t.hurry(now)
	}
	if pause, asked := retry.Pause(err); asked {
		t.PausedUntil = now.Add(pause)
		t.Job = t.job.Name
	}
	if online {
		t.countFailure(now, err.Error())
		t.FailedAt = now
	}
}

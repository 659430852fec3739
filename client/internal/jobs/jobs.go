// Package jobs runs the client's background work. client/jobs.go lists every job, and a [Runner] applies the same rules
// to all of them:
//
//  1. Each job has its own backoff, so a slow or failing one delays only those that name it in After.
//  2. [Runner.Wake], which follows every reconnection, ends a backoff. A pause that a node has asked for stays.
//  3. Due times follow the client's clock, also after the machine has slept or its clock was set.
//  4. A full disk is retried. Any other failure of the store ends [Runner.Run].
//  5. [Runner.Settle] awaits the jobs that are due, so a program that runs only for moments does them too.
//  6. Failures are stored, and [Failing] returns the jobs that keep failing.
package jobs

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A Job is one kind of background work. It has Due and Run, only Run, or Keys and RunKey.
type Job struct {
	Name   string // shown to the user, and stored with its failures
	Needs  Needs
	Before Moment
	// After lists earlier jobs of the table. This one does not start while one of them runs or is about to.
	After []*Job

	// Due returns when the job next has work, or false if it has none. It makes no request and opens no transaction. The
	// runner asks it after a wake-up, after each attempt, and every hour. If it is nil, the job is always due.
	//
	// A job that has succeeded rests until the next wake-up, unless Due returns a time after the start of that attempt.
	Due func(*store.Tx) (unixms.Time, bool)
	// Run makes one attempt. It may be called when there is nothing to do.
	Run func(context.Context) error
	// Hourly marks a job that may have work whenever it is due, but mostly has none. Settle awaits it once an hour at most.
	Hourly bool

	// Keys is Due for a job with a worker for each item, such as each file. It maps the unfinished items to whether Before
	// applies to them. A worker does not rest.
	Keys func(*store.Tx) map[string]bool
	// RunKey is Run for one item.
	RunKey func(ctx context.Context, key string) error

	// MaxDelay is the longest backoff, if it is not the usual five minutes.
	MaxDelay time.Duration

	// Watch has signals that wake only this job, and leave its backoff alone. They are for events that are too frequent for
	// [Runner.Wake].
	Watch []Signal
	// Pace is the least time between two wake-ups by one signal.
	Pace time.Duration
}

// A Signal returns a channel that is closed at the next event, like notify.Broadcast.Watch.
type Signal = func() <-chan struct{}

// Needs is the condition under which a job starts.
type Needs int

const (
	Nothing Needs = iota
	Online        // the cluster answers, and the device belongs to its account
)

// A Moment names the callers that wait for a job that is due.
type Moment int

const (
	Never Moment = iota
	Spare        // a program that has a few seconds to spare before it ends: the job can take hours
	Exit         // any program that is about to end
	Read         // also one that is about to show what it has fetched
)

// If returns a Due for a job that has work now or not at all.
func If(hasWork func(*store.Tx) bool) func(*store.Tx) (unixms.Time, bool) {
	return func(tx *store.Tx) (unixms.Time, bool) { return 0, hasWork(tx) }
}

// Again is the result of an attempt that has succeeded, and is to be repeated after this time at the latest.
type Again time.Duration

// Error lets Run return an Again.
func (a Again) Error() string { return "repeat in " + time.Duration(a).String() }

// AfterProgress wraps the error of an attempt that has done a part of its work, which restarts the backoff.
func AfterProgress(err error) error {
	if err == nil {
		return nil
	}
	return progressError{err}
}

type progressError struct{ error }

func (e progressError) Unwrap() error { return e.error }

type answeredKey struct{}

// Answered tells Settle that a request made with ctx has got its response, so that its job is not stuck. It does nothing
// outside a job.
func Answered(ctx context.Context) {
	if note, ok := ctx.Value(answeredKey{}).(func()); ok {
		note()
	}
}

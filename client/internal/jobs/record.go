package jobs

import (
	"maps"
	"slices"

	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/unixms"
)

// manyFailures is the number of failures in a row from which a job counts as failing.
const manyFailures = 3

// A record is the state of a task that outlasts the process.
type record struct {
	Job         string      `json:"job,omitempty"`
	DoneAt      unixms.Time `json:"done_at,omitempty"` // of an hourly job, within an hour of its last success
	Failures    int         `json:"failures,omitempty"`
	Since       unixms.Time `json:"since,omitempty"`     // the first of them
	FailedAt    unixms.Time `json:"failed_at,omitempty"` // the last one, not counting interruptions
	Cause       string      `json:"cause,omitempty"`
	PausedUntil unixms.Time `json:"paused_until,omitempty"` // at a node's request
}

// A Failure describes a job that keeps failing.
type Failure struct {
	Job      string
	Attempts int
	Since    unixms.Time
	Cause    string // of the last attempt
}

// Failing returns the jobs whose last attempts have all failed, by name. A job with items appears once.
func Failing(tx *store.Tx) (all []Failure) {
	records := metaRecords.Get(tx)
	for _, name := range slices.Sorted(maps.Keys(records)) {
		rec := records[name]
		listed := slices.ContainsFunc(all, func(f Failure) bool { return f.Job == rec.Job })
		if rec.Failures >= manyFailures && !listed {
			all = append(all, Failure{Job: rec.Job, Attempts: rec.Failures, Since: rec.Since, Cause: rec.Cause})
		}
	}
	return all
}

// countFailure adds a failed or interrupted attempt to a task's record.
func (t *task) countFailure(now unixms.Time, cause string) {
	if t.Failures == 0 {
		t.Since = now
	}
	t.Job, t.Cause = t.job.Name, cause
	t.Failures++
}

// save stores the records if they have changed. After an error, such as a full disk, the next call tries again.
func (r *Runner) save() {
	records := map[string]record{}
	for _, j := range r.jobs {
		if j.tasks == nil { // it has not been examined yet
			for name, rec := range r.stored {
				if rec.Job == j.Name {
					records[name] = rec
				}
			}
		}
		for _, t := range j.tasks {
			if t.record != (record{}) {
				records[t.name()] = t.record
			}
		}
	}
	if maps.Equal(records, r.stored) {
		return
	}
	if err := r.dev.Write(func(tx *store.Tx) { metaRecords.Set(tx, records) }); err == nil {
		r.stored = records
	}
}

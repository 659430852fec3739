package jobs

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestSettleAwaitsTheJobsOfItsMoment(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		read, exit, never := newChore("read", Read, time.Second), newChore("exit", Exit, 3*time.Second), newChore("never", Never, time.Hour)
		r, stop := d.run(&read.Job, &exit.Job, &never.Job)
		defer stop()
		if got := []time.Duration{settle(t, r, Read), settle(t, r, Exit)}; got[0] != time.Second || got[1] != 2*time.Second {
			t.Errorf("got waits of %v, want 1s and 2s", got)
		}
		if !r.Worked() || settle(t, r, Exit) != 0 || r.Worked() {
			t.Error("got no work, or more with nothing due")
		}
		exit.done.Store(false) // without a wake-up
		if got := settle(t, r, Exit); got != 3*time.Second {
			t.Errorf("got a wait of %v for new work, want 3s", got)
		}
		exit.done.Store(false)
		d.offline.Store(true)
		if got := settle(t, r, Exit); got != 0 {
			t.Errorf("got a wait of %v without a connection, want none", got)
		}
	})
}

func TestSettleWaitsWhileRequestsAreAnswered(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		slow := &Job{Name: "slow", Before: Exit, Run: func(ctx context.Context) error {
			for range 5 {
				time.Sleep(Patience - time.Second)
				Answered(ctx)
			}
			return nil
		}}
		r, stop := d.run(slow)
		defer stop()
		if got, want := settle(t, r, Exit), 5*(Patience-time.Second); got != want {
			t.Errorf("got a wait of %v, want %v", got, want)
		}
	})
}

func TestBadJobsDelayOneOfManyCommands(t *testing.T) {
	for name, c := range map[string]func() *chore{
		"stuck":   func() *chore { return newChore("bad", Exit, time.Hour) },
		"failing": func() *chore { return newChore("bad", Exit, time.Second).failWith(errDown) },
	} {
		t.Run(name, func(t *testing.T) {
			onDevice(t, func(t *testing.T, d *device) {
				command := func(j *Job) time.Duration {
					r, stop := d.run(j)
					defer stop()
					return settle(t, r, Exit)
				}
				if first := command(&c().Job); first == 0 || first > Patience {
					t.Errorf("the first command waited %v, want up to %v", first, Patience)
				}
				if got := d.failing(); len(got) != 1 || got[0].Job != "bad" || got[0].Cause == "" {
					t.Errorf("got failing jobs %v, want the bad one with its cause", got)
				}
				if second := command(&c().Job); second != 0 {
					t.Errorf("the second command waited %v, want not at all", second)
				}
				time.Sleep(spareFor)
				healed := newChore("bad", Exit, time.Second)
				command(&healed.Job)
				if !healed.done.Load() || len(d.failing()) != 0 {
					t.Errorf("got done %t and failing jobs %v later, want a success", healed.done.Load(), d.failing())
				}
			})
		})
	}
}

func TestJobThatIsAlwaysCutOffIsShown(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		for range manyFailures {
			_, stop := d.run(&newChore("long", Exit, 5*time.Second).Job)
			pass(time.Second)
			stop()
		}
		if got := d.failing(); len(got) != 1 {
			t.Errorf("got failing jobs %v, want one", got)
		}
		r, stop := d.run(&newChore("long", Exit, 5*time.Second).Job)
		defer stop()
		if got := settle(t, r, Exit); got != 5*time.Second {
			t.Errorf("got a wait of %v, want the whole job", got)
		}
	})
}

func TestHourlyJobIsAwaitedOnceAnHour(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		var got []time.Duration
		for range 4 {
			c := newChore("look", Exit, time.Second)
			c.Due, c.Hourly = nil, true
			r, stop := d.run(&c.Job)
			got = append(got, settle(t, r, Exit))
			stop()
			time.Sleep(25 * time.Minute)
		}
		if want := []time.Duration{time.Second, 0, 0, time.Second}; !slices.Equal(got, want) {
			t.Errorf("got waits of %v, want %v", got, want)
		}
	})
}

func TestJobBehindAStuckOneDelaysOneOfManyCommands(t *testing.T) {
	onDevice(t, func(t *testing.T, d *device) {
		var got []time.Duration
		for range 2 {
			stuck, second, third := newChore("stuck", Never, time.Hour), newChore("second", Never, 0), newChore("third", Exit, 0)
			second.After, third.After = []*Job{&stuck.Job}, []*Job{&second.Job}
			r, stop := d.run(&stuck.Job, &second.Job, &third.Job)
			got = append(got, settle(t, r, Exit), settle(t, r, Exit))
			stop()
		}
		if want := []time.Duration{Patience, 0, 0, 0}; !slices.Equal(got, want) {
			t.Errorf("got waits of %v, want %v", got, want)
		}
	})
}

package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/retry"
)

// active returns the devices that are running and belong to their accounts.
func active(all []*Device) []*Device {
	return slices.DeleteFunc(slices.Clone(all), func(d *Device) bool { return !d.Running() || d.CheckActive() != nil })
}

// A Goal adds to the conditions of Converge.
type Goal struct {
	// Compared, if not nil, returns the devices to compare instead of the running ones. It is called in each round.
	Compared func() []*Device
	// Check, if not nil, returns any further differences. It is called in each round.
	Check func(context.Context) error
}

// Converge has the running devices send and fetch, until those that share an account agree. It then requires one more
// round without a change, because devices also agree while all of them lack an answer that is on its way. Devices that
// are removed from their accounts do not count.
//
// A busy machine can take any time, so Converge fails only after patience has passed without a change on any device, or
// when ctx ends. The error lists the differences.
func Converge(ctx context.Context, patience time.Duration, all []*Device, goal Goal) error {
	var digests []string
	changedAt := time.Now()
	for pause := minPause; ; {
		round, cancel := context.WithTimeout(ctx, patience)
		unsettled := settle(round, active(all))
		cancel()
		compared := active(all)
		if goal.Compared != nil {
			compared = goal.Compared()
		}
		// The differences are needed most after ctx has ended.
		states, err := read(context.WithoutCancel(ctx), compared)
		if err != nil {
			return err
		}
		problem := disagreement(compared, states)
		if goal.Check != nil {
			problem = errors.Join(problem, goal.Check(context.WithoutCancel(ctx)))
		}
		problem = errors.Join(problem, unsettled)
		before := digests
		digests = digestsOf(states)
		changed := !slices.Equal(before, digests)
		if problem == nil && !changed {
			return nil
		}
		if changed {
			changedAt = time.Now()
		}
		if ctx.Err() != nil {
			return cmp.Or(problem, fmt.Errorf("the devices keep changing: %w", context.Cause(ctx)))
		}
		if problem != nil {
			retry.Sleep(ctx, pause)
			pause = retry.Double(pause, minPause, maxPause)
			if time.Since(changedAt) >= patience {
				return fmt.Errorf("after %v without a change, %w", patience, problem)
			}
		}
	}
}

// The pauses between rounds that end with a problem.
const (
	minPause = 50 * time.Millisecond
	maxPause = 2 * time.Second
)

// settle waits until the devices have stored everything, and then until they have fetched it.
func settle(ctx context.Context, devices []*Device) error {
	if err := each(ctx, devices, "sent", (*client.Client).Idle); err != nil {
		return err
	}
	return each(ctx, devices, "fetched", (*client.Client).SyncToHeads)
}

func each(ctx context.Context, devices []*Device, verb string, do func(*client.Client, context.Context) error) error {
	var g errgroup.Group
	for _, d := range devices {
		g.Go(func() error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			g.Go(func() error {
				defer cancel()
				awaitRemoval(ctx, d)
				return nil
			})
			if err := do(d.Client, ctx); err != nil && d.CheckActive() == nil {
				return fmt.Errorf("%s has not %s everything: %w", d, verb, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// awaitRemoval returns when d has learned that it was removed, or ctx ends. Such a device never sends its last changes.
func awaitRemoval(ctx context.Context, d *Device) {
	for d.CheckActive() == nil {
		if retry.Sleep(ctx, minPause) != nil {
			return
		}
	}
}

func read(ctx context.Context, devices []*Device) (states []client.SharedState, err error) {
	for _, d := range devices {
		s, err := d.SharedState(ctx)
		if err != nil {
			return nil, fmt.Errorf("read the state of %s: %w", d, err)
		}
		states = append(states, s)
	}
	return states, nil
}

func digestsOf(states []client.SharedState) (digests []string) {
	for _, s := range states {
		digests = append(digests, s.Digest())
	}
	return digests
}

// disagreement compares each device with the first one of its account.
func disagreement(devices []*Device, states []client.SharedState) error {
	var errs []error
	first := map[client.AccountID]int{}
	for i, d := range devices {
		id := d.Account().ID
		if _, ok := first[id]; !ok {
			first[id] = i
			continue
		}
		j := first[id]
		if differences := states[j].Diff(states[i]); len(differences) > 0 {
			errs = append(errs, errors.New(describe(devices[j], d, differences)))
		}
	}
	return errors.Join(errs...)
}

// maxListed is the number of differences that are listed for each part.
const maxListed = 10

func describe(this, other *Device, differences []client.Difference) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s and %s differ:", withStanding(this), withStanding(other))
	count := map[string]int{}
	for _, d := range differences {
		count[d.Part]++
	}
	listed := map[string]int{}
	for _, d := range differences {
		listed[d.Part]++
		if listed[d.Part] > maxListed {
			continue
		}
		fmt.Fprintf(&b, "\n  %s: %s", d.Part, d.Subject)
		fmt.Fprintf(&b, "\n    %s: %s", this, cmp.Or(d.This, "nothing"))
		fmt.Fprintf(&b, "\n    %s: %s", other, cmp.Or(d.Other, "nothing"))
		if listed[d.Part] == maxListed && count[d.Part] > maxListed {
			fmt.Fprintf(&b, "\n  %s: and %d more", d.Part, count[d.Part]-maxListed)
		}
	}
	return b.String()
}

// withStanding returns the label of d, with the reason if it cannot catch up.
func withStanding(d *Device) string {
	switch {
	case d.CheckActive() != nil:
		return d.String() + " (removed from the account)"
	case !d.Running():
		return d.String() + " (off)"
	}
	return d.String()
}

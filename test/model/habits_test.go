package model

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/habit"
)

// Some devices never keep running. While such a device is on, its user makes a visit for each operation, and every
// visitInterval to see what is new. Each visit has a process of its own. The ledger counts the device as online all that time,
// so the oracle expects as much of three visits as of a minute of any other device.

// The habits of a device.
const (
	habitRuns     = "runs"
	habitCommands = "commands"
	habitGlances  = "glances"
)

const (
	visitInterval = 20 * time.Second
	// visitPoll is how often a sleeping script looks for visits that are due.
	visitPoll = time.Second
)

// A visit is one command, or one glance at the app.
type visit struct {
	began time.Time
	stop  func()
	ended chan struct{}
}

func (v *visit) isOver() bool {
	select {
	case <-v.ended:
		return true
	default:
		return false
	}
}

// isVisited reports whether d is on, but runs only during visits.
func (d *device) isVisited() bool { return d.stop != nil && d.habit != habitRuns }

// setHabit ends the process of a device that is on. Devices that it links, and those that replace it, inherit its habit.
func setHabit(m *model, c *call) {
	d := c.device
	wasOn := d.stop != nil
	m.halt(d)
	d.habit = c.choice
	if wasOn {
		m.start(d)
	}
}

// startVisits turns on a device that does not keep running.
func (m *model) startVisits(d *device) {
	d.visit = nil
	d.stop = func() {
		if d.visit != nil {
			d.visit.stop()
			<-d.visit.ended
		}
	}
	m.beginVisit(d, habit.Read, nil)
}

// beginVisit waits for the last visit of d, and begins the next in the background. It is the command use, unless d has the app.
func (m *model) beginVisit(d *device, use habit.Use, operation func(context.Context) error) {
	if d.visit != nil {
		<-d.visit.ended
		m.must("close "+d.name, d.Close())
		var err error
		d.Client, err = client.Open(d.config)
		m.must("open "+d.name, err)
	}
	if d.habit == habitGlances {
		use = habit.Glance
	}
	ctx, stop := context.WithCancel(m.t.Context())
	v := &visit{began: time.Now(), stop: stop, ended: make(chan struct{})}
	d.visit = v
	events, file := d.Events(), m.world.ClusterFile()
	go func() {
		defer close(v.ended)
		var beside sync.WaitGroup
		beside.Go(func() { m.watch(ctx, d, events) })
		beside.Go(func() { d.acceptLink(ctx, file) })
		err := use.Run(ctx, d.Client, func() error {
			if operation == nil {
				return nil
			}
			return operation(ctx)
		})
		if errors.Is(err, habit.ErrRunFailed) {
			m.report("run-ended", "%s: %v", d, err)
		}
		stop()
		beside.Wait()
		events.Close()
	}()
}

// holdVisit begins a visit for an operation of d. The visit goes on to its end once release has the operation's result.
func (m *model) holdVisit(d *device, use habit.Use) (release func(error)) {
	result := make(chan error, 1)
	m.beginVisit(d, use, func(ctx context.Context) error {
		select {
		case err := <-result:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return func(err error) { result <- err }
}

// useFor returns the kind of command that carries out an action.
func useFor(act *action) habit.Use {
	if act.name == "send" || act.name == "file" {
		return habit.Send
	}
	return habit.Change
}

// beginDueVisits reports whether any device is visited.
func (m *model) beginDueVisits() (visited bool) {
	for _, d := range filter(m.devices(), (*device).isVisited) {
		visited = true
		if d.visit.isOver() && time.Since(d.visit.began) >= visitInterval {
			m.beginVisit(d, habit.Read, nil)
		}
	}
	return visited
}

// pass lets time pass, in which users visit their devices.
func (m *model) pass(d time.Duration) {
	end := time.Now().Add(d)
	for m.beginDueVisits() && time.Until(end) > visitPoll {
		time.Sleep(visitPoll)
	}
	time.Sleep(time.Until(end))
}

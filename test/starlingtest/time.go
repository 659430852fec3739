package starlingtest

import (
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// Heartbeats and retries cost seconds of real time for each hour, so Advance runs nodes and devices only for awake at the
	// end of each stride. Every restart replays the nodes' logs, so a long time has longer strides.
	awake     = time.Minute
	minStride = 24 * time.Hour
	maxStride = 7 * minStride
	strides   = 14 // if these limits allow

	// electionTime lets restarted nodes elect their leaders.
	electionTime = 10 * time.Second

	// drain is the time that the libraries' probes and idle connections take to end. A bubble must not end before them.
	drain = 5 * time.Minute
)

// Advance lets d pass, for the nodes, the devices and the test. It needs fake time.
//
// To make days cheap, the nodes and devices that are on run for only a minute each day, and for the last minute of d. If d is over
// two weeks they run less often, but at least weekly. They do their due work then, so they do not count as absent. Such a restart
// replaces [Device.Client], as Stop does. For minutes without one, call [time.Sleep].
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	c.must(c.inFakeTime("Advance", func() error {
		if d < 0 {
			return fmt.Errorf("advance the time: %v is negative", d)
		}
		stride := min(max(d/strides, minStride), maxStride)
		for end := time.Now().Add(d); time.Now().Before(end); {
			next := time.Now().Add(min(time.Until(end), stride))
			if time.Until(next) > 2*awake {
				if err := c.pause(next.Add(-awake)); err != nil {
					return fmt.Errorf("advance the time: %w", err)
				}
			}
			time.Sleep(time.Until(next))
		}
		return nil
	}))
}

// pause shuts the running devices and nodes down until a time.
func (c *Cluster) pause(until time.Time) error {
	var paused []*Device
	for _, d := range c.devices {
		if !d.rigged.Running() {
			continue
		}
		if err := d.reopen(); err != nil {
			return err
		}
		paused = append(paused, d)
	}
	var nodes errgroup.Group
	for i, n := range c.embedded.Nodes() {
		if !n.Running {
			continue
		}
		nodes.Go(func() error {
			if err := c.embedded.Stop(i); err != nil {
				return err
			}
			time.Sleep(time.Until(until))
			return c.embedded.Start(i)
		})
	}
	if err := nodes.Wait(); err != nil {
		return err
	}
	time.Sleep(time.Until(until) + electionTime)
	for _, d := range paused {
		d.rigged.Start()
	}
	return nil
}

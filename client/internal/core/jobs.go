package core

import (
	"time"

	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
)

// NewRunner returns a runner of jobs for this device.
func (c *Core) NewRunner(table []*jobs.Job) *jobs.Runner {
	write := func(f func(*store.Tx)) error {
		return c.UpdateLazy(func(tx *store.Tx, _ *Effects) error {
			f(tx)
			return tx.Err()
		})
	}
	online := func() (bool, error) {
		if err := c.Keys.CheckActive(""); err != nil {
			return false, err
		}
		return c.Link.Get()
	}
	lag := func() time.Duration { return c.Net.Now().Sub(c.EstimatedTime()) }
	return jobs.New(jobs.Device{View: c.View, Write: write, Now: c.NowMS, Lag: lag, Online: online,
		LinkChanged: c.Link.Changed.Watch, Fatal: StoreFailure, Log: c.Log}, table)
}

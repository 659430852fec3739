package core

import (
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
	return jobs.New(jobs.Device{View: c.View, Write: write, Now: c.NowMS, Online: online, LinkChanged: c.Link.Changed.Watch,
		Fatal: StoreFailure, Log: c.Log}, table)
}

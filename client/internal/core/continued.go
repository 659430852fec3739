package core

import (
	"cmp"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/unixms"
)

// ClusterFile returns Cluster, or the file of a new link that the user has accepted since the profile was opened.
func (c *Core) ClusterFile() *directory.ClusterFile { return cmp.Or(c.succeeded.Load(), c.Cluster) }

// SetClusterFile sets the result of ClusterFile.
func (c *Core) SetClusterFile(file *directory.ClusterFile) {
	c.succeeded.Store(file)
	c.moving.Store(true)
}

// expectsLoss reports, once, that the user has just moved to a cluster that began empty, and needs no notice of that.
func (c *Core) expectsLoss() bool { return c.moving.Swap(false) && c.ContinuedAt() != 0 }

// ContinuedAt returns 0 unless the cluster's link began without the data of the one before. It then returns when that was, or
// the time of a later restore.
func (c *Core) ContinuedAt() unixms.Time {
	d := c.Net.Directory()
	if d == nil || !d.Params.BeganEmpty() {
		return 0
	}
	return d.Params.RestoredAt()
}

// AwaitsLatecomers reports whether accounts may still be on their way to a continued cluster.
func (c *Core) AwaitsLatecomers() bool {
	at := c.ContinuedAt()
	return at != 0 && c.NowMS().Sub(at) < c.LongKeep()+RestoreWindow
}

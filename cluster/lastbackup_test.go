package cluster

import (
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

func TestEveryNodeShowsTheLastBackup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		now := unixms.Of(time.Now())
		for i, age := range []time.Duration{time.Hour, 48 * time.Hour, -time.Hour} {
			if err := c.nodes[i].node.RecordBackup(BackupRecord{SavedAt: now.Add(-age)}); err != nil {
				t.Fatal(err)
			}
		}
		c.nodes[0].crash()
		c.nodes[0].start()
		time.Sleep(10 * time.Second)
		for i, n := range c.nodes {
			if got, want := n.node.Status(t.Context()).LastBackup, now.Add(-time.Hour); got != want {
				t.Errorf("node %d: got %v, want %v", i, got, want)
			}
		}
	})
}

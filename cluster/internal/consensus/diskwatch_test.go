package consensus

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/cluster/internal/disk"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// hangingDisk makes a member's log hang at its first command, until release is closed.
func hangingDisk(m *member, release <-chan struct{}) {
	config := m.config
	m.config = func(cfg *Config) {
		config(cfg)
		cfg.Disk = disk.New(disk.Config{})
		cfg.hooks.store = func(logs []*raft.Log) error {
			if logs[0].Type == raft.LogCommand {
				<-release
			}
			return nil
		}
	}
}

func TestLeaderWhoseDiskHangsHandsOver(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		release := make(chan struct{})
		c := newCluster(t, 3, never)
		bad := c.members[0]
		hangingDisk(bad, release)
		for _, m := range c.members {
			m.start()
		}
		c.bootstrap()
		if c.leader() != bad {
			t.Fatal("the first server does not lead")
		}
		if _, err := bad.group.Propose(t.Context(), []byte("stuck")); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("got %v, want %v", err, ErrOutcomeUnknown)
		}
		c.propose("others go on", others(c, bad)...)
		if bad.group.IsLeader() {
			t.Error("the replica with the hung disk says that it leads")
		}
		if _, err := bad.group.Propose(t.Context(), []byte("x")); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want %v", err, fault.Unavailable)
		}
		close(release)
		c.propose("together")
		c.converge("together")
	})
}

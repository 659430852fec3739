package cluster

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// copyOf stops n and prepares a node on another host with n's key and a copy of its data.
func (c *testCluster) copyOf(t *testing.T, n *testNode) *testNode {
	n.crash()
	time.Sleep(time.Second) // registration serials are milliseconds
	clone := c.newNode()
	addr := clone.cfg.PeerAddr
	clone.cfg = n.cfg
	clone.cfg.PeerAddr, clone.cfg.GossipBind, clone.cfg.Faults = addr, clone.gossip, clone.faults
	clone.cfg.ClientAddrs = []string{addr}
	clone.cfg.Dir = filepath.Join(t.TempDir(), "clone")
	copyDir(t, clone.cfg.Dir, n.cfg.Dir)
	return clone
}

// wantRefused starts a node and checks that it ends with ErrClone.
func (n *testNode) wantRefused(t *testing.T) {
	t.Helper()
	n.start()
	select {
	case err := <-n.done:
		if !errors.Is(err, ErrClone) {
			t.Errorf("the second node ended with %v, want %v", err, ErrClone)
		}
	case <-time.After(time.Minute):
		t.Error("the second node keeps running")
	}
	n.crash()
}

func (c *testCluster) wantListed(t *testing.T, n *testNode) {
	t.Helper()
	time.Sleep(10 * time.Second)
	waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool {
		e, _ := d.Node(n.cfg.id())
		return e.PeerAddr == n.cfg.PeerAddr
	}, "the address")
	c.waitReady()
}

func TestCloneOfARunningNodeIsRefused(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, prepare := range map[string]func(t *testing.T, clone *testNode){
		"with data": func(*testing.T, *testNode) {},
		"only the key": func(t *testing.T, clone *testNode) {
			clone.cfg.Dir = t.TempDir()
			if err := Claim(clone.cfg.Dir, false); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inFakeTime(t, nil, func(t *testing.T, c *testCluster) {
				original := c.nodes[2]
				clone := c.copyOf(t, original)
				prepare(t, clone)
				original.start()
				c.waitReady()
				if reportsProblem(t, c.nodes[0].node, "clone") {
					t.Error("a restart is reported as a clone")
				}
				clone.wantRefused(t)
				c.wantListed(t, original)
				waitProblem(t, c.nodes[0].node, "a clone of this node, configured for \""+clone.cfg.PeerAddr)
			})
		})
	}
}

func TestNodeMovesToAnotherAddressAndItsOldCopyIsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	inFakeTime(t, nil, func(t *testing.T, c *testCluster) {
		old := c.nodes[2]
		moved := c.copyOf(t, old)
		moved.start()
		c.wantListed(t, moved)
		if got := c.nodes[0].node.Status(t.Context()).Problems; len(got) > 0 {
			t.Errorf("after a move: got problems %q, want none", got)
		}
		old.wantRefused(t)
		c.wantListed(t, moved)
	})
}

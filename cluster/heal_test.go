package cluster

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/memnet"
	"github.com/starling-swarm/starling/internal/testenv"
)

// spoilAt overwrites more of a file in place than its parity can restore.
func spoilAt(t *testing.T, path string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(bytes.Repeat([]byte("bad"), 70_000), offset); err != nil {
		t.Fatal(err)
	}
}

// damageFound checks a node's disk, and returns the damage.
func (n *testNode) damageFound(t *testing.T) (damage string) {
	t.Helper()
	if err := n.node.CheckDisk(t.Context(), func(c Checked) { damage += c.Damage }); err != nil {
		t.Fatal(err)
	}
	return damage
}

func TestTwoDamagedReplicasRepairEachOtherWhileTheyServe(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const life = 2 * time.Minute
	for name, find := range map[string]func(t *testing.T, n *testNode){
		"found by the check": func(t *testing.T, n *testNode) { n.damageFound(t) },
		"found by a reader": func(t *testing.T, n *testNode) {
			if missing := missingChunks(t, n.node, 0, largeState); missing > 0 {
				t.Errorf("%d chunks are missing", missing)
			}
		},
		"found when it expires": func(*testing.T, *testNode) { time.Sleep(life) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startForPhotos(t, 2, nil)
				uploadPhotos(t, c.nodes[0].node, 0, largeState, life)
				c.snapshot(t)
				c.network.Shape(memnet.Quality{Delay: 20 * time.Millisecond})
				var before []*swarm.Replica
				for i, n := range c.nodes {
					spoilAt(t, n.mailFiles(t, "segments/*")[0], int64(1+2*i)*mb)
					before = append(before, n.node.swarms.Replica(1))
				}
				for _, n := range c.nodes {
					find(t, n)
				}
				time.Sleep(5 * time.Second)
				newMailbox("alice").genesis(t, c.nodes[0].node)
				for i, n := range c.nodes {
					if damage := n.damageFound(t); damage != "" || n.node.swarms.Replica(1) != before[i] {
						t.Errorf("node %d: got damage %q, or a replica that was closed", i, damage)
					}
				}
				if problems := c.nodes[0].node.Status(t.Context()).Problems; len(problems) > 0 {
					t.Errorf("got problems %v", problems)
				}
			})
		})
	}
}

// A killed node has its newest permanent records in the log and nowhere else, unless it has flushed them.
func TestLastCopyKeepsPermanentRecordsWhenItsLogIsDamaged(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, in := range []string{"certificate", "last message"} {
		t.Run(in, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startForPhotos(t, 1, nil)
				n, m := c.nodes[0], newMailbox("alice")
				m.genesis(t, n.node)
				m.send(t, n.node, 0)
				last := bytes.Repeat([]byte("last message"), 1000)
				if err := m.do(t, n.node, m.own, 0, envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: last}).Err(); err != nil {
					t.Fatal(err)
				}
				n.crash()
				path := n.mailFiles(t, "../raft/log/*.wal")[0]
				b, err := os.ReadFile(path)
				if at := bytes.Index(b, []byte(in)); in == "certificate" {
					b[at] ^= 1
				} else {
					clear(b[at:][:4096]) // as if the write were torn
				}
				if err := errors.Join(err, os.WriteFile(path, b, 0o600)); err != nil {
					t.Fatal(err)
				}
				n.start()
				want := 2
				if in == "last message" {
					want = 1
					n.acceptLoss(t, "was committed")
				}
				c.waitReady()
				if got, lost := len(m.fetch(t, n.node, 0)), hasProblem(t, n.node, "lost with a damaged log"); got != want || lost != (want < 2) {
					t.Errorf("got %d messages and a report of loss %t, want %d", got, lost, want)
				}
			})
		})
	}
}

// acceptLoss expects swarm 1 to stay stopped with a problem that has a text, and accepts the node's copy.
func (n *testNode) acceptLoss(t *testing.T, text string) {
	t.Helper()
	time.Sleep(30 * time.Second)
	if n.node.Ready() == nil || !hasProblem(t, n.node, text) || !hasProblem(t, n.node, "swarmd swarm accept 1 --yes") {
		t.Fatalf("got problems %v, want it stopped with %q", n.node.Status(t.Context()).Problems, text)
	}
	if _, err := n.node.AcceptCopy(t.Context(), 1, false); err != nil {
		t.Fatal(err)
	}
}

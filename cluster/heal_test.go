package cluster

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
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
	testenv.Extended(t)
	t.Parallel()
	const life = 2 * time.Minute
	for name, find := range map[string]func(t *testing.T, n *testNode){
		"found by the check": func(t *testing.T, n *testNode) { n.damageFound(t) },
		"found by a reader": func(t *testing.T, n *testNode) {
			if missing := missingChunks(t, n.node, 0, largeState); missing > 0 {
				t.Errorf("%d chunks are missing", missing)
			}
		},
		"expired unread": func(t *testing.T, n *testNode) {
			time.Sleep(life + 10*time.Second)
			n.c.snapshot(t)
		},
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
	testenv.Extended(t)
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

// flipInLog damages the entry of a node's log that has some bytes.
func (n *testNode) flipInLog(t *testing.T, part []byte) {
	t.Helper()
	for _, path := range n.mailFiles(t, "../raft/log/*.wal") {
		b, err := os.ReadFile(path)
		if at := bytes.Index(b, part); at >= 0 {
			b[at] ^= 1
			if err := errors.Join(err, os.WriteFile(path, b, 0o600)); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatal("the log has no such entry")
}

func TestTwoReplicasSurviveTwoFaults(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	remove := func(t *testing.T, path string) {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
	// Photo 0 has expired, but neither node has flushed that. Photo 1 is in the second segment.
	for name, test := range map[string]struct {
		harm         func(t *testing.T, a, b *testNode)
		accept, lost bool
	}{
		"expired mail on both": {harm: func(t *testing.T, a, b *testNode) {
			spoilAt(t, a.mailFiles(t, "segments/*")[0], 100_000)
			spoilAt(t, b.mailFiles(t, "segments/*")[0], 600_000)
		}},
		"a bit of a log, and the other's segment": {harm: func(t *testing.T, a, b *testNode) {
			a.flipInLog(t, body(0))
			remove(t, b.mailFiles(t, "segments/*")[1])
		}},
		"a whole log, and the other's segment": {accept: true, harm: func(t *testing.T, a, b *testNode) {
			remove(t, a.mailFiles(t, "../raft/log")[0])
			remove(t, b.mailFiles(t, "segments/*")[1])
		}},
		"a whole replica, and the other's segment": {accept: true, lost: true, harm: func(t *testing.T, a, b *testNode) {
			remove(t, filepath.Join(a.cfg.Dir, "swarms"))
			remove(t, b.mailFiles(t, "segments/*")[1])
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := startForPhotos(t, 2, nil)
				a, b, m := c.nodes[0], c.nodes[1], newMailbox("alice")
				for i, life := range []time.Duration{time.Minute, 24 * time.Hour} {
					uploadPhotos(t, a.node, i, i+1, life)
					c.snapshot(t)
				}
				m.genesis(t, a.node)
				m.send(t, a.node, 0)
				time.Sleep(90 * time.Second)
				a.crash()
				b.crash()
				test.harm(t, a, b)
				for _, n := range c.nodes {
					n.start()
					time.Sleep(15 * time.Second)
				}
				if test.accept {
					if _, err := a.node.AcceptCopy(t.Context(), 1, false); err == nil {
						t.Fatal("the worse copy was accepted")
					}
					if _, err := b.node.AcceptCopy(t.Context(), 1, false); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Minute)
				c.waitReady()
				c.holds(t, m, 1)
				for _, n := range c.nodes {
					d, _ := n.node.Directory()
					if missing := missingChunks(t, n.node, 1, 2); (missing > 0) != test.lost || (d.Params.Losses() == 1) != test.lost {
						t.Errorf("got %d chunks missing and %d losses in the directory", missing, d.Params.Losses())
					}
				}
				d, _ := a.node.Directory()
				lie := dirstate.Encode(dirstate.NewLoss(b.cfg.Identity, d, 1, true))
				if _, err := a.node.swarms.ConfirmLoss(b.cfg.id(), lie); !errors.Is(err, fault.Denied) {
					t.Errorf("an intact replica confirms a loss: got %v, want denied", err)
				}
			})
		})
	}
}

func TestDamagedSurvivorOfTwoCanBeAccepted(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startForPhotos(t, 2, nil)
		n := c.nodes[0]
		uploadPhotos(t, n.node, 0, 1, time.Minute)
		uploadPhotos(t, n.node, 1, 2, time.Hour)
		c.snapshot(t)
		time.Sleep(90 * time.Second) // its log has an entry that removes half of the damaged records
		n.crash()
		c.nodes[1].crash()
		spoilAt(t, n.mailFiles(t, "segments/*")[0], photoBytes-100_000)
		n.start()
		time.Sleep(time.Minute)
		if got, err := n.node.AcceptCopy(t.Context(), 1, false); err != nil || !strings.Contains(got.Damage, "1.seg") {
			t.Fatalf("got %+v, %v, want the damaged file named", got, err)
		}
		time.Sleep(time.Minute)
		newMailbox("alice").genesis(t, n.node)
	})
}

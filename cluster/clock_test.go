package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// inFakeTime plays a test in a bubble, with three nodes that have one swarm, on a network in memory. clocks
// are how far ahead theirs are from the start; none: they are right.
func inFakeTime(t *testing.T, clocks []time.Duration, play func(t *testing.T, c *testCluster)) {
	t.Helper()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, func(i int, cfg *Config) {
			cfg.Swarms = 1
			if clocks != nil {
				cfg.Faults.SetClock(clocks[i])
			}
		})
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		play(t, c)
	})
}

// set sets the clocks of nodes.
func set(nodes []*testNode, ahead time.Duration) {
	for _, n := range nodes {
		n.faults.SetClock(ahead)
	}
}

// clockProblems returns what a node's status says of clocks.
func (n *testNode) clockProblems(t *testing.T) (out []string) {
	t.Helper()
	for _, p := range n.node.Status(t.Context()).Problems {
		if strings.Contains(p.What, "clock") {
			out = append(out, p.What)
		}
	}
	return out
}

// Whoever's clock is wrong, by however much: every store is accepted, no message ends early, and once all
// clocks are right again it is at once as if nothing had been.
func TestWrongClocks(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	offsets := []time.Duration{time.Minute, -time.Minute, 2 * time.Hour, -2 * time.Hour, 2 * day, -2 * day,
		365 * day, -365 * day}
	if testing.Short() {
		offsets = []time.Duration{2 * time.Hour, -365 * day}
	}
	for _, who := range []struct {
		name string
		pick func(c *testCluster, m *mailbox) []*testNode
	}{
		{"leader", func(c *testCluster, m *mailbox) []*testNode { return c.replicasOf(m)[:1] }},
		{"follower", func(c *testCluster, m *mailbox) []*testNode { return c.replicasOf(m)[2:] }},
		{"signer that leads", func(c *testCluster, _ *mailbox) []*testNode {
			i := slices.IndexFunc(c.nodes,
				func(n *testNode) bool { return n.node.dir.Replica().Raft().IsLeader() })
			return c.nodes[i:][:1]
		}},
		{"majority", func(c *testCluster, m *mailbox) []*testNode { return c.replicasOf(m)[:2] }},
		{"all", func(c *testCluster, _ *mailbox) []*testNode { return c.nodes }},
	} {
		t.Run(who.name, func(t *testing.T) {
			testenv.LongExcept(t, "leader", "majority")
			t.Parallel()
			inFakeTime(t, nil, func(t *testing.T, c *testCluster) {
				m := newMailbox("alice")
				m.genesis(t, c.nodes[0].node)
				for i, off := range offsets {
					m.meetWrongClocks(t, c, who.pick(c, m), off, 1000*i)
				}
			})
		})
	}
}

// meetWrongClocks is one case of the table.
func (m *mailbox) meetWrongClocks(t *testing.T, c *testCluster, wrong []*testNode, off time.Duration, i int) {
	t.Helper()
	send := func(n *testNode) envelope.Seq { i++; return m.send(t, n.node, i) }
	const life = time.Minute
	begin, name := time.Now(), fmt.Sprintf("clocks of %d nodes %s ahead", len(wrong), off)
	short := envelope.Store{Namespace: envelope.Inbox, TTL: uint32(life / time.Second),
		Body: fmt.Append(nil, off)}
	if err := m.do(t, c.nodes[0].node, m.own, 0, short).Err(); err != nil {
		t.Fatal(err)
	}
	has := func(n *testNode) bool {
		return slices.ContainsFunc(m.fetch(t, n.node, 0),
			func(e envelope.Envelope) bool { return string(e.Body) == string(short.Body) })
	}
	set(wrong, off)
	for range 5 {
		for _, n := range c.nodes {
			if len(wrong) > 1 { // clients go by the nodes' time
				n.node.clock.Recompare(t.Context(), 0)
				m.ahead = time.Until(n.node.now())
			}
			send(n)
		}
		time.Sleep(10 * time.Second)
	}
	if len(wrong) == 1 {
		if r := wrong[0].node.swarms.Replica(1); r.Raft().IsLeader() ||
			wrong[0].node.dir.Replica().Raft().IsLeader() {
			t.Errorf("%s: it leads", name)
		}
	}
	for _, n := range c.nodes {
		if len(wrong) > 1 {
			m.ahead = time.Until(n.node.now())
		}
		if !has(n) {
			t.Errorf("%s: a message that lives for %s is gone after %s", name, life, time.Since(begin))
		}
		reported := strings.Join(n.clockProblems(t), "\n")
		// Where most clocks are wrong nobody can tell, but that they leapt.
		want := clock.FormatOffset(off) + " the other"
		if len(wrong) > 1 {
			want = "no such time has passed"
		}
		if (len(wrong) == 1 || off > time.Minute) && !strings.Contains(reported, want) {
			t.Errorf("%s: status says %q, want %q", name, reported, want)
		}
	}

	set(wrong, 0)
	m.ahead = 0
	for _, n := range c.nodes {
		e := m.fetch(t, n.node, send(n))
		if at := e[len(e)-1].StoredAt.Time(); time.Since(at).Abs() > swarm.ClockTolerance {
			t.Errorf("%s, and right again: a message is stored at %s, want %s", name, at, time.Now())
		}
	}
	time.Sleep(time.Until(begin.Add(life + 10*time.Second)))
	send(c.nodes[0])
	for _, n := range c.nodes {
		if has(n) {
			t.Errorf("%s, and right again: a message that lives for %s is there after %s", name, life,
				time.Since(begin))
		}
		if reported := n.clockProblems(t); len(reported) > 0 {
			t.Errorf("%s, and right again: status says %q", name, reported)
		}
		if ahead := time.Until(n.node.swarms.Replica(1).Store().Clock().Time()); ahead > 2*clock.PaceSlack {
			t.Errorf("%s: the swarm's clock is %s ahead", name, ahead)
		}
		if d, _ := n.node.Directory(); time.Since(d.IssuedAt.Time()) < -time.Second {
			t.Errorf("%s, and right again: the directory is dated %s", name, d.IssuedAt.Time())
		}
	}
}

// Clocks that are wrong when a cluster begins make its swarm's clock wrong. Mail is kept for longer then, and
// that is all: nobody is refused once they are right.
func TestClocksThatWereWrongFromTheStart(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for _, tc := range []struct {
		name   string
		clocks []time.Duration
		ahead  time.Duration // the swarm's clock, when all are right
		says   string
	}{
		{"one", []time.Duration{year, 0, 0}, 0, ""},
		{"all, ahead", []time.Duration{2 * time.Hour, 2 * time.Hour, 2 * time.Hour}, 2 * time.Hour,
			"s ahead of the nodes'"},
		{"all, behind", []time.Duration{-year, -year, -year}, -year, "no such time has passed"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			inFakeTime(t, tc.clocks, func(t *testing.T, c *testCluster) {
				m := newMailbox("alice")
				m.ahead = tc.clocks[1]
				m.genesis(t, c.nodes[0].node)
				set(c.nodes, 0)
				m.ahead = 0
				for i, n := range c.nodes {
					if got := m.fetch(t, n.node,
						m.send(t, n.node, i)); time.Since(got[i].StoredAt.Time()) > time.Minute {
						t.Errorf("message %d is stored at %s, want %s", i, got[i].StoredAt.Time(), time.Now())
					}
				}
				time.Sleep(time.Minute)
				for i := range c.nodes {
					m.send(t, c.nodes[i].node, 10+i)
				}
				var reported []string
				for _, n := range c.nodes {
					ahead := time.Until(n.node.swarms.Replica(1).Store().Clock().Time())
					if (ahead - tc.ahead).Abs() > 2*time.Minute {
						t.Errorf("the swarm's clock is %s ahead, want %s", ahead, tc.ahead)
					}
					reported = n.clockProblems(t)
				}
				if len(reported) > 1 || !strings.Contains(strings.Join(reported, ""), tc.says) ||
					tc.says == "" && len(reported) > 0 {
					t.Errorf("status says %q, want %q", reported, tc.says)
				}

				// Time in which no node ran counts, too.
				for _, n := range c.nodes {
					n.crash()
				}
				time.Sleep(3 * time.Hour)
				for _, n := range c.nodes {
					n.start()
				}
				c.waitReady()
				last := m.send(t, c.nodes[0].node, 99)
				for _, n := range c.nodes {
					if got := m.fetch(t, n.node, last); tc.ahead <= 0 && len(got) != 1 {
						t.Errorf("%d messages that live for an hour are there after three, want the last",
							len(got))
					}
					if reported := n.clockProblems(t); len(reported) > 0 {
						t.Errorf("later: status says %q", reported)
					}
				}
			})
		})
	}
}

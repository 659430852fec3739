package circuit

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestRefusedGuardIsLeftAndFoundAgain(t *testing.T) {
	testenv.Slow(t)
	bubble(t, func(t *testing.T, net *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, net, 7, []int{0, 1, 2}, []int{2, 3, 4})
		m := c.mailboxIn(1, 1)
		dir := t.TempDir()
		n, stop := c.connect(dir, c.mailboxIn(0, 1), over)
		_, path, err := n.Do(within(t), "send", m, storeOf(m, "1"), unsigned)
		if err != nil {
			t.Fatal(err)
		}
		guard := path[0]
		stop()
		// Over restarts the guard stays.
		for i := range 5 {
			n, stop = c.connect(dir, c.mailboxIn(0, 1), over)
			if _, path, err = n.Do(within(t), "send", m, storeOf(m, fmt.Sprint(i)), unsigned); err != nil {
				t.Fatal(err)
			}
			if path[0] != guard {
				t.Fatalf("guard %s after a restart, want %s", path[0].Short(), guard.Short())
			}
			stop()
		}
		c.crash(c.node(guard))
		n, stop = c.connect(dir, c.mailboxIn(0, 1), over)
		if _, path, err = n.Do(within(t), "send", m, storeOf(m, "2"), unsigned); err != nil {
			t.Fatal(err)
		}
		if path[0] == guard {
			t.Fatal("the guard that crashed is on the path")
		}
		stop()
		c.start(c.node(guard))
		c.publish(nil)
		time.Sleep(guardRetryMin)
		n, _ = c.connect(dir, c.mailboxIn(0, 1), over)
		if _, path, err = n.Do(within(t), "send", m, storeOf(m, "3"), unsigned); err != nil {
			t.Fatal(err)
		}
		if path[0] != guard {
			t.Errorf("guard %s after the first one came back, want %s", path[0].Short(), guard.Short())
		}
	})
}

func TestOneFailingMiddleNeverMovesTheGuard(t *testing.T) {
	bubble(t, func(t *testing.T, net *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, net, 8, []int{0, 1, 2}, []int{2, 3, 4})
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
		_, path, err := n.Do(within(t), "send", m, storeOf(m, "1"), unsigned)
		if err != nil {
			t.Fatal(err)
		}
		c.crash(c.node(path[1]))
		for i := range 20 {
			k := key{purpose: fmt.Sprint("circuit ", i), mailbox: m}
			l, err := n.circuit(within(t), k)
			if err != nil {
				continue // this one met the node that crashed
			}
			if l.path.Guard != path[0] {
				t.Fatalf("circuit %d has guard %s, want %s", i, l.path.Guard.Short(), path[0].Short())
			}
		}
	})
}

// A guard that says of every middle but one that it is out of reach tries to choose the path. The client
// believes it once and then leaves it. Meanwhile it may draw that one middle by chance, for a few circuits.
func TestLyingGuardCannotSteerThePath(t *testing.T) {
	testenv.Slow(t)
	bubble(t, func(t *testing.T, net *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, net, 12, []int{0, 1, 2}, []int{2, 3, 4})
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
		_, path, err := n.Do(within(t), "send", m, storeOf(m, "1"), unsigned)
		if err != nil {
			t.Fatal(err)
		}
		liar := c.node(path[0])
		var accomplice ident.NodeID
		for _, node := range c.nodes[5:] {
			if !slices.Contains(path[:], node.id) && !slices.Contains(n.state.middles(), node.id) {
				accomplice = node.id
			}
		}
		c.mu.Lock()
		liar.refuse = func(id ident.NodeID) bool { return id != accomplice }
		c.mu.Unlock()
		steered := 0
		for i := range 10 {
			_, path, err := n.Do(within(t), fmt.Sprint("purpose ", i), m, storeOf(m, fmt.Sprint(i)), unsigned)
			if err != nil {
				t.Fatal(err)
			}
			if path[0] == liar.id {
				steered++
			}
		}
		if steered > 5 {
			t.Errorf("%d of 10 circuits go through the liar, to the middle that it wants", steered)
		}
	})
}

func TestGuardCutOffFromTheOthersIsPassedBy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, func(t *testing.T, net *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, net, 8, []int{0, 1, 2}, []int{2, 3, 4})
		m := c.mailboxIn(1, 1)
		n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
		_, path, err := n.Do(within(t), "send", m, storeOf(m, "1"), unsigned)
		if err != nil {
			t.Fatal(err)
		}
		guard := path[0]
		c.mu.Lock()
		c.node(guard).mute = true
		c.mu.Unlock()
		for i := range 3 { // the second guard helps out, then the first is passed over
			_, path, err = n.Do(within(t), fmt.Sprint("purpose ", i), m, storeOf(m, fmt.Sprint(i)), unsigned)
			if err != nil {
				t.Fatal(err)
			}
			if slices.Contains(path[:], guard) {
				t.Fatalf("circuit %d goes through the guard that reaches nobody", i)
			}
		}
	})
}

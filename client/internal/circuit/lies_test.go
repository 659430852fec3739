package circuit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter/onion"
	"github.com/starling-swarm/starling/onionrouter/paths"
)

// lie returns what a node sends back on a circuit in the place of a frame, of which nth is 0 for the answer
// to the create packet. errHush: nothing more ever comes; any other error ends the stream.
type lie func(nth int, frame []byte) ([]byte, error)

var errHush = errors.New("silence")

// through is the connection from one node to another, either of which may lie.
type through struct {
	grpc.ClientConnInterface
	c    *testCluster
	from *testNode
	to   ident.NodeID
}

func (t through) NewStream(ctx context.Context, d *grpc.StreamDesc, method string,
	o ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := t.ClientConnInterface.NewStream(ctx, d, method, o...)
	t.c.mu.Lock()
	defer t.c.mu.Unlock()
	l := t.c.node(t.to).lie
	if l == nil {
		l = t.from.spoils
	}
	if l != nil && err == nil {
		return &liedTo{ClientStream: s, lie: l}, nil
	}
	return s, err
}

type liedTo struct {
	grpc.ClientStream
	lie lie
	nth int
}

func (s *liedTo) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return err
	}
	codec := encoding.GetCodecV2("starling-cell")
	truth, err := codec.Marshal(m)
	if err != nil {
		return err
	}
	frame, err := s.lie(s.nth, truth.Materialize())
	s.nth++
	if errors.Is(err, errHush) {
		<-s.Context().Done()
	}
	if err != nil {
		return err
	}
	return codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(frame)}, m)
}

// used returns how many bytes of a frame lie before the zeros at its end.
func used(frame []byte) int {
	n := len(frame)
	for n > 0 && frame[n-1] == 0 {
		n--
	}
	return n
}

// from makes a lie that begins with the nth frame.
func from(nth int, change func([]byte) ([]byte, error)) lie {
	return func(i int, frame []byte) ([]byte, error) {
		if i < nth {
			return frame, nil
		}
		return change(frame)
	}
}

func noise(frame []byte) ([]byte, error)      { rand.Read(frame); return frame, nil }
func fitting(frame []byte) ([]byte, error)    { rand.Read(frame[:used(frame)]); return frame, nil }
func wrongTag(frame []byte) ([]byte, error)   { frame[used(frame)-1] ^= 1; return frame, nil }
func wrongShare(frame []byte) ([]byte, error) { clear(frame[:32]); return frame, nil }
func short(frame []byte) ([]byte, error)      { return frame[:100], nil }
func end([]byte) ([]byte, error)              { return nil, errors.New("ended") }
func hush([]byte) ([]byte, error)             { return nil, errHush }

// lies is everything that a node behind the guard can do to a circuit and to what is asked on it. What only a
// storage node can say a relay says too: to those whose mailboxes it has.
var lies = []struct {
	name string
	tell func(liar *testNode)
}{
	{"noise for the answer to a create packet", as(from(0, noise))},
	{"noise of the right length", as(from(0, fitting))},
	{"an answer with a wrong tag", as(from(0, wrongTag))},
	{"an answer with a share that gives no key", as(from(0, wrongShare))},
	{"a frame of no size that fits", as(from(0, short))},
	{"no answer to a create packet", as(from(0, hush))},
	{"an early end", as(from(0, end))},
	{"noise for cells", as(from(1, noise))},
	{"cells with a wrong tag", as(from(1, wrongTag))},
	{"silence on a circuit that stands", as(from(1, hush))},
	{"an early end of a circuit that stands", as(from(1, end))},
	{"the claim that nobody is in reach", func(liar *testNode) {
		liar.refuse = func(ident.NodeID) bool { return true }
	}},
	{"the refusal of every part", func(liar *testNode) { liar.idle = true }},
	{"garbage for the answer to a request", says([]byte("garbage"))},
	{"no answer to a request but the end of its stream", says([]byte{})},
	{"unavailable for ever", says(refusal(fault.New(fault.Unavailable, "", "no leader")))},
	{"a wrong swarm for ever", says(refusal(&fault.Error{Kind: fault.WrongSwarm, Version: 1 << 40}))},
}

func as(l lie) func(*testNode) { return func(liar *testNode) { liar.lie = l } }

func says(answer []byte) func(*testNode) { return func(liar *testNode) { liar.says = answer } }

// change changes what a node says from now on.
func (c *testCluster) change(n *testNode, do func(*testNode)) {
	c.mu.Lock()
	was := n.idle
	do(n)
	c.mu.Unlock()
	if n.idle != was {
		c.crash(n)
		c.start(n)
		time.Sleep(time.Minute) // the others connect to it again
	}
}

// TestOneLyingHopCannotForceAGuardChange plays every lie with a liar that stores the mailbox and with one
// that only relays.
func TestOneLyingHopCannotForceAGuardChange(t *testing.T) {
	testenv.Extended(t)
	for kind, among := range map[string][2]int{"storage node": {3, 6}, "relay": {6, 9}} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // connections run out
				net := memnet.New(1)
				c := startClusterOn(t, net, 9, []int{0, 1, 2}, []int{3, 4, 5})
				for _, l := range lies {
					if err := c.underLie(net, c.nodes[among[0]:among[1]], l.tell); err != nil {
						t.Errorf("%s: %v", l.name, err)
					}
				}
			})
		})
	}
}

// underLie lets a new client find its guard, and one node, that is not it, lie from then on. The client makes
// its circuits four at a time, each for a request that has to be answered.
func (c *testCluster) underLie(net *memnet.Network, among []*testNode, tell func(*testNode)) error {
	n, stop := c.connect(c.t.TempDir(), c.mailboxIn(0, 1),
		func(cfg *Config) { cfg.Dial = net.Host("client").DialContext })
	defer stop()
	m := c.mailboxIn(1, 1)
	send := func(purpose string) (ident.NodeID, error) {
		_, path, err := n.Do(within(c.t), purpose, m, storeOf(m, "x"), unsigned)
		return path[0], err
	}
	guard, err := send("first")
	if err != nil {
		return err
	}
	liar := among[slices.IndexFunc(among, func(n *testNode) bool { return n.id != guard })]
	c.change(liar, tell)
	defer c.change(liar, func(n *testNode) { n.lie, n.refuse, n.says, n.idle = nil, nil, nil, false })
	var circuits errgroup.Group
	circuits.SetLimit(4)
	for i := range 64 {
		circuits.Go(func() error {
			got, err := send(fmt.Sprint("purpose ", i))
			if err == nil && got != guard {
				err = fmt.Errorf("circuit %d has guard %s, want %s", i, got.Short(), guard.Short())
			}
			return err
		})
	}
	err = circuits.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil && (len(n.guards) != 1 || len(n.penalties) != 0) {
		err = fmt.Errorf("connected to %d guards, passing over %d, want 1 and 0", len(n.guards),
			len(n.penalties))
	}
	return err
}

// timed has a request answered. It returns the way that this took, and how long.
func timed(t *testing.T, n *Network, purpose string, m ident.MailboxID) (ident.Path, time.Duration) {
	t.Helper()
	began := time.Now()
	_, path, err := n.Do(within(t), purpose, m, storeOf(m, purpose), unsigned)
	if err != nil {
		t.Fatal(err)
	}
	return path, time.Since(began)
}

// TestIsolatedGuardCostsTwoSecondsInTotal has a guard that takes connections and every create packet,
// and reaches no middle.
func TestIsolatedGuardCostsTwoSecondsInTotal(t *testing.T) {
	bubble(t, func(t *testing.T, net *memnet.Network, over func(*Config)) {
		c := startClusterOn(t, net, 8, []int{0, 1, 2}, []int{2, 3, 4})
		m := c.mailboxIn(1, 1)
		n, stop := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
		defer stop()
		path, _ := timed(t, n, "first", m)
		guard := path[0]
		c.change(c.node(guard), func(n *testNode) { n.mute = true })
		if next, took := timed(t, n, "second", m); next[0] == guard || took > time.Second {
			t.Errorf("the second guard helped out: %v, after %s, want within a second", next[0] != guard, took)
		}
		time.Sleep(1300 * time.Millisecond) // both circuits through the first guard have failed
		if next, took := timed(t, n, "third", m); next[0] == guard || took > 100*time.Millisecond {
			t.Errorf("the first guard is passed over: %v, after %s; want that at once", next[0] != guard, took)
		}
	})
}

// TestGuardThatLosesEveryCircuitIsReplaced has a guard that builds every circuit, and spoils or keeps back what
// comes on it afterwards.
func TestGuardThatLosesEveryCircuitIsReplaced(t *testing.T) {
	testenv.Slow(t)
	for name, change := range map[string]func([]byte) ([]byte, error){"noise": noise, "silence": hush} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, net *memnet.Network, over func(*Config)) {
				c := startClusterOn(t, net, 8, []int{0, 1, 2}, []int{2, 3, 4})
				m := c.mailboxIn(1, 1)
				n, stop := c.connect(t.TempDir(), c.mailboxIn(0, 1), over)
				defer stop()
				path, _ := timed(t, n, "send", m)
				guard := path[0]
				c.change(c.node(guard), func(n *testNode) { n.spoils = from(1, change) })
				var late time.Duration
				for range 120 {
					n.retireAll()
					got, took := timed(t, n, "send", m)
					late += took
					if got[0] == guard {
						t.Fatal("the guard served a request")
					}
					time.Sleep(5 * time.Second)
				}
				if late > time.Minute {
					t.Errorf("120 requests in ten minutes waited %s in all, want a minute at most", late)
				}
			})
		})
	}
}

// retireAll has the next requests make circuits of their own.
func (n *Network) retireAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.pool {
		if s.c != nil {
			s.c.life = 0
		}
	}
}

// TestOneStorageNodeTouchesNoRelay loses circuits at one replica, then at another.
func TestOneStorageNodeTouchesNoRelay(t *testing.T) {
	n := &Network{avoided: map[nodeRole]avoidance{}, losses: map[ident.NodeID]*losses{}}
	p := paths.Path{Guard: ident.NodeID{1}, Middle: ident.NodeID{2}, Exit: ident.NodeID{3}, Storage: ident.NodeID{4}}
	relays := func() (out []nodeRole) {
		return slices.DeleteFunc(n.avoidedNow(),
			func(p nodeRole) bool { return p.role == directory.RoleStorage })
	}
	for range 20 {
		n.lost("send", p, onion.Hops)
	}
	if got := relays(); len(got) > 0 {
		t.Errorf("a storage node has %v kept off new paths, want no relay", got)
	}
	p.Storage = ident.NodeID{5}
	n.lost("send", p, onion.Hops)
	if got := relays(); !slices.Equal(got, []nodeRole{asRelay(p.Exit)}) {
		t.Errorf("got %v, want the exit that two storage nodes seem to answer nothing", got)
	}
}

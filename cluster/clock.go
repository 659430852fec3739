package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/peers"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/internal/wire"
)

const (
	clockAgree = 30 * time.Second // how far clocks may lie apart that agree
	clockStep  = time.Second      // by how much a clock was set, at least
	// Between two comparisons of clocks: while some differ or this one was set, and otherwise.
	clockSoon, clockLater = 5 * time.Second, time.Minute
)

// clock is what a node takes for the time. Its machine's clock may be wrong, and be set at any moment; so it
// goes by the median of a majority of the cluster's nodes that agree, and between two comparisons by its
// monotonic clock.
type clock struct {
	wall func() time.Time // the machine's

	mu       sync.Mutex
	at       time.Time        // of the last comparison in which a majority agreed, with its monotonic reading
	time     time.Time        // of the majority then; zero: there was none
	ahead    time.Duration    // of this machine's clock then
	leapt    time.Time        // when the majority's clocks were set, last
	leap     time.Duration    // by how much
	agreeing []ident.NodeID   // whose clocks agreed
	differ   error            // why the last comparison came to nothing; nil: it did not
	all      bool             // those that answered agreed
	begun    int              // the number of the comparison under way, or of the last one
	done     int              // and of the last one that ended; 0: none yet
	last     time.Time        // when that was
	compared notify.Broadcast // fired then
	wanted   chan struct{}    // asks for one
}

func newClock(wall func() time.Time) *clock {
	return &clock{wall: func() time.Time { return wall().Round(0) },
		wanted: make(chan struct{}, 1)}
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nowLocked()
}

func (c *clock) nowLocked() time.Time {
	if c.time.IsZero() {
		return c.wall()
	}
	return c.time.Add(time.Since(c.at))
}

// offset returns how far the machine's clock is ahead of a majority's; known: there was one.
func (c *clock) offset() (ahead time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wall().Sub(c.nowLocked()), !c.time.IsZero()
}

// times returns the time and, where clocks were set a moment ago, what it was before: other nodes may not
// have noticed yet.
func (c *clock) times() []unixms.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.nowLocked()
	if !c.leapt.IsZero() && time.Since(c.leapt) < 2*clockSoon {
		return []unixms.Time{unixms.Of(now), unixms.Of(now.Add(-c.leap))}
	}
	return []unixms.Time{unixms.Of(now)}
}

// isWrong reports whether the machine's clock is too far off for the node to lead.
func (c *clock) isWrong() bool {
	ahead, _ := c.offset()
	return ahead.Abs() > clockAgree
}

// wasSet reports whether somebody set the machine's clock since the last comparison.
func (c *clock) wasSet() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.time.IsZero() && (c.wall().Sub(c.nowLocked())-c.ahead).Abs() > clockStep
}

// wait returns once a majority has agreed about the time or, if that need not be, clocks were compared.
func (c *clock) wait(ctx context.Context, majority bool) error {
	for {
		c.mu.Lock()
		compared, done, err := c.compared.Watch(), !c.time.IsZero() || !majority && c.done > 0, c.differ
		c.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-compared:
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, "compare clocks", err)
		}
	}
}

// recompare waits for a comparison of clocks that begins from now on, at the earliest rest after the last one:
// somebody has another time than this node, and any clock may just have been set.
func (c *clock) recompare(ctx context.Context, rest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, rest+2*peers.Timeout)
	defer cancel()
	c.mu.Lock()
	begun, last := c.begun, c.last
	c.mu.Unlock()
	retry.Wait(ctx, nil, rest-time.Since(last))
	for ctx.Err() == nil {
		c.mu.Lock()
		compared, done := c.compared.Watch(), c.done > begun
		c.mu.Unlock()
		if done {
			return
		}
		notify.Wake(c.wanted)
		select {
		case <-compared:
		case <-ctx.Done():
		}
	}
}

// update notes how far the clocks of nodes are ahead of this machine's, which showed wall at an instant. It
// reports whether all agree.
func (c *clock) update(ahead map[ident.NodeID]time.Duration, nodes int, at, wall time.Time) bool {
	var sorted []time.Duration
	for _, d := range ahead {
		sorted = append(sorted, d)
	}
	slices.Sort(sorted)
	median := sorted[(len(sorted)-1)/2]
	var right []ident.NodeID
	for id, d := range ahead {
		if (d - median).Abs() <= clockAgree {
			right = append(right, id)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.differ, c.all = nil, len(right) == len(ahead)
	if len(right) > nodes/2 {
		if leap := wall.Add(median).Sub(c.nowLocked()) + time.Since(at); !c.time.IsZero() && leap.Abs() > clockAgree {
			c.leapt, c.leap = time.Now(), leap
		}
		c.at, c.time, c.ahead, c.agreeing = at, wall.Add(median), -median, right
	} else {
		c.differ = fault.New(fault.Unavailable, "compare clocks", "%d of %d nodes agree within %s, want %d",
			len(right), nodes, clockAgree, nodes/2+1)
	}
	c.done, c.last = c.begun, time.Now()
	c.compared.Fire()
	return c.differ == nil && c.all
}

// now is the time, as far as this node knows.
func (n *Node) now() time.Time { return n.clock.now() }

// Now returns the time as a majority of the nodes has it, or as this machine does as long as none has agreed.
func (n *Node) Now() time.Time { return n.now() }

// watchClock compares clocks for as long as the node runs.
func (n *Node) watchClock(ctx context.Context) error {
	pause := 10 * time.Millisecond
	for ctx.Err() == nil {
		viewed := n.view.Changes()
		if n.compareClocks(ctx) {
			n.clock.waitNextRound(ctx)
			continue
		}
		select {
		case <-viewed:
		case <-n.clock.wanted:
		case <-time.After(pause):
		case <-ctx.Done():
		}
		pause = min(2*pause, clockSoon)
	}
	return nil
}

// waitNextRound returns when it is time for another comparison, after one in which all clocks agreed.
func (c *clock) waitNextRound(ctx context.Context) {
	for began := time.Now(); time.Since(began) < clockLater && !c.wasSet(); {
		select {
		case <-c.wanted:
			return
		case <-time.After(clockSoon):
		case <-ctx.Done():
			return
		}
	}
}

// compareClocks asks the other nodes for the time, and reports whether all nodes of the cluster have the
// same.
func (n *Node) compareClocks(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	nodes, complete := n.view.SignerNodes(), false
	if d, _ := n.view.Current(); d != nil {
		complete = len(d.Swarms) > 0 // before that more nodes are to come
		for i := range d.Nodes {
			if id := d.Nodes[i].ID; d.Nodes[i].State != directory.Removed && !slices.Contains(nodes, id) {
				nodes = append(nodes, id)
			}
		}
	}
	n.clock.mu.Lock()
	n.clock.begun++
	n.clock.mu.Unlock()
	at, wall := time.Now(), n.clock.wall()
	answers := n.peers.Ask(ctx, nodes, func(p wire.Peer, ctx context.Context) (*wire.NodeStatus, error) {
		asked := time.Since(at)
		a, err := p.BriefStatus(ctx)
		if err == nil { // it looked at its clock half way between question and answer
			a.Now = a.Now.Add(-(asked + time.Since(at)) / 2)
		}
		return a, err
	})
	ahead := map[ident.NodeID]time.Duration{n.id: 0}
	for id, a := range answers {
		ahead[id] = a.Now.Sub(wall)
	}
	return n.clock.update(ahead, len(nodes), at, wall) && complete
}

// yieldIfClockWrong gives a group that this node leads to a replica whose clock is right, if this node's is not. Where
// there is none the node goes on: it stamps the majority's time. It reports whether another leads.
func (n *Node) yieldIfClockWrong(ctx context.Context, g *consensus.Group) bool {
	if n.clock.isWrong() {
		n.clock.recompare(ctx, 0) // it may just have been set right, or the others'
	}
	if !n.clock.isWrong() {
		return false
	}
	n.clock.mu.Lock()
	right := n.clock.agreeing
	n.clock.mu.Unlock()
	servers, _, err := g.Servers()
	if err != nil {
		return false
	}
	for _, s := range servers {
		if !s.NonVoter && s.ID.Node != n.id && slices.Contains(right, s.ID.Node) &&
			g.TransferLeadershipTo(ctx, s.ID.Node) == nil {
			return true
		}
	}
	return false
}

// clockProblems says what is wrong with this node's clock, and with those of the swarms that it leads.
func (n *Node) clockProblems(led []*replica) (out []string) {
	say := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	n.clock.mu.Lock()
	differ, all := n.clock.differ, n.clock.all
	n.clock.mu.Unlock()
	if ahead, _ := n.clock.offset(); ahead.Abs() > clockAgree {
		say("its clock is %s the other nodes': set it (timedatectl set-ntp true); until then it goes by theirs "+
			"and leads nothing", aheadOf(ahead))
	} else if differ != nil && !all {
		say("nobody can say whose clock is right: %v: set all clocks (timedatectl set-ntp true)", differ)
	}
	now := unixms.Of(n.now())
	for _, r := range led {
		if ahead := r.store.Clock().Sub(now); ahead > clockAgree {
			say("the clock of swarm %s is %s the nodes', since theirs were wrong: it stands still until they "+
				"have caught up; mail is kept for longer, and nothing needs to be done", r.id, aheadOf(ahead))
		}
		if leap := r.fsm.pace.leap(now); leap > clockAgree {
			say("the nodes' clocks are %s that of swarm %s, though no such time has passed: if they are wrong, "+
				"set them within a day; then mail ends by them", aheadOf(leap), r.id)
		}
	}
	return out
}

// aheadOf says how far a clock is off, for "... the others'".
func aheadOf(d time.Duration) string {
	if d < 0 {
		return fmt.Sprintf("%d s behind", int64(-d.Round(time.Second)/time.Second))
	}
	return fmt.Sprintf("%d s ahead of", int64(d.Round(time.Second)/time.Second))
}

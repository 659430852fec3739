package cluster

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/cluster/internal/swarm"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// halves reports whether the only swarm was split.
func halves(d *directory.Directory) bool {
	return d.Moving == nil && len(d.Slots) == 2 && d.Slots[1].First == ident.SlotCount/2
}

// TestSlotsMoveUnderAStreamOfStores splits a swarm and merges the halves while mailboxes get messages without
// a pause.
func TestSlotsMoveUnderAStreamOfStores(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, func(_ int, c *Config) { c.Swarms, c.tidyAfter = 1, 1 })
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		defer writers.Wait()
		defer stop()
		var nodes sync.Map
		for _, n := range c.nodes {
			nodes.Store(n.node.ID(), n.node)
		}
		// so that stores overlap the steps of a move
		c.network.Shape(memnet.Quality{Delay: 2 * time.Millisecond})
		first := c.nodes[0].node
		var boxes []*mailbox
		stored := make([]int, 6)
		slowest := make([]time.Duration, len(stored))
		for i := range stored {
			m := newMailbox(fmt.Sprint("slot box ", i))
			m.genesis(t, first)
			boxes = append(boxes, m)
			writers.Go(func() {
				for ; ctx.Err() == nil; stored[i]++ {
					began := time.Now()
					m.storeAnywhere(t, first, &nodes, stored[i])
					slowest[i] = max(slowest[i], time.Since(began))
					time.Sleep(time.Duration(10+i) * time.Millisecond)
				}
			})
		}
		for _, o := range []struct {
			what string
			Order
			done func(*directory.Directory) bool
		}{
			{"split", Order{Verb: Split, Slots: Transfer{From: 1}}, halves},
			{"merge", Order{Verb: Merge, Slots: Transfer{From: 1, To: 2}},
				func(d *directory.Directory) bool {
					return d.Moving == nil && len(d.Swarms) == 1 && d.Swarms[0].ID == 2
				}},
		} {
			began := time.Now()
			if err := c.order(o.Order); err != nil {
				t.Fatal(err)
			}
			waitFor(t, first, o.done, o.what)
			t.Logf("%s after %v", o.what, time.Since(began))
		}
		stop()
		writers.Wait()
		t.Logf("stored %v, slowest %v", stored, slowest)
		time.Sleep(10 * time.Second) // the other nodes get the directory later than the first
		for i, m := range boxes {
			c.holds(t, m, stored[i])
		}
	})
}

// TestSlotsMoveWhicheverNodeCrashes kills a node at each step of a move: the leader of the swarm that has the slots,
// of the one that gets them, and of the directory. The move goes on or starts again, and no slot is taken by
// two swarms.
func TestSlotsMoveWhicheverNodeCrashes(t *testing.T) {
	t.Parallel()
	steps := map[string]func(d *directory.Directory) bool{
		"before": func(d *directory.Directory) bool { return d.Moving != nil },
		"frozen": func(d *directory.Directory) bool { return d.Moving != nil && d.Moving.Frozen },
		"given":  func(d *directory.Directory) bool { return len(d.Slots) == 2 },
	}
	leads := func(id ident.SwarmID) func(n *Node) bool {
		return func(n *Node) bool { r := n.swarms.Replica(id); return r != nil && r.Raft().IsLeader() }
	}
	victims := map[string]func(n *Node) bool{
		"source": leads(1), "target": leads(2),
		"directory": func(n *Node) bool { return n.dir.Replica().Raft().IsLeader() },
		"nobody":    nil,
	}
	for step, reached := range steps {
		for victim, picks := range victims {
			if picks == nil && step != "given" || testing.Short() && step != "frozen" {
				continue
			}
			t.Run(victim+" "+step, func(t *testing.T) {
				testenv.LongExcept(t, "source_before", "target_frozen", "directory_given")
				t.Parallel()
				inFakeTime(t, nil, func(t *testing.T, c *testCluster) { c.splitAndKill(t, reached, picks) })
			})
		}
	}
}

func (c *testCluster) splitAndKill(t *testing.T, reached func(*directory.Directory) bool,
	picks func(*Node) bool) {
	var m *mailbox // among the first slots that move
	for i := 0; m == nil || m.id.Slot() < ident.SlotCount/2 || m.id.Slot() > ident.SlotCount/2+20; i++ {
		m = newMailbox(fmt.Sprint("early box ", i))
	}
	first := c.nodes[0].node
	m.genesis(t, first)
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	var nodes sync.Map
	for _, n := range c.nodes {
		nodes.Store(n.node.ID(), n.node)
	}
	stored, slowest := 0, time.Duration(0)
	all.Go(func() {
		for ; ctx.Err() == nil; stored++ {
			began := time.Now()
			m.storeAnywhere(t, first, &nodes, stored)
			slowest = max(slowest, time.Since(began))
			time.Sleep(5 * time.Millisecond)
		}
	})
	all.Go(func() {
		for ctx.Err() == nil {
			takers := make(map[ident.SwarmID]bool)
			nodes.Range(func(_, n any) bool {
				for _, id := range []ident.SwarmID{1, 2} {
					if r := n.(*Node).swarms.Replica(id); r != nil {
						config := r.Store().Config()
						if leadership, _, _, _ := r.Role(); leadership != nil &&
							config.Slots.Has(m.id.Slot()) {
							takers[id] = true
						}
					}
				}
				return true
			})
			if len(takers) > 1 {
				t.Errorf("swarms %v take stores for slot %d", takers, m.id.Slot())
				return
			}
			time.Sleep(time.Millisecond)
		}
	})
	if err := c.order(Order{Verb: Split, Slots: Transfer{From: 1}}); err != nil {
		t.Fatal(err)
	}
	waitFor(t, first, reached, "the step")
	for _, n := range c.nodes {
		if picks != nil && picks(n.node) {
			n.crash()
			time.Sleep(time.Second)
			n.start()
			nodes.Store(n.node.ID(), n.node)
			break
		}
	}
	waitFor(t, c.nodes[0].node, halves, "the split")
	stop()
	all.Wait()
	c.waitReady()
	t.Logf("stored %d, slowest %v", stored, slowest)
	c.holds(t, m, stored)
}

// TestSlotsFreezeAndResume has a move that cannot go on: it is named, and ends at the operator's word. Then
// the slots move there and back, and whoever follows a mailbox meanwhile misses nothing.
func TestSlotsFreezeAndResume(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	inFakeTime(t, nil, func(t *testing.T, c *testCluster) {
		m := newMailbox("alice")
		first := c.nodes[0].node
		m.genesis(t, first)
		var subs []*subscriber
		for _, n := range c.nodes {
			subs = append(subs, m.subscribe(t, n.node, 0))
		}
		orders := func(o Order, done func(*directory.Directory) bool) {
			t.Helper()
			if err := c.order(o); err != nil {
				t.Fatal(err)
			}
			if done != nil {
				waitFor(t, first, done, "the slots")
			}
		}
		sent := 0
		goesOn := func() {
			t.Helper()
			for range 5 {
				m.sendUntilDone(t, c.nodes[sent%3].node, sent)
				for _, s := range subs {
					s.next(t, sent)
				}
				sent++
			}
		}
		goesOn()
		const ahead = 5 * time.Minute                          // the clock of the new swarm, for as long
		notice := func() { time.Sleep(2 * clock.MaxInterval) } // the clocks are compared
		set(c.nodes, ahead)
		notice()
		orders(Order{Verb: Split, Slots: Transfer{From: 1}}, halves)
		set(c.nodes, 0)
		notice()
		goesOn()
		orders(Order{Verb: MoveSlots, Slots: Transfer{To: 2}},
			func(d *directory.Directory) bool { return d.Moving != nil })
		time.Sleep(2 * swarm.StalledAfter)
		reported := fmt.Sprint(first.Status(t.Context()).Problems)
		if !strings.Contains(reported, "have been stalled") || !strings.Contains(reported, "swarm halt") {
			t.Errorf("slots stand still, and the status says %s", reported)
		}
		orders(Order{Verb: Halt}, halves)
		goesOn()
		time.Sleep(ahead)

		d, _ := first.Directory()
		here, _ := d.SwarmOf(m.id)
		has := func(id ident.SwarmID) func(d *directory.Directory) bool {
			return func(d *directory.Directory) bool {
				w, ok := d.SwarmOf(m.id)
				return ok && w.ID == id && d.Moving == nil
			}
		}
		there := Transfer{First: m.id.Slot(), Last: m.id.Slot(), To: 3 - here.ID}
		orders(Order{Verb: MoveSlots, Slots: there}, has(there.To))
		goesOn()
		orders(Order{Verb: Merge, Slots: Transfer{From: there.To, To: here.ID}}, has(here.ID))
		goesOn()
	})
}

// TestSlotsMoveAfterAFalseIndex stores what the new swarm's leader would, had the exporter made up its index.
func TestSlotsMoveAfterAFalseIndex(t *testing.T) {
	t.Parallel()
	inFakeTime(t, nil, func(t *testing.T, c *testCluster) {
		first := c.nodes[0].node
		c.network.Shape(memnet.Quality{Delay: 20 * time.Millisecond}) // so that the copy takes a while
		if err := c.order(Order{Verb: Split, Slots: Transfer{From: 1}}); err != nil {
			t.Fatal(err)
		}
		for lied := false; !lied; time.Sleep(time.Millisecond) {
			if d, _ := first.Directory(); halves(d) {
				t.Fatal("the slots moved before the false index was stored")
			}
			for _, n := range c.nodes {
				r := n.node.swarms.Replica(2)
				if r == nil || !r.Raft().IsLeader() {
					continue
				}
				have, err := r.Store().Imported()
				if err != nil || have.Move == 0 || have.Done != 0 {
					continue
				}
				_, err = r.Propose(t.Context(), func(s statemachine.Stamp) statemachine.Command {
					return &statemachine.Import{Stamp: s, Move: have.Move, Source: math.MaxUint64,
						Cursor: have.Cursor}
				})
				lied = err == nil
			}
		}
		waitFor(t, first, halves, "the split")
	})
}

// TestLeadSpreadsOverTheNodes has one node lead two swarms, and the others none.
func TestLeadSpreadsOverTheNodes(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	inFakeTime(t, nil, func(t *testing.T, c *testCluster) {
		if err := c.order(Order{Verb: Split, Slots: Transfer{From: 1}}); err != nil {
			t.Fatal(err)
		}
		waitFor(t, c.nodes[0].node, halves, "the split")
		leads := func() (out []int) {
			for _, n := range c.nodes {
				count := 0
				for _, id := range []ident.SwarmID{1, 2} {
					if leadership, _, _, _ := n.node.swarms.Replica(id).Role(); leadership != nil {
						count++
					}
				}
				out = append(out, count)
			}
			slices.Sort(out)
			return out
		}
		burdened := c.nodes[0].node
		for _, id := range []ident.SwarmID{1, 2} {
			for _, n := range c.nodes[1:] {
				if r := n.node.swarms.Replica(id); r.Raft().IsLeader() {
					if err := r.Raft().TransferLeadershipTo(t.Context(), burdened.ID()); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		time.Sleep(time.Second)
		if got := leads(); !slices.Equal(got, []int{0, 0, 2}) {
			t.Fatalf("nodes lead %v swarms, want one that has both", got)
		}
		time.Sleep(2 * time.Minute) // leaders are balanced every minute
		if got := leads(); !slices.Equal(got, []int{0, 1, 1}) {
			t.Errorf("nodes lead %v swarms after a while, want two that lead one", got)
		}
	})
}

package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// heldReports refuses the reports that would take a move beyond a stage.
type heldReports struct {
	grpc.ServiceRegistrar
	pb.DirectoriesServer
	c *movingCluster
}

func (s *heldReports) RegisterService(desc *grpc.ServiceDesc, impl any) {
	if d, ok := impl.(pb.DirectoriesServer); ok {
		s.DirectoriesServer, impl = d, s
	}
	s.ServiceRegistrar.RegisterService(desc, impl)
}

func (s *heldReports) Submit(ctx context.Context, q *pb.SubmitRequest) (*pb.SubmitResponse, error) {
	c, _ := dirstate.Decode(q.GetCommand())
	if r, ok := c.(*dirstate.SlotReport); ok && r.Digest != [32]byte{} && s.c.held.Load() {
		return nil, fault.New(fault.Unavailable, "submit", "held by the test")
	}
	return s.DirectoriesServer.Submit(ctx, q)
}

// movingCluster has mailboxes in the first and the last step of the tests' moves, and outside them.
type movingCluster struct {
	*testCluster
	boxes []*mailbox
	texts int         // in each
	held  atomic.Bool // frozen slots are not handed over
}

func startMoving(t *testing.T, swarms int) *movingCluster {
	c := &movingCluster{testCluster: prepareCluster(t, 3, 1, func(_ int, cfg *Config) { cfg.Swarms = swarms })}
	c.nodes[0].intercept = func(s grpc.ServiceRegistrar) grpc.ServiceRegistrar { return &heldReports{ServiceRegistrar: s, c: c} }
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	for _, first := range []ident.Slot{0, ident.SlotCount/2 - 32, ident.SlotCount / 2, ident.SlotCount - 32} {
		var m *mailbox
		for i := 0; m == nil || m.id.Slot()/32 != first/32; i++ {
			m = newMailbox(fmt.Sprint("box ", i))
		}
		m.genesis(t, c.nodes[0].node)
		c.boxes = append(c.boxes, m)
	}
	c.sendToAll(t)
	return c
}

func (c *movingCluster) sendToAll(t *testing.T) {
	for _, m := range c.boxes {
		m.sendUntilDone(t, c.nodes[0].node, c.texts)
	}
	c.texts++
}

// orderUntil gives an order, and waits for a directory.
func (c *movingCluster) orderUntil(t *testing.T, o Order, reached func(*directory.Directory) bool) {
	t.Helper()
	if err := c.order(o); err != nil {
		t.Fatal(err)
	}
	waitFor(t, c.nodes[0].node, reached, "the stage")
}

// wantRestored restores a backup. Each mailbox must have its texts, accept another, and end up in one swarm.
func (c *movingCluster) wantRestored(t *testing.T, b *Backup) {
	t.Helper()
	if len(b.Behind) > 0 {
		t.Errorf("got a warning for the swarms %v", b.Behind)
	}
	restored := c.restore(t, b)
	n := restored.nodes[0]
	defer n.crash()
	for _, m := range c.boxes {
		m.send(t, n.node, c.texts)
	}
	time.Sleep(2 * time.Minute)
	for _, m := range c.boxes {
		restored.holds(t, m, c.texts+1)
		copies := 0
		for _, r := range n.node.swarms.Replicas() {
			if box, _ := r.Store().Mailbox(m.id); box.Head > 0 {
				copies++
			}
		}
		if copies != 1 {
			t.Errorf("slot %d: got its mailbox in %d swarms, want 1", m.id.Slot(), copies)
		}
	}
}

func slotsFrozen(d *directory.Directory) bool { return d.Moving != nil && d.Moving.Frozen }
func slotsAtRest(d *directory.Directory) bool { return d.Moving == nil }

func TestBackupAtEachStageOfAMove(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for _, move := range []struct {
		name   string
		swarms int
		order  Order
	}{
		{"split", 1, Order{Verb: Split, Slots: Transfer{From: 1}}},
		{"merge", 2, Order{Verb: Merge, Slots: Transfer{From: 2, To: 1}}},
	} {
		for _, stage := range []struct {
			name    string
			held    bool
			reached func(*directory.SlotMove) bool
		}{
			{"begun", false, func(m *directory.SlotMove) bool { return true }},
			{"frozen", true, func(m *directory.SlotMove) bool { return m.Frozen }},
			{"thawed", true, func(m *directory.SlotMove) bool { return !m.Frozen && m.Number != m.ID }},
			{"committing", false, func(m *directory.SlotMove) bool { return m.Frozen }},
			{"second step", false, func(m *directory.SlotMove) bool { return m.First > ident.SlotCount/2 }},
			{"last step", false, func(m *directory.SlotMove) bool { return m.Behind == 0 }},
			{"not tidied", false, func(m *directory.SlotMove) bool { return m == nil }},
		} {
			t.Run(move.name+", "+stage.name, func(t *testing.T) {
				testenv.LongExcept(t, "split,_begun", "split,_thawed", "split,_not_tidied", "merge,_frozen", "merge,_second_step")
				t.Parallel()
				testenv.Bubble(t, func(t *testing.T) {
					c := startMoving(t, move.swarms)
					c.network.Shape(homeLine)
					c.held.Store(stage.held)
					c.orderUntil(t, move.order, func(d *directory.Directory) bool { return d.Moving != nil })
					waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool { return stage.reached(d.Moving) }, "the stage")
					if stage.name == "thawed" || stage.name == "not tidied" { // so that the two swarms differ
						c.sendToAll(t)
					}
					c.wantRestored(t, c.nodes[1].openBackup(t))
				})
			})
		}
	}
}

// One swarm's snapshot is taken at a stage of a move, and the others after an event.
func TestBackupWhileSlotsMoveBetweenItsSnapshots(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	move := func(t *testing.T, c *movingCluster, to ident.SwarmID) {
		c.held.Store(false)
		c.orderUntil(t, Order{Verb: MoveSlots, Slots: Transfer{Last: 31, To: to}},
			func(d *directory.Directory) bool { return d.Slots[0].Swarm == to })
		time.Sleep(time.Second)
	}
	freeze := func(t *testing.T, c *movingCluster) {
		c.held.Store(true)
		c.orderUntil(t, Order{Verb: MoveSlots, Slots: Transfer{Last: 31, To: 2}}, slotsFrozen)
		time.Sleep(time.Second)
	}
	stages := map[string]func(*testing.T, *movingCluster){
		"before": func(*testing.T, *movingCluster) {},
		"frozen": freeze,
		"thawed": func(t *testing.T, c *movingCluster) {
			freeze(t, c)
			c.sendToAll(t) // waits for the thaw
		},
	}
	events := map[string]func(*testing.T, *movingCluster){
		"halted":    func(t *testing.T, c *movingCluster) { c.orderUntil(t, Order{Verb: Halt}, slotsAtRest) },
		"committed": func(t *testing.T, c *movingCluster) { move(t, c, 2) },
		"tidied": func(t *testing.T, c *movingCluster) {
			move(t, c, 2)
			time.Sleep(2 * time.Minute)
		},
		"moved back": func(t *testing.T, c *movingCluster) {
			move(t, c, 2)
			move(t, c, 1)
		},
		"merged": func(t *testing.T, c *movingCluster) {
			c.held.Store(false)
			c.orderUntil(t, Order{Verb: Merge, Slots: Transfer{From: 1, To: 2}},
				func(d *directory.Directory) bool { return len(d.Swarms) == 1 })
		},
		// The backup's directory then gives the slots to a swarm whose snapshot may lack them.
		"committed after both": nil,
	}
	for stage, reach := range stages {
		for event, happen := range events {
			for _, first := range []ident.SwarmID{1, 2} {
				t.Run(fmt.Sprintf("%d %s, %s", first, stage, event), func(t *testing.T) {
					testenv.LongExcept(t, "2_before,_tidied", "2_before,_committed_after_both", "2_frozen,_halted",
						"1_frozen,_committed", "1_thawed,_merged")
					t.Parallel()
					testenv.Bubble(t, func(t *testing.T) {
						c := startMoving(t, 2)
						n, copies := c.nodes[0], make(swarmCopies)
						reach(t, c)
						n.addCopy(t, copies, first)
						if happen == nil {
							n.addCopy(t, copies, 3-first)
							move(t, c, 2)
						} else {
							happen(t, c)
						}
						b, err := n.node.completeBackup(t.Context(), n.permit(), copies)
						if err != nil {
							t.Fatal(err)
						}
						c.wantRestored(t, b)
					})
				})
			}
		}
	}
}

// addCopy does one step of a backup.
func (n *testNode) addCopy(t *testing.T, copies swarmCopies, id ident.SwarmID) {
	t.Helper()
	d, _ := n.node.Directory()
	w, _ := d.Swarm(id)
	c, err := n.node.openSwarm(t.Context(), n.permit(), w)
	if err == nil {
		err = copies.put(id, c, d)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestCopyWithoutItsSlotsIsTakenAgain(t *testing.T) {
	d := &directory.Directory{Swarms: []directory.Swarm{{ID: 1}}, Slots: []directory.SlotRange{{Last: ident.SlotCount - 1, Swarm: 1}}}
	for _, behind := range []bool{false, true} {
		copies := swarmCopies{1: {before: d, behind: behind}}
		if accepted := len(copies.wanted(d)) == 0; accepted != behind {
			t.Errorf("with a warning %v: got accepted %v, want only a copy with a warning accepted", behind, accepted)
		}
	}
}

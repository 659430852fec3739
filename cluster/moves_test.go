package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// add prepares a node that did not found the cluster.
func (c *testCluster) add(ticket private.Key) *testNode {
	c.t.Helper()
	i := len(c.nodes)
	n := c.newNode()
	peer := n.cfg.PeerAddr
	n.cfg = c.nodes[0].cfg
	n.cfg.Identity, n.cfg.Ticket = signingKeyOf(fmt.Sprint("node", i)), ticket
	n.cfg.BootstrapExpect, n.cfg.Faults = 0, n.faults
	n.cfg.Dir = filepath.Join(c.t.TempDir(), fmt.Sprint("node", i))
	n.cfg.PeerAddr, n.cfg.ClientAddrs, n.cfg.GossipBind = peer, []string{peer}, n.gossip
	for _, other := range c.nodes[:i] { // the founders may have left
		if other.node != nil && !slices.Contains(n.cfg.Join, other.gossip) {
			n.cfg.Join = append(slices.Clip(n.cfg.Join), other.gossip)
		}
	}
	return n
}

// order gives an operator's order at node 0.
func (c *testCluster) order(o Order) error {
	c.ordering.Lock()
	defer c.ordering.Unlock()
	c.ordered = max(c.ordered+1, uint64(time.Now().UnixMilli()))
	o.Cluster, o.Serial = c.file.ID, c.ordered
	first := c.nodes[slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.node != nil })]
	return first.node.Operate(c.t.Context(), SignOrder(signingKeyOf("admin"), o))
}

// joins starts a node with a token of its own.
func (c *testCluster) joins() *testNode {
	c.t.Helper()
	secret := private.KeyOf([32]byte{byte(len(c.nodes)), 1})
	if err := c.order(Order{Verb: Admit, Ticket: JoinTicket{Key: secret.Signing().Public(),
		Until: unixms.Of(time.Now().Add(time.Hour)), Nodes: 1}}); err != nil {
		c.t.Fatal(err)
	}
	n := c.add(secret)
	n.start()
	c.waitReady()
	return n
}

// atRest reports whether no replica moves.
func atRest(d *directory.Directory) bool {
	for i := range d.Swarms {
		if w := &d.Swarms[i]; !w.Joining.IsZero() || !w.Leaving.IsZero() {
			return false
		}
	}
	return len(dirstate.Waiting(d)) == 0
}

func hosts(d *directory.Directory, id ident.NodeID) (n int) {
	for i := range d.Swarms {
		if slices.Contains(d.Swarms[i].Members(), id) {
			n++
		}
	}
	return n
}

// TestReplicasMoveUnderAStreamOfStores grows a cluster from 5 nodes to 9, drains one and removes another,
// while owners of mailboxes in every swarm store messages.
func TestReplicasMoveUnderAStreamOfStores(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 5, 3)
		c.network.Shape(memnet.Quality{Delay: time.Millisecond}) // so that stores overlap the steps of a move
		ctx, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		defer writers.Wait()
		defer stop()
		var nodes sync.Map // *Node by its ID, while c.nodes grows
		for _, n := range c.nodes {
			nodes.Store(n.node.ID(), n.node)
		}
		first := c.nodes[0].node
		var boxes []*mailbox
		stored := make([]int, 4)
		slowest := make([]time.Duration, 4)
		for i := range stored {
			m := newMailbox(fmt.Sprint("box ", i))
			m.genesis(t, c.replicasOf(m)[0].node)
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
		for range 4 {
			n := c.joins().node
			nodes.Store(n.ID(), n)
		}
		for _, n := range c.nodes[5:] {
			waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool {
				return atRest(d) && hosts(d, n.node.ID()) > 0
			}, "a new node gets replicas")
		}
		if err := c.order(Order{Verb: Drain, Node: c.nodes[1].node.ID()}); err != nil {
			t.Fatal(err)
		}
		waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool {
			return atRest(d) && hosts(d, c.nodes[1].node.ID()) == 0
		}, "a drained node is empty")
		gone := c.nodes[4].node.ID()
		if err := c.order(Order{Verb: Remove, Node: gone}); err != nil {
			t.Fatal(err)
		}
		waitFor(t, c.nodes[0].node, func(d *directory.Directory) bool {
			e, _ := d.Node(gone)
			return atRest(d) && e.State == directory.Removed
		}, "a removed node leaves")
		stop()
		writers.Wait()
		t.Logf("stored %v, slowest %v", stored, slowest)
		time.Sleep(10 * time.Second) // the other nodes get the directory later than the first
		waitFor(t, first, atRest, "the last move ends")
		for i, m := range boxes {
			c.holds(t, m, stored[i])
		}
	})
}

// storeAnywhere stores message i as a client does: it asks another replica until one has it. from knows the
// directory.
func (m *mailbox) storeAnywhere(t testing.TB, from *Node, nodes *sync.Map, i int) {
	op := envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(i)}
	for try := 0; ; try++ {
		d, _ := from.Directory()
		w, _ := d.SwarmOf(m.id)
		n, ok := nodes.Load(w.Replicas[try%len(w.Replicas)])
		if !ok { // it is still joining
			time.Sleep(time.Millisecond)
			continue
		}
		err := m.do(t, n.(*Node), m.own, 0, op).Err()
		if err == nil {
			return
		}
		if kind := fault.KindOf(err); kind != fault.Unavailable && kind != fault.WrongSwarm {
			t.Errorf("store %d: %v", i, err)
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// holds wants every replica of a mailbox to have the first n messages once and in order.
func (c *testCluster) holds(t *testing.T, m *mailbox, n int) {
	t.Helper()
	head := envelope.Seq(0)
	for _, r := range c.replicasOf(m) { // the leader is the first
		var got []envelope.Envelope
		for after := envelope.Seq(0); ; {
			resp := m.do(t, r.node, m.own, head,
				envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Inbox}, After: after})
			if err := resp.Err(); err != nil {
				t.Fatal(err)
			}
			page := resp.Results[0].Envelopes
			got = append(got, page...)
			if len(page) == 0 {
				break
			}
			after = page[len(page)-1].Seq
			head = max(head, after)
		}
		for i := range got {
			if string(got[i].Body) != string(body(i)) {
				t.Fatalf("replica %s: message %d is %q", r.node.ID().Short(), i, got[i].Body)
			}
		}
		if len(got) != n {
			t.Errorf("replica %s: got %d messages, want %d", r.node.ID().Short(), len(got), n)
		}
	}
}

func TestNodeWithoutATokenIsRejectedAtOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		n := c.add(private.Key{})
		n.start()
		select {
		case err := <-n.done:
			if !errors.Is(err, fault.Unauthenticated) ||
				!strings.Contains(err.Error(), "swarmd join-token create") {
				t.Errorf("got %v, want what to type", err)
			}
		case <-time.After(patience):
			t.Error("the node waits without a word")
		}
	})
}

// The cluster secret is for nodes that the directory has let in: whoever has a token gets it once.
func TestSecretIsOnlyForAdmittedNodes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 1)
		at := c.nodes[2].node // which does not sign the directory
		ticket := private.KeyOf([32]byte{7})
		asks := func(node string, ticket private.Key) error {
			d := &dirstate.Descriptor{Cluster: c.file.ID, Serial: 1, Node: c.nodes[0].node.dir.Entry(nil)}
			d.Node.Key = signingKeyOf(node).Public()
			d.Node.ID = ident.NodeIDOf(d.Node.Key[:])
			r := dirstate.NewRegister(signingKeyOf(node), [32]byte{}, d)
			r.UseTicket(ticket.Signing())
			secret, err := at.dir.AdmitJoiner(t.Context(), dirstate.Encode(r))
			if (err == nil) != secret.Equal(private.KeyOf(c.secret)) {
				t.Errorf("%s: got %v and the secret, or neither", node, err)
			}
			return err
		}
		if err := asks("early", ticket); !errors.Is(err, fault.Unauthenticated) {
			t.Errorf("with a token that nobody made: got %v, want unauthenticated", err)
		}
		if err := c.order(Order{Verb: Admit, Ticket: JoinTicket{Key: ticket.Signing().Public(),
			Until: unixms.Of(time.Now().Add(time.Hour)), Nodes: 1}}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // the first answer may be lost
			if err := asks("sixth", ticket); err != nil {
				t.Errorf("with a token: %v", err)
			}
		}
		if err := asks("thief", ticket); !errors.Is(err, fault.Unauthenticated) {
			t.Errorf("with a token that was used: got %v, want unauthenticated", err)
		}
	})
}

package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

func TestLeaderCrashKeepsAcknowledgedEnvelopes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 5, 5)
		m := newMailbox("alice")
		replicas := c.replicasOf(m)
		m.genesis(t, replicas[0].node)
		follower := replicas[1]
		seqs := make(map[int]envelope.Seq)
		for i := range 10 {
			seqs[i] = m.send(t, follower.node, i)
		}
		leader := replicas[0]
		leader.crash()
		for i := 10; i < 20; i++ { // the first of them waits for the next leader
			seqs[i] = m.sendUntilDone(t, follower.node, i)
		}
		leader.start()
		c.waitReady()
		for _, n := range replicas {
			got := m.fetch(t, n.node, seqs[19])
			checkAll(t, got, seqs)
		}
	})
}

// sendUntilDone stores like a client: an unknown outcome is tried again with the same bytes.
func (m *mailbox) sendUntilDone(t *testing.T, n *Node, i int) envelope.Seq {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		resp := m.do(t, n, m.own, 0, envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(i)})
		err := resp.Err()
		if err == nil {
			return resp.Results[0].Seq
		}
		if !errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
			t.Fatalf("store %d: %v", i, err)
		}
		time.Sleep(retryPause) // a loop that never blocks stops fake time
	}
}

// checkAll wants each message of seqs exactly once, at its sequence number.
func checkAll(t *testing.T, got []envelope.Envelope, seqs map[int]envelope.Seq) {
	t.Helper()
	seen := make(map[int]bool)
	for _, e := range got {
		i := int(binary.BigEndian.Uint32(e.Body[len("message "):]))
		if seen[i] {
			t.Errorf("message %d is there twice", i)
		}
		seen[i] = true
		if want, acked := seqs[i]; acked && e.Seq != want {
			t.Errorf("message %d: got seq %d, want %d", i, e.Seq, want)
		}
	}
	for i := range seqs {
		if !seen[i] {
			t.Errorf("message %d was acknowledged and is gone", i)
		}
	}
}

func TestCutNodeCatchesUpAfterHealing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 5, 5)
		m := newMailbox("alice")
		replicas := c.replicasOf(m)
		m.genesis(t, replicas[0].node)
		cut, other := replicas[0], replicas[1] // the leader itself
		cut.faults.Cut(true)
		seqs := make(map[int]envelope.Seq)
		for i := range 10 {
			seqs[i] = m.sendUntilDone(t, other.node, i)
		}
		cut.faults.Cut(false)
		checkAll(t, m.fetch(t, cut.node, seqs[9]), seqs) // waits until it is no longer behind
	})
}

func TestWholeClusterCrashComesBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		m := newMailbox("alice")
		m.genesis(t, c.nodes[0].node)
		seqs := make(map[int]envelope.Seq)
		for i := range 10 {
			seqs[i] = m.send(t, c.nodes[i%3].node, i)
		}
		for _, n := range c.nodes {
			n.crash()
		}
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		checkAll(t, m.fetch(t, c.nodes[1].node, seqs[9]), seqs)
	})
}

func TestStoresContinueWithoutTheDirectory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 4, 1, nil) // node 0 is the whole directory
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		var m *mailbox
		for i := 0; ; i++ { // a mailbox whose swarm does not need node 0 for its majority
			m = newMailbox(fmt.Sprint("alice", i))
			if replicas := c.replicasOf(m); replicas[0] != c.nodes[0] {
				break
			}
		}
		c.nodes[0].crash()
		n := c.replicasOf(m)[0].node
		m.genesis(t, n)
		m.send(t, n, 1)
		if got := m.fetch(t, n, 0); len(got) != 1 {
			t.Errorf("got %d messages, want 1", len(got))
		}
	})
}

func TestNodesThatDisagreeAboutTheirNumberSaySo(t *testing.T) {
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, func(i int, c *Config) {
			if i == 2 {
				c.BootstrapExpect = 5
			}
		})
		for _, n := range c.nodes {
			n.start()
		}
		err := <-c.nodes[2].done
		c.nodes[2].node.Crash() // has ended
		if err == nil {
			t.Fatal("got no error, want one that names both")
		}
		for _, want := range []string{"bootstrap_expect 5", "bootstrap_expect 3",
			c.nodes[2].node.ID().Short()} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("got %q, want it to name %q", err, want)
			}
		}
		if !errors.Is(err, fault.Invalid) {
			t.Errorf("got kind %v, want invalid", fault.KindOf(err))
		}
	})
}

func TestLeavingNodeHandsOverAndComesBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		m := newMailbox("alice")
		replicas := c.replicasOf(m)
		m.genesis(t, replicas[0].node)
		if err := replicas[0].leave(); err != nil {
			t.Errorf("leave: %v", err)
		}
		seq := m.sendUntilDone(t, replicas[1].node, 1)
		replicas[0].start()
		c.waitReady()
		if got := m.fetch(t, replicas[0].node, seq); len(got) != 1 {
			t.Errorf("got %d messages, want 1", len(got))
		}
	})
}

// A node whose whole data directory is gone comes back without a hand, and never votes under a name that may
// have voted, whether a file beside its key still says that it ran or only the other nodes know.
func TestNodeThatLostItsDataComesBackUnderOtherNames(t *testing.T) {
	testenv.Extended(t)
	t.Parallel()
	for name, ran := range map[string]bool{"its key tells": true, "only others know": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testenv.Bubble(t, func(t *testing.T) {
				c := newDamagedCluster(t)
				dir := c.hurt.cfg.Dir
				if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700), Claim(dir, ran)); err != nil {
					t.Fatal(err)
				}
				c.heal(t)
				for group := ident.DirectoryGroup; group <= 3; group++ {
					if self := c.hurt.node.sup.ServerID(group); self.Incarnation == 0 {
						t.Errorf("group %s: its replica is %s again", group, self)
					}
				}
			})
		})
	}
}

// waitVoters waits until every group that n hosts has another node as a voter under its present name, and
// nobody else beyond the three.
func waitVoters(t *testing.T, n, other *Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for id := ident.DirectoryGroup; id <= 3; id++ {
		for {
			var servers []consensus.Server
			err := error(errClosedHere)
			if id == ident.DirectoryGroup && n.dir.Replica() != nil {
				servers, _, err = n.dir.Replica().Raft().Servers()
			} else if r := n.swarms.Replica(id); r != nil {
				servers, _, err = r.Raft().Servers()
			}
			want := consensus.Server{ID: other.sup.ServerID(id)}
			if err == nil && len(servers) == 3 && slices.Contains(servers, want) {
				break
			}
			if ctx.Err() != nil {
				t.Fatalf("swarm %s: got members %v, %v; want %v among three", id, servers, err, want.ID)
			}
			retry.Wait(ctx, nil, 10*time.Millisecond)
		}
	}
}

var errClosedHere = errors.New("the replica is not open here")

func TestNodeWithAWrongClockLeadsNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, func(i int, c *Config) {
			if i == 0 {
				c.Faults.SetClock(time.Hour)
			}
		})
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		wrong, right := c.nodes[0].node, c.nodes[1].node
		d, _ := right.Directory()
		for i := range d.Swarms {
			r := right.swarms.Replica(d.Swarms[i].ID)
			for {
				_, leader, known, changed := r.Role()
				if known && leader != wrong.ID() {
					break
				}
				<-changed
			}
		}
		m := newMailbox("alice")
		m.genesis(t, right)
		got := m.fetch(t, right, m.send(t, right, 1))
		if len(got) != 1 || time.Since(got[0].StoredAt.Time()).Abs() > 5*time.Minute {
			t.Errorf("got %d messages, stored at %v, want one of about now", len(got), got)
		}
		if err := m.served(t, wrong, m.own, 0, envelope.Info{}).Err(); err != nil {
			t.Errorf("request at the node whose clock is wrong: got %v, want it to go by the others' time",
				err)
		}
	})
}

func TestSwarmAcceptsOnlyItsReplicas(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 5, 1)
		m := newMailbox("alice")
		replicas := c.replicasOf(m)
		n := replicas[0].node
		d, _ := n.Directory()
		w, _ := d.SwarmOf(m.id)
		for _, other := range c.nodes {
			id := other.node.ID()
			want := slices.Contains(w.Replicas, id)
			if id != n.ID() {
				err := n.admitRaft(namedConn{id: id}, w.ID)
				if (err == nil) != want {
					t.Errorf("raft connection of node %s: got %v, want allowed %v", id.Short(), err, want)
				}
			}
			a := n.swarms.HandleForwarded(t.Context(), id, &wire.Request{Swarm: w.ID})
			if denied := a.Fault != nil && a.Fault.Kind == fault.Denied; denied == want {
				t.Errorf("request forwarded by node %s: got %v, want allowed %v", id.Short(), a.Fault, want)
			}
			if want {
				continue
			}
			// Its replica may have moved away a moment ago: its clients are not refused for that.
			sub := &envelope.Subscribe{Mailbox: m.id, Authority: publicOf(m.own),
				Namespaces: []envelope.Namespace{envelope.Inbox}}
			err := n.swarms.ServeForwarded(t.Context(), id,
				&wire.Subscription{Swarm: w.ID,
					Signed: m.sign(id, m.own, envelope.LabelSubscribe, sub.Encode())}, nil)
			if !a.NotLeader || fault.KindOf(err) != fault.Unavailable {
				t.Errorf("node %s: tries a request again: %v; its subscription: %v", id.Short(), a.NotLeader,
					err)
			}
		}
	})
}

// namedConn is a connection of a peer.
type namedConn struct {
	net.Conn
	id ident.NodeID
}

func (c namedConn) Peer() ident.NodeID { return c.id }

// A client sends a message again, and distrusts the node that acknowledged it, if other replicas deny having it.
func TestRestartedReplicaDoesNotDenyAnAcknowledgedEnvelope(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		m := newMailbox("alice")
		replicas := c.replicasOf(m)
		m.genesis(t, replicas[0].node)
		m.send(t, replicas[0].node, 0)
		for _, n := range replicas {
			n.crash()
		}
		alone := replicas[1]
		alone.start()
		time.Sleep(5 * time.Second)
		has := envelope.Has{Namespace: envelope.Inbox,
			Hash: envelope.HashOf(m.id, envelope.Inbox, [envelope.KeySize]byte{}, body(0))}
		if err := m.do(t, alone.node, m.own, 0, has).Err(); err != nil && !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want the envelope or unavailable", err)
		}
	})
}

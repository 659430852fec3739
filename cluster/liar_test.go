package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/consensus/liar"
	"github.com/starling-swarm/starling/cluster/internal/dirstate"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

// lie speaks in a group as a node that is down, with its key.
func (n *testNode) lie(t *testing.T, group ident.SwarmID) *liar.Liar {
	t.Helper()
	id, err := rpc.NewIdentity(n.cfg.Identity)
	if err != nil {
		t.Fatal(err)
	}
	dialer := rpc.NewPeerDialer(id, n.faults.Under().DialContext)
	l := liar.New(group, nameOf(n.cfg.id()), func(ctx context.Context, to ident.NodeID) (net.Conn, error) {
		for _, other := range n.c.nodes {
			if other.cfg.id() == to {
				return dialer.Raft(ctx, other.cfg.PeerAddr, to)
			}
		}
		return nil, fmt.Errorf("no node %s", to.Short())
	})
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// nameOf is what a node's first replica is called.
func nameOf(id ident.NodeID) string { return consensus.ServerID{Node: id}.String() }

// refused sends entries of a liar to a node, and returns an error unless it refuses them for a reason.
func refused(l *liar.Liar, n *testNode, g *consensus.Group, why string, entries []liar.Entry) error {
	for deadline := time.Now().Add(patience); ; {
		synctest.Wait() // an entry that is being committed would give the node another reason to refuse
		s := g.Stats()
		a := liar.Append{Term: s.Term + laterTerms, Prev: s.LastIndex, PrevTerm: s.Term, Commit: s.LastIndex +
			1,
			Entries: entries}
		for i := range entries {
			entries[i].Term = a.Term
		}
		ok, err := l.Append(nameOf(n.node.ID()), a)
		if !ok && err != nil && strings.Contains(err.Error(), why) {
			return nil
		}
		if ok || err != nil && g.Stats().LastIndex == s.LastIndex || time.Now().After(deadline) {
			return fmt.Errorf("got appended %v, %w, want it refused: %s", ok, err, why)
		}
		// Somebody else wrote meanwhile, or will: the last entry is of an earlier term until a leader is
		// found.
		for g.Stats().LastIndex == s.LastIndex && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// laterTerms is how far ahead a liar claims a term, so that nobody else leads in it.
const laterTerms = 10

// mailboxIn makes up a mailbox that lives in a swarm.
func (c *testCluster) mailboxIn(t *testing.T, n *Node, id ident.SwarmID) *mailbox {
	t.Helper()
	d, _ := n.Directory()
	for i := 0; ; i++ {
		m := newMailbox(fmt.Sprint("of swarm ", id, ", ", i))
		if w, ok := d.SwarmOf(m.id); ok && w.ID == id {
			return m
		}
	}
}

// A leader that lies commits nothing: each of the others refuses it for itself. They elect another,
// everything acknowledged is there, and so it is for the liar once it is honest again.
func TestFollowersRefuseALeaderThatLies(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		const year6429 = 1 << 47
		stamp := func(at unixms.Time) statemachine.Stamp {
			return statemachine.Stamp{Time: at, Clock: at}
		}
		now := func() statemachine.Stamp { return stamp(unixms.Of(time.Now())) }
		request := func(s statemachine.Stamp, m *mailbox, key [32]byte, op envelope.Op) statemachine.Command {
			r := &envelope.Request{Mailbox: m.id, Authority: key, Ops: []envelope.Op{op}}
			return &statemachine.Request{Stamp: s, Ingress: statemachine.Ingress{
				Signed: envelope.Signed{TimeMS: unixms.Of(time.Now()), Bytes: r.Encode()}}}
		}
		message := envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: []byte("never")}
		commands := func(c ...statemachine.Command) []liar.Entry {
			var encoded [][]byte
			for _, c := range c {
				encoded = append(encoded, statemachine.EncodeCommand(c))
			}
			return []liar.Entry{{Data: liar.Commands(encoded...)}}
		}
		var bad *testNode
		lies := []struct {
			name, why string
			entries   func(m *mailbox, have statemachine.Config) []liar.Entry
		}{
			{"a stamp of the year 6429", "ahead of this replica's clock",
				func(m *mailbox, _ statemachine.Config) []liar.Entry {
					return commands(request(stamp(year6429), m, [32]byte{}, message))
				}},
			{"a stamp of yesterday", "before the last one",
				func(m *mailbox, _ statemachine.Config) []liar.Entry {
					yesterday := unixms.Of(time.Now().Add(-24 * time.Hour))
					return commands(request(stamp(yesterday), m, [32]byte{}, message))
				}},
			{"a leap of the swarm's clock", "past its own time",
				func(*mailbox, statemachine.Config) []liar.Entry {
					s := now()
					s.Clock = year6429
					return commands(&statemachine.Expire{Stamp: s, UpTo: year6429, Max: 1000})
				}},
			{"a command that does not decode", "decode command",
				func(*mailbox, statemachine.Config) []liar.Entry {
					return []liar.Entry{{Data: liar.Commands([]byte{1, 77})}}
				}},
			{"an entry that does not decode", "decode raft entry",
				func(*mailbox, statemachine.Config) []liar.Entry { return []liar.Entry{{Data: []byte{9}}} }},
			{"an unsigned delete", "a signature is required",
				func(m *mailbox, _ statemachine.Config) []liar.Entry {
					return commands(request(now(), m, [32]byte{}, envelope.DeleteBefore{Before: year6429}))
				}},
			{"a delete that the owner did not sign", "does not verify",
				func(m *mailbox, _ statemachine.Config) []liar.Entry {
					return commands(request(now(), m, publicOf(m.own),
						envelope.DeleteBefore{Before: year6429}))
				}},
			{"a configuration of its own", "does not match version",
				func(_ *mailbox, have statemachine.Config) []liar.Entry {
					have.Stamp, have.Number, have.QuotaBytes = now(), have.Number+1, 1
					return commands(&have)
				}},
			{"a configuration of a directory to come", "is based on directory version",
				func(_ *mailbox, have statemachine.Config) []liar.Entry {
					have.Stamp, have.Number, have.DirectoryVersion = now(), have.Number+1, 1<<63
					return commands(&have)
				}},
			{"a group of its own", "would lose its vote",
				func(*mailbox, statemachine.Config) []liar.Entry {
					return []liar.Entry{{Members: true, Data: liar.Members(nameOf(bad.cfg.id()))}}
				}},
		}
		c := prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms = len(lies) })
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		bad = c.nodes[0]
		honest := c.nodes[1:]
		boxes := make([]*mailbox, len(lies))
		for i := range lies {
			boxes[i] = c.mailboxIn(t, honest[0].node, ident.SwarmID(i+1))
			boxes[i].genesis(t, honest[0].node)
			boxes[i].send(t, honest[0].node, 1)
		}
		bad.crash()
		for i, lie := range lies {
			l := bad.lie(t, ident.SwarmID(i+1))
			for _, n := range honest {
				r := n.node.swarms.Replica(ident.SwarmID(i + 1))
				if err := refused(l, n, r.Raft(), lie.why,
					lie.entries(boxes[i], r.Store().Config())); err != nil {
					t.Errorf("%s: %v", lie.name, err)
				}
			}
		}
		var last []envelope.Seq
		for i, m := range boxes {
			last = append(last, m.sendUntilDone(t, honest[i%2].node, 2))
		}
		bad.start()
		c.waitReady()
		for i, m := range boxes {
			for _, n := range c.nodes {
				if got := m.fetch(t, n.node, last[i]); len(got) != 2 {
					t.Errorf("%s: got %d messages from node %s, want both", lies[i].name, len(got),
						n.node.ID().Short())
				}
			}
		}
	})
}

// What a replica cannot judge by itself it takes if others have committed it: that entry, not another one in
// its place.
func TestOthersVouchForTheEntryItself(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := startCluster(t, 3, 3)
		var replicas []ident.NodeID
		for _, n := range c.nodes {
			replicas = append(replicas, n.node.ID())
		}
		asks, other := c.nodes[2].node, c.nodes[1].node.swarms.Replica(1).Raft()
		index := other.Stats().CommitIndex
		digest := other.EntryDigest(index)
		offer := consensus.Offer{Leader: replicas[0], Index: index,
			Digest: func() [32]byte { return *digest }}
		if err := asks.sup.AcceptedElsewhere(1, replicas, offer); err != nil {
			t.Errorf("the entry that others have: %v", err)
		}
		offer.Digest = func() [32]byte { return [32]byte{1} }
		if err := asks.sup.AcceptedElsewhere(1, replicas, offer); !errors.Is(err, fault.Unavailable) {
			t.Errorf("another entry in its place: got %v, want unavailable", err)
		}
	})
}

// A replica that is far behind takes a snapshot from its leader only if another replica has the same. Until
// one can say so it stays behind.
func TestSnapshotOfALeaderThatLiesIsNotInstalled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms, cfg.retainBytes = 1, 1 })
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		m := newMailbox("alice")
		replicas := c.replicasOf(m)
		bad, honest, behind := replicas[0], replicas[1], replicas[2]
		m.genesis(t, bad.node)
		m.send(t, bad.node, 0)
		behind.crash()
		seqs := make(map[int]envelope.Seq)
		for i := 1; i <= 10; i++ { // more than logs keep
			resp := m.do(t, bad.node, m.own, 0, envelope.Store{Namespace: envelope.Inbox, TTL: 3600,
				Body: append(body(i), make([]byte, 50_000)...)})
			if err := resp.Err(); err != nil {
				t.Fatal(err)
			}
			seqs[i] = resp.Results[0].Seq
		}
		if err := bad.node.swarms.Replica(1).Raft().TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		sum := bad.node.swarms.Replica(1).Raft().Snapshot()
		for honest.node.swarms.Replica(1).Raft().Snapshot() != sum {
			retry.Wait(t.Context(), nil, 10*time.Millisecond)
		}
		thief := keyOf("thief")
		forged := bad.forge(t, publicOf(m.own), publicOf(thief))
		bad.crash()
		behind.start()
		for behind.node.swarms.Replica(1) == nil {
			retry.Wait(t.Context(), nil, 10*time.Millisecond)
		}

		r := behind.node.swarms.Replica(1)
		term := honest.node.swarms.Replica(1).Raft().Stats().Term + laterTerms
		ok, err := bad.lie(t, 1).Install(nameOf(behind.node.ID()), term,
			sum.Index, sum.Term, liar.Members(nameOf(c.nodes[0].cfg.id()), nameOf(c.nodes[1].cfg.id()),
				nameOf(c.nodes[2].cfg.id())), forged)
		if ok || err == nil || !strings.Contains(err.Error(), "as other replicas have it") {
			t.Errorf("snapshot with another authority: got installed %v, %v, want it refused", ok, err)
		}
		if applied, _ := r.Store().Applied(); applied >= sum.Index {
			t.Errorf("replica is at entry %d, want it to stay behind %d", applied, sum.Index)
		}

		bad.start()
		c.waitReady()
		seqs[11] = m.sendUntilDone(t, honest.node, 11)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for ctx.Err() == nil {
			if applied, _ := r.Store().Applied(); applied >= sum.Index {
				break
			}
			retry.Wait(ctx, nil, 10*time.Millisecond)
		}
		for _, n := range c.nodes {
			checkAll(t, m.fetch(t, n.node, seqs[11]), seqs)
			if box, err := n.node.swarms.Replica(1).Store().Mailbox(m.id); err != nil ||
				box.Authority != publicOf(m.own) {
				t.Errorf("node %s: got authority %x, %v, want the owner's", n.node.ID().Short(),
					box.Authority[:4], err)
			}
		}

		// However each of them came to its state, it is the same to the last byte.
		sum = consensus.Sum{}
		for sum.Index == 0 {
			for _, n := range c.nodes {
				if g := n.node.swarms.Replica(1).Raft(); g.TakeSnapshot(ctx) == nil {
					sum = g.Snapshot()
				}
			}
			if ctx.Err() != nil {
				t.Fatal("no replica takes a snapshot")
			}
		}
		for _, n := range c.nodes {
			got := n.node.swarms.Replica(1).Raft().Snapshot()
			for ; got.Index < sum.Index &&
				ctx.Err() == nil; got = n.node.swarms.Replica(1).Raft().Snapshot() {
				retry.Wait(ctx, nil, 10*time.Millisecond)
			}
			if got != sum {
				t.Errorf("node %s: got snapshot %+v, want %+v", n.node.ID().Short(), got, sum)
			}
		}
	})
}

// forge returns the state in the newest snapshot that a node has of swarm 1, with one key in place of
// another.
func (n *testNode) forge(t *testing.T, key, other [32]byte) []byte {
	t.Helper()
	_, r, err := n.node.swarms.Replica(1).Raft().OpenSnapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	state, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	state = bytes.ReplaceAll(state, key[:], other[:])
	const prefix = 4 * 8
	end := len(state) - sha256.Size
	sum := sha256.Sum256(state[prefix:end])
	return append(state[:end], sum[:]...)
}

// A member of the directory's group that leads it and lies neither dates the directory ahead, which makes
// every client refuse it, nor says how large mailboxes are.
func TestDirectoryLeaderAloneChangesNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, nil)
		bad, honest := c.nodes[0], c.nodes[1:]
		lie := func(n *testNode, command []byte, why string) {
			t.Helper()
			err := refused(bad.lie(t, ident.DirectoryGroup), n, n.node.dir.Replica().Raft(), why,
				[]liar.Entry{{Data: liar.Commands(command)}})
			if err != nil {
				t.Errorf("command %x: %v", command, err)
			}
		}

		honest[0].start()
		for honest[0].node.dir.Replica() == nil {
			retry.Wait(t.Context(), nil, 10*time.Millisecond)
		}
		small := *honest[0].node.dir.Replica().BootstrapCommand(unixms.Of(time.Now()))
		small.Params.QuotaBytes = 1
		lie(honest[0], dirstate.Encode(&small), "configuration differs from this node's")

		honest[1].start()
		bad.start()
		c.waitReady()
		want, _ := honest[0].node.Directory()
		bad.crash()
		ahead := dirstate.Encode(&dirstate.Reissue{Now: unixms.Of(time.Now().Add(time.Hour))})
		params := append([]byte{1, 5}, dirstate.Encode(&small)[2:]...) // a kind that earlier versions had
		lie(honest[0], ahead, "ahead of this node's clock")
		lie(honest[1], params, "is unknown")
		bad.start()
		c.waitReady()
		got, _ := honest[0].node.Directory()
		if got.Params != want.Params || want.Params.QuotaBytes != directory.DefaultMailboxBytes ||
			got.IssuedAt > unixms.Of(time.Now()) {
			t.Errorf("got parameters %+v, issued at %d, want %+v, not ahead", got.Params, got.IssuedAt,
				want.Params)
		}
	})
}

// With one replica down, the follower that rejects an entry can be elected only with the leader's vote.
func TestSwarmGoesOnAfterARejectedEntry(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.Bubble(t, func(t *testing.T) {
		c := prepareCluster(t, 3, 3, func(_ int, cfg *Config) { cfg.Swarms = 1 })
		for _, n := range c.nodes {
			n.start()
		}
		c.waitReady()
		m := c.mailboxIn(t, c.nodes[0].node, 1)
		m.genesis(t, c.nodes[0].node)
		m.send(t, c.nodes[0].node, 1)
		at := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.node.swarms.Replica(1).Raft().IsLeader() })
		leader, follower := c.nodes[at], c.nodes[(at+1)%3]
		c.nodes[(at+2)%3].crash()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := leader.node.swarms.Replica(1).Raft().Propose(ctx, []byte{1, 77}); err == nil {
			t.Fatal("a command that does not decode was committed")
		}
		time.Sleep(time.Minute)
		last := m.sendUntilDone(t, follower.node, 2)
		if got := m.fetch(t, leader.node, last); len(got) != 2 {
			t.Errorf("got %d messages, want both", len(got))
		}
	})
}

package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/netfault"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
)

// patience bounds every wait of a test; nothing depends on how long things take below it.
const patience = 5 * time.Minute

// retryPause is the delay before a test repeats a request.
const retryPause = 50 * time.Millisecond

// testCluster is a real cluster in one process: on a network in memory inside testenv.Bubble, otherwise on
// loopback.
type testCluster struct {
	t       testing.TB
	file    *directory.ClusterFile
	secret  [32]byte
	nodes   []*testNode
	network *memnet.Network // nil: loopback

	ordering sync.Mutex
	ordered  uint64 // serial of the last order
}

// testNode is one node of it, over its crashes and restarts.
type testNode struct {
	c      *testCluster
	cfg    Config
	gossip string
	faults *netfault.Switch
	// intercept, if not nil, stands between the node and the server of its peer listener.
	intercept func(grpc.ServiceRegistrar) grpc.ServiceRegistrar

	node *Node
	peer *rpc.PeerListener
	stop context.CancelFunc
	done chan error
	all  sync.WaitGroup
}

func keyOf(seed string) ed25519.PrivateKey {
	h := sha256.Sum256([]byte(seed))
	return ed25519.NewKeyFromSeed(h[:])
}

// signingKeyOf is keyOf as a node takes it.
func signingKeyOf(seed string) private.SigningKey {
	return private.KeyOf(sha256.Sum256([]byte(seed))).Signing()
}

func publicOf(key ed25519.PrivateKey) (p [32]byte) {
	copy(p[:], key.Public().(ed25519.PublicKey))
	return p
}

// prepareCluster prepares n nodes, the first signers of which sign the directory. change may alter a node's
// Config.
func prepareCluster(t testing.TB, n, signers int, change func(i int, c *Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, secret: sha256.Sum256([]byte("secret"))}
	var keys [][32]byte
	for i := range signers {
		keys = append(keys, publicOf(keyOf(fmt.Sprint("node", i))))
	}
	var err error
	c.file, err = directory.NewClusterFile("test", publicOf(keyOf("admin")), keys, 0,
		sha256.Sum256([]byte(t.Name())), nil)
	if err != nil {
		t.Fatal(err)
	}
	logger := slog.New(slog.DiscardHandler)
	if os.Getenv("STARLING_TEST_LOG") != "" {
		logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	if testenv.InBubble(t) {
		c.network = memnet.New(1)
	}
	var gossips []string
	for range n {
		gossips = append(gossips, c.newNode().gossip)
	}
	for i, tn := range c.nodes {
		tn.cfg = Config{
			Identity: signingKeyOf(fmt.Sprint("node", i)), ClusterFile: c.file, Secret: private.KeyOf(
				c.secret), BootstrapExpect: n,
			Dir: filepath.Join(t.TempDir(), fmt.Sprint("node", i)), PeerAddr: tn.cfg.PeerAddr,
			ClientAddrs: []string{tn.cfg.PeerAddr}, // no client connects, but Status tries the port
			GossipBind:  gossips[i], Join: gossips, WALSegmentBytes: 1 << 20, Faults: tn.faults,
			Logger: logger.With("n", i),
		}
		if change != nil {
			change(i, &tn.cfg)
		}
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			n.crash()
		}
	})
	return c
}

// newNode adds a node that has only its addresses and its fault switch.
func (c *testCluster) newNode() *testNode {
	n := &testNode{c: c}
	if c.network == nil {
		n.faults, n.cfg.PeerAddr, n.gossip = new(netfault.Switch), freePort(c.t), freePort(c.t)
	} else {
		host := c.network.Host(fmt.Sprint(len(c.nodes)))
		n.faults = netfault.Over(host)
		n.cfg.PeerAddr, n.gossip = net.JoinHostPort(host.IP(), "1"), net.JoinHostPort(host.IP(), "2")
	}
	c.nodes = append(c.nodes, n)
	return n
}

// startCluster starts all nodes and waits until each is ready.
func startCluster(t testing.TB, n, signers int) *testCluster {
	t.Helper()
	c := prepareCluster(t, n, signers, nil)
	for _, n := range c.nodes {
		n.start()
	}
	c.waitReady()
	return c
}

func (c *testCluster) waitReady() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for i, n := range c.nodes {
		if n.node == nil {
			continue
		}
		if err := n.node.WaitReady(ctx); err != nil {
			select {
			case ended := <-n.done:
				err = errors.Join(err, ended)
			default:
			}
			c.t.Fatalf("node %d: %v", i, err)
		}
	}
}

// freePort returns a loopback address whose port is free for TCP and UDP.
func freePort(t testing.TB) string {
	t.Helper()
	return fmt.Sprint("127.0.0.1:", testenv.Ports(t, 1))
}

func (n *testNode) start() {
	n.c.t.Helper()
	if n.stop != nil {
		// A restart takes time. Registration serials are milliseconds, and the directory ignores a
		// registration with the serial of the previous one.
		time.Sleep(50 * time.Millisecond)
	}
	node, err := New(n.cfg)
	if err != nil {
		n.c.t.Fatal(err)
	}
	l, err := n.faults.Under().Listen("tcp", n.cfg.PeerAddr)
	if err != nil {
		n.c.t.Fatal(err)
	}
	n.node = node
	n.peer = rpc.NewPeerListener(n.faults.Listen(l), rpc.PeerConfig{Identity: node.Identity(),
		Trust: node.Trust})
	if n.intercept != nil {
		node.RegisterPeer(n.intercept(n.peer.Server()))
	} else {
		node.RegisterPeer(n.peer.Server())
	}
	var ctx context.Context
	ctx, n.stop = context.WithCancel(context.Background())
	done := make(chan error, 1)
	n.done = done
	serving, hangUp := context.WithCancel(context.Background())
	peer := n.peer
	n.all.Go(func() { _ = peer.Serve(serving) })
	n.all.Go(func() {
		defer hangUp()
		done <- node.Run(ctx, peer)
	})
}

// crash kills the node; start brings it back from its disk.
func (n *testNode) crash() {
	if n.node == nil {
		return
	}
	n.node.Crash()
	n.all.Wait()
	n.stop()
	n.node = nil
}

// leave stops the node in good order.
func (n *testNode) leave() error {
	n.stop()
	err := <-n.done
	n.all.Wait()
	n.node = nil
	return err
}

// mailbox is an account's mailbox in a test: the mailbox key and the authority.
type mailbox struct {
	id        ident.MailboxID
	root, own ed25519.PrivateKey
	tag       [32]byte
	ahead     time.Duration // of the clock that its owner signs by
}

func newMailbox(name string) *mailbox {
	m := &mailbox{root: keyOf(name + " root"), own: keyOf(name + " authority")}
	m.id = publicOf(m.root)
	m.tag = sha256.Sum256([]byte(name))
	return m
}

// sign makes the bytes that Do takes at a node.
func (m *mailbox) sign(node ident.NodeID, key ed25519.PrivateKey, label string, b []byte) []byte {
	s := envelope.Signed{TimeMS: unixms.Of(time.Now().Add(m.ahead)), Bytes: b}
	if key != nil {
		copy(s.Signature[:], ed25519.Sign(key, envelope.SignedBytes(label, node, m.tag, s.TimeMS, b)))
	}
	return s.Encode()
}

// do runs operations at a node, signed by key (nil: unsigned).
func (m *mailbox) do(t testing.TB, n *Node, key ed25519.PrivateKey, minSeq envelope.Seq,
	ops ...envelope.Op) *envelope.Response {
	t.Helper()
	r := &envelope.Request{Mailbox: m.id, MinSeq: minSeq, Ops: ops}
	if key != nil {
		r.Authority = publicOf(key)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	resp, err := envelope.DecodeResponse(n.Do(ctx, m.tag, m.sign(n.ID(), key, envelope.LabelRequest,
		r.Encode())))
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// served is do, and on sockets asks again for what the swarm could not serve: on a machine that stalls, a
// leader may lose its lead. In fake time nothing stalls.
func (m *mailbox) served(t testing.TB, n *Node, key ed25519.PrivateKey, minSeq envelope.Seq,
	ops ...envelope.Op) *envelope.Response {
	t.Helper()
	sockets := strings.HasPrefix(n.cfg.PeerAddr, "127.0.0.1:")
	for began := time.Now(); ; time.Sleep(retryPause) {
		resp := m.do(t, n, key, minSeq, ops...)
		if !sockets || !errors.Is(resp.Err(), fault.Unavailable) || time.Since(began) > patience {
			return resp
		}
	}
}

// genesis makes the mailbox.
func (m *mailbox) genesis(t testing.TB, n *Node) {
	t.Helper()
	resp := m.served(t, n, m.root, 0, envelope.SetAuthority{Change: envelope.Genesis, Key: publicOf(m.own)},
		envelope.Store{Namespace: envelope.Certs, IfHead: new(envelope.Seq), Body: []byte("certificate")})
	if err := resp.Err(); err != nil {
		t.Fatalf("genesis: %v", err)
	}
}

// body makes the i-th message of a test.
func body(i int) []byte { return binary.BigEndian.AppendUint32([]byte("message "), uint32(i)) }

// send stores a message from the owner, who learns its sequence number, and returns that.
func (m *mailbox) send(t testing.TB, n *Node, i int) envelope.Seq {
	t.Helper()
	resp := m.served(t, n, m.own, 0, envelope.Store{Namespace: envelope.Inbox, TTL: 3600, Body: body(i)})
	if err := resp.Err(); err != nil {
		t.Fatalf("store %d: %v", i, err)
	}
	return resp.Results[0].Seq
}

// fetch reads the inbox at a node.
func (m *mailbox) fetch(t testing.TB, n *Node, minSeq envelope.Seq) []envelope.Envelope {
	t.Helper()
	resp := m.served(t, n, m.own, minSeq, envelope.Retrieve{Namespaces: []envelope.Namespace{envelope.Inbox}})
	if err := resp.Err(); err != nil {
		t.Fatalf("retrieve: %v", err)
	}
	return resp.Results[0].Envelopes
}

// replicasOf returns the test nodes that host the mailbox, the leader first.
func (c *testCluster) replicasOf(m *mailbox) (out []*testNode) {
	c.t.Helper()
	var d *directory.Directory
	for _, n := range c.nodes {
		if n.node != nil {
			d, _ = n.node.Directory()
			break
		}
	}
	w, ok := d.SwarmOf(m.id)
	if !ok {
		c.t.Fatal("no swarm")
	}
	var leader ident.NodeID
	for _, n := range c.nodes {
		if n.node == nil {
			continue
		}
		if r := n.node.swarms.Replica(w.ID); r != nil {
			leader, _ = r.Raft().Leader()
			break
		}
	}
	for _, n := range c.nodes {
		if n.node == nil || !slices.Contains(w.Replicas, n.node.ID()) {
			continue
		}
		if n.node.ID() == leader {
			out = append([]*testNode{n}, out...)
		} else {
			out = append(out, n)
		}
	}
	return out
}

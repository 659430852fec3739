package circuit

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	"github.com/starling-swarm/starling/internal/unixms"
	"github.com/starling-swarm/starling/onionrouter"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// testNode is one node of a test cluster: both listeners and a router.
type testNode struct {
	id     ident.NodeID
	key    private.SigningKey
	dir    string
	host   string // on a network in memory
	peer   string // addresses, kept over restarts
	client string
	listen func(network, addr string) (net.Listener, error)
	dial   rpc.DialFunc

	dialPeer func(context.Context, ident.NodeID) (grpc.ClientConnInterface, error)

	router *onionrouter.Router
	refuse func(ident.NodeID) bool // the relay pretends that these nodes are out of reach
	lie    lie                     // what it answers on circuits that others extend to it; nil: the truth
	spoils lie                     // what it makes of what comes back on circuits that it extends; nil: the truth
	says   []byte                  // what it answers to every request; nil: the truth
	idle   bool                    // from its next start on it refuses to be any hop
	mute   bool                    // the relay reaches nobody and only notices when its time is over
	stop   context.CancelFunc      // nil: not running
	done   chan struct{}
	peers  *rpc.PeerListener
	guests *rpc.ClientListener

	defers   error // its answer to new circuits as a guard; nil: it builds them
	deferred int
}

// testCluster is a set of nodes with a signed directory and one in-memory storage.
type testCluster struct {
	t       testing.TB
	file    *directory.ClusterFile
	admin   private.SigningKey
	nodes   []*testNode
	boxes   *mailboxes
	fetches int
	dial    rpc.DialFunc // how clients reach the nodes; nil: over loopback

	mu     sync.Mutex
	dir    *directory.Directory
	signed *directory.Signed
	digest [32]byte
	serve  *directory.Signed // what clients are given; nil: signed
}

func newKey(t testing.TB) private.SigningKey {
	t.Helper()
	seed, err := private.Draw(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return seed.Signing()
}

// startCluster runs n nodes, of which every swarm has the given replicas (indexes). They are on a network in
// memory inside testenv.Bubble, otherwise on loopback.
func startCluster(t testing.TB, n int, swarms ...[]int) *testCluster {
	t.Helper()
	if testenv.InBubble(t) {
		return startClusterOn(t, memnet.New(1), n, swarms...)
	}
	return startClusterOn(t, nil, n, swarms...)
}

// startClusterOn does so on a network in memory, for bubbles.
func startClusterOn(t testing.TB, memory *memnet.Network, n int, swarms ...[]int) *testCluster {
	t.Helper()
	c := &testCluster{t: t, boxes: newMailboxes()}
	if memory != nil {
		c.dial = memory.Host("client").DialContext
	}
	c.admin = newKey(t)
	var boot []directory.Bootstrap
	for i := range n {
		key := newKey(t)
		pub := key.Public()
		node := &testNode{id: ident.NodeIDOf(pub[:]), key: key, dir: t.TempDir(), peer: "127.0.0.1:0",
			client: "127.0.0.1:0", listen: net.Listen, dial: (&net.Dialer{}).DialContext}
		if memory != nil {
			node.host = fmt.Sprint("node-", i)
			h := memory.Host(node.host)
			node.peer, node.client, node.listen, node.dial = ":0", ":0", h.Listen, h.DialContext
		}
		c.nodes = append(c.nodes, node)
	}
	slices.SortFunc(c.nodes, func(a, b *testNode) int { return slices.Compare(a.id[:], b.id[:]) })
	for _, node := range c.nodes {
		c.start(node)
		boot = append(boot, directory.Bootstrap{NodeID: node.id, ClientAddrs: []string{node.client}})
	}
	pub := c.admin.Public()
	file, err := directory.NewClusterFile("test", pub, [][32]byte{pub}, 1, [32]byte{1}, boot)
	if err != nil {
		t.Fatal(err)
	}
	c.file = file
	c.publish(func(d *directory.Directory) {
		for i, replicas := range swarms {
			s := directory.Swarm{ID: ident.SwarmID(i + 1), Config: 1}
			for _, r := range replicas {
				s.Replicas = append(s.Replicas, c.nodes[r].id)
			}
			slices.SortFunc(s.Replicas, func(a, b ident.NodeID) int { return slices.Compare(a[:], b[:]) })
			d.Swarms = append(d.Swarms, s)
			d.Slots = append(d.Slots, directory.SlotRange{
				First: ident.Slot(i * ident.SlotCount / len(swarms)),
				Last:  ident.Slot((i+1)*ident.SlotCount/len(swarms) - 1),
				Swarm: s.ID, Config: 1,
			})
		}
	})
	t.Cleanup(func() {
		for _, node := range c.nodes {
			c.crash(node)
		}
	})
	return c
}

// start runs a node, on the addresses it had before if it ran before.
func (c *testCluster) start(n *testNode) {
	c.t.Helper()
	identity, err := rpc.NewIdentity(n.key)
	if err != nil {
		c.t.Fatal(err)
	}
	peer, err := n.listen("tcp", n.peer)
	if err != nil {
		c.t.Fatal(err)
	}
	client, err := n.listen("tcp", n.client)
	if err != nil {
		c.t.Fatal(err)
	}
	if n.peer != peer.Addr().String() { // not after a crash: it keeps its addresses, and others read them
		n.peer, n.client = peer.Addr().String(), client.Addr().String()
	}
	dialer := rpc.NewPeerDialer(identity, n.dial)
	var mu sync.Mutex
	conns := map[ident.NodeID]*grpc.ClientConn{}
	cfg := onionrouter.Config{
		Self: n.id, Dir: filepath.Join(n.dir, "onion"), Directory: c, NoRelay: n.idle,
		Admit: func(ctx context.Context, _ []byte) (func() bool, error) {
			rpc.Admit(ctx) // as a node does; the listener allows an address few circuits until then
			c.mu.Lock()
			defer c.mu.Unlock()
			if n.defers != nil {
				n.deferred++
			}
			return func() bool { return true }, n.defers
		},
		DialPeer: func(ctx context.Context, id ident.NodeID) (grpc.ClientConnInterface, error) {
			c.mu.Lock()
			refuse, mute := n.refuse, n.mute
			c.mu.Unlock()
			if mute {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			mu.Lock()
			defer mu.Unlock()
			if refuse != nil && refuse(id) {
				return nil, errors.New("no")
			}
			if cc := conns[id]; cc != nil {
				return through{cc, c, n, id}, nil
			}
			cc, err := dialer.GRPC(id, func() (string, error) { return c.peerAddr(id) })
			conns[id] = cc
			return through{cc, c, n, id}, err
		},
	}
	n.dialPeer = cfg.DialPeer
	if _, measured := c.t.(*testing.B); measured { // tests come between nodes in DialPeer
		cfg.DialLink = func(ctx context.Context, id ident.NodeID) (net.Conn, error) {
			return n.peers.DialLink(ctx, dialer, c.node(id).peer, id)
		}
	}
	if !n.idle {
		cfg.Storage = saying{storage{c.boxes, n.id}, c, n}
	}
	if n.router, err = onionrouter.New(cfg); err != nil {
		c.t.Fatal(err)
	}
	n.peers = rpc.NewPeerListener(peer, rpc.PeerConfig{Identity: identity, Link: n.router.TakeLink,
		Trust: func(ident.NodeID) rpc.Trust { return rpc.Member }})
	n.guests = rpc.NewClientListener(client, rpc.ClientConfig{Identity: identity, Busy: n.router.Busy})
	n.router.RegisterPeer(n.peers.Server())
	n.router.RegisterClient(n.guests.Server())
	pb.RegisterClientsServer(n.guests.Server(), guests{c: c})
	ctx, cancel := context.WithCancel(context.Background())
	n.stop, n.done = cancel, make(chan struct{})
	var wg sync.WaitGroup
	for _, run := range []func(context.Context) error{n.router.Run, n.peers.Serve, n.guests.Serve} {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				c.t.Errorf("node %s: %v", n.id.Short(), err)
			}
		})
	}
	go func() {
		wg.Wait()
		for _, cc := range conns {
			_ = cc.Close()
		}
		close(n.done)
	}()
}

// crash ends a node and all its connections.
func (c *testCluster) crash(n *testNode) {
	if n.stop == nil {
		return
	}
	n.stop()
	n.guests.Close()
	n.peers.Close()
	<-n.done
	n.stop = nil
}

func (c *testCluster) node(id ident.NodeID) *testNode {
	for _, n := range c.nodes {
		if n.id == id {
			return n
		}
	}
	c.t.Fatalf("no node %s", id.Short())
	return nil
}

func (c *testCluster) peerAddr(id ident.NodeID) (string, error) {
	for _, n := range c.nodes {
		if n.id == id {
			return n.peer, nil
		}
	}
	return "", errors.New("unknown node")
}

// publish makes a new version of the directory.
func (c *testCluster) publish(change func(*directory.Directory)) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	d := directory.Directory{Version: 1, Cluster: c.file.ID}
	if c.dir != nil {
		d = *c.dir
		d.Version++
		d.Previous = c.digest
	}
	d.IssuedAt = unixms.Of(time.Now())
	d.ValidUntil = unixms.Of(time.Now().Add(directory.Validity))
	d.Nodes = nil
	for _, n := range c.nodes {
		d.Nodes = append(d.Nodes, directory.Node{
			ID: n.id, Key: n.key.Public(),
			Roles: directory.RoleStorage | directory.RoleRelay | directory.RoleDirectory,
			State: directory.Alive, Incarnation: 1, Weight: 100, PeerAddr: n.peer,
			ClientAddrs: []string{n.client}, OnionKeys: n.router.OnionKeys(),
		})
		d.Nodes[len(d.Nodes)-1].Announce(directory.CurrentProtocol)
	}
	if change != nil {
		change(&d)
	}
	body, err := d.Encode()
	if err != nil {
		c.t.Fatal(err)
	}
	c.dir, c.digest = &d, directory.Digest(body)
	c.signed = &directory.Signed{Body: body,
		Signatures: []directory.Signature{{Sig: directory.Sign(c.admin, body)}}}
}

// Current is what the relays go by.
func (c *testCluster) Current() (*directory.Directory, [32]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dir, c.digest
}

// guests serves the directory to clients.
type guests struct {
	pb.UnimplementedClientsServer
	c *testCluster
}

func (g guests) Directory(_ context.Context, r *pb.DirectoryRequest) (*pb.DirectoryResponse, error) {
	g.c.mu.Lock()
	defer g.c.mu.Unlock()
	g.c.fetches++
	s := g.c.signed
	if g.c.serve != nil {
		s = g.c.serve
	}
	d, err := directory.Decode(s.Body)
	if err != nil {
		return nil, err
	}
	resp := &pb.DirectoryResponse{NodeTimeMs: time.Now().UnixMilli(), Version: d.Version}
	if d.Version > r.GetNewerThan() || g.c.serve != nil {
		resp.SignedDirectory = s.Encode()
	}
	return resp, nil
}

// mailboxIn returns a mailbox that a swarm of the cluster stores.
func (c *testCluster) mailboxIn(swarm int, nth byte) ident.MailboxID {
	d, _ := c.Current()
	for i := range uint32(1 << 16) {
		m := ident.MailboxID{nth}
		binary.BigEndian.PutUint32(m[1:], i)
		if s, ok := d.SwarmOf(m); ok && s.ID == ident.SwarmID(swarm+1) {
			return m
		}
	}
	c.t.Fatal("no mailbox found")
	return ident.MailboxID{}
}

// connect runs a Network for a profile directory until the test ends or the returned function is called.
func (c *testCluster) connect(dir string, own ident.MailboxID, change func(*Config)) (*Network, func()) {
	c.t.Helper()
	cfg := Config{Cluster: c.file, Dir: dir, Mailbox: own, Dial: c.dial}
	if change != nil {
		change(&cfg)
	}
	n, err := New(cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			c.t.Errorf("network: %v", err)
		}
	})
	c.t.Cleanup(stop)
	return n, stop
}

func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func unsigned(_ ident.NodeID, _ [32]byte, at unixms.Time, _ string, b []byte) envelope.Signed {
	return envelope.Signed{TimeMS: at, Bytes: b}
}

package consensus

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/netfault"
)

func TestMain(m *testing.M) {
	testenv.SideBySide(2)
	goleak.VerifyTestMain(m)
}

var discard = slog.New(slog.DiscardHandler)

const testGroup ident.SwarmID = 7

// patience bounds waits for things that happen soon or never.
const patience = 2 * time.Minute

type listState struct {
	Index, Term uint64
	Commands    []string
}

// member is one node of a test cluster with its replica of testGroup.
type member struct {
	t      testing.TB
	c      *testCluster
	id     ServerID
	dir    string
	fsm    *listFSM
	sw     *netfault.Switch
	ip     string
	addr   string
	mux    *Mux
	stop   context.CancelFunc
	ended  chan error
	group  *Group
	fatal  chan error
	config func(*Config)
}

// testCluster is a group of members: on a network in memory inside testenv.Bubble, otherwise on loopback.
type testCluster struct {
	t       testing.TB
	members []*member
	network *memnet.Network // its hosts are named after the members' indexes

	mu     sync.Mutex
	refuse func(from, to ServerID) error // dials that fail, if not nil
}

func nodeID(n int) ident.NodeID { return ident.NodeIDOf([]byte{byte(n)}) }

// newCluster makes n members that are not started. config changes their configuration.
func newCluster(t testing.TB, n int, config func(*Config)) *testCluster {
	t.Helper()
	c := &testCluster{t: t, network: memnet.New(1)}
	for i := range n {
		m := &member{
			t: t, c: c, id: ServerID{Node: nodeID(i), Incarnation: 1}, fsm: newListFSM(), config: config,
			dir: filepath.Join(t.TempDir(), fmt.Sprint(i)), sw: new(netfault.Switch), ip: "127.0.0.1",
		}
		if testenv.InBubble(t) {
			host := c.network.Host(fmt.Sprint(i))
			m.sw, m.ip = netfault.Over(host), host.IP()
		}
		c.members = append(c.members, m)
	}
	t.Cleanup(func() {
		for _, m := range c.members {
			m.crash()
		}
	})
	return c
}

// startCluster starts a founded cluster of n members.
func startCluster(t testing.TB, n int, config func(*Config)) *testCluster {
	t.Helper()
	c := newCluster(t, n, config)
	for _, m := range c.members {
		m.start()
	}
	c.bootstrap()
	return c
}

func (c *testCluster) servers() []Server {
	var s []Server
	for _, m := range c.members {
		s = append(s, Server{ID: m.id})
	}
	return s
}

func (c *testCluster) bootstrap() {
	c.t.Helper()
	for _, m := range c.members {
		if err := m.group.Bootstrap(c.servers()); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *testCluster) dial(ctx context.Context, from *member, node ident.NodeID) (net.Conn, error) {
	for _, m := range c.members {
		if m.id.Node != node {
			continue
		}
		c.mu.Lock()
		addr, refuse := m.addr, c.refuse
		c.mu.Unlock()
		if refuse != nil {
			if err := refuse(from.id, m.id); err != nil {
				return nil, err
			}
		}
		if addr == "" {
			return nil, fmt.Errorf("node is down: %w", syscall.ECONNREFUSED)
		}
		conn, err := from.sw.Dial(ctx, "tcp", addr)
		if err == nil {
			_, err = conn.Write(from.id.Node[:])
		}
		return conn, err
	}
	return nil, fmt.Errorf("no node %s", node.Short())
}

// introduced yields connections that begin with the name of the node that dialed.
type introduced struct{ net.Listener }

func (l introduced) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &introducedConn{Conn: c}, nil
}

type introducedConn struct {
	net.Conn
	once sync.Once
	peer ident.NodeID
}

func (c *introducedConn) Peer() ident.NodeID { return c.peer }

func (c *introducedConn) Read(p []byte) (n int, err error) {
	c.once.Do(func() { _, err = io.ReadFull(c.Conn, c.peer[:]) })
	if err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// start opens the member's group on its directory and its state machine.
func (m *member) start() {
	m.t.Helper()
	l, err := m.sw.Under().Listen("tcp", net.JoinHostPort(m.ip, "0"))
	if err != nil {
		m.t.Fatal(err)
	}
	m.mux = NewMux(MuxConfig{Self: m.id.Node, Listener: introduced{m.sw.Listen(l)},
		Dial: func(ctx context.Context, node ident.NodeID) (net.Conn,
			error) {
			return m.c.dial(ctx, m, node)
		}})
	ctx, stop := context.WithCancel(context.Background())
	m.stop, m.ended = stop, make(chan error, 1)
	go func() { m.ended <- m.mux.Run(ctx) }()
	m.c.mu.Lock()
	m.addr = l.Addr().String()
	m.c.mu.Unlock()
	m.fatal = make(chan error, 1)
	cfg := Config{
		Group: testGroup, Self: m.id, Dir: m.dir, FSM: m.fsm, Mux: m.mux, WALSegmentBytes: 256 << 10,
		OnFatal: func(err error) { m.fatal <- err },
	}
	if m.config != nil {
		m.config(&cfg)
	}
	if m.group, err = Open(cfg); err != nil {
		m.t.Fatal(err)
	}
}

func (m *member) shut(end func()) {
	if m.group == nil {
		return
	}
	m.c.mu.Lock()
	m.addr = ""
	m.c.mu.Unlock()
	end()
	m.stop()
	if err := <-m.ended; err != nil {
		m.t.Errorf("mux ended: %v", err)
	}
	m.group = nil
}

func (m *member) crash() { m.shut(func() { m.group.Crash() }) }

// leader returns the member of live that leads, once all of live agree.
func (c *testCluster) leader(live ...*member) *member {
	c.t.Helper()
	if len(live) == 0 {
		live = c.members
	}
	deadline := time.After(patience)
	for {
		var changes []<-chan struct{}
		for _, m := range live {
			changes = append(changes, m.group.LeaderChanges())
		}
		var leads *member
		agree := 0
		for _, m := range live {
			if m.group.IsLeader() {
				leads = m
			}
		}
		for _, m := range live {
			if id, ok := m.group.Leader(); ok && leads != nil && id == leads.id.Node {
				agree++
			}
		}
		if agree == len(live) {
			return leads
		}
		any := make(chan struct{}, len(live))
		done := make(chan struct{})
		for _, ch := range changes {
			go func() {
				select {
				case <-ch:
					any <- struct{}{}
				case <-done:
				}
			}()
		}
		select {
		case <-any:
			close(done)
		case <-deadline:
			close(done)
			c.t.Fatalf("members never agreed on a leader: %+v", live[0].group.Stats())
		}
	}
}

// propose proposes on whoever leads among live, until it is acknowledged.
func (c *testCluster) propose(command string, live ...*member) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	for {
		_, err := c.leader(live...).group.Propose(ctx, []byte(command))
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			c.t.Fatalf("command %s was never acknowledged: %v", command, err)
		}
	}
}

// converge waits until every live member has the command, and all have the same list. propose may have
// proposed the command twice, and the second is not everywhere at once.
func (c *testCluster) converge(command string, live ...*member) []string {
	c.t.Helper()
	if len(live) == 0 {
		live = c.members
	}
	for _, m := range live {
		m.fsm.waitFor(c.t, command)
	}
	for end := time.Now().Add(patience); ; time.Sleep(time.Millisecond) {
		want, odd := live[0].fsm.commands(), []string(nil)
		for _, m := range live[1:] {
			if got := m.fsm.commands(); !slices.Equal(got, want) {
				odd = got
			}
		}
		if odd == nil {
			return want
		}
		if time.Now().After(end) {
			c.t.Fatalf("replicas differ:\n%s\n%s", strings.Join(odd, " "), strings.Join(want, " "))
		}
	}
}

func others(c *testCluster, not *member) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m == not })
}

// mustContain fails unless every acknowledged command is in list exactly once.
func mustContain(t testing.TB, list, acknowledged []string) {
	t.Helper()
	count := make(map[string]int)
	for _, c := range list {
		count[c]++
	}
	for _, c := range acknowledged {
		if count[c] != 1 {
			t.Errorf("acknowledged command %s: got it %d times, want once", c, count[c])
		}
	}
}

func testCommand(i int) []byte { return fmt.Appendf(nil, "c%d", i) }

func bigCommand(i, size int) []byte {
	c := fmt.Appendf(nil, "big%d-", i)
	return append(c, bytes.Repeat([]byte{'x'}, size-len(c))...)
}

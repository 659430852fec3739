package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
)

// preambleTimeout is how long a new connection may take to name its group.
const preambleTimeout = 5 * time.Second

// MuxConfig configures a Mux.
type MuxConfig struct {
	Self ident.NodeID
	// Listener yields connections of authenticated peers, each with a method Peer that names the node at its
	// other end. The Mux closes it.
	Listener net.Listener
	// Dial connects to a peer and authenticates it, looking up its address on every call. An error that
	// matches syscall.ECONNREFUSED means that no process listens there.
	Dial func(ctx context.Context, node ident.NodeID) (net.Conn, error)
	// Admit may refuse an accepted connection for a group; nil admits every authenticated peer.
	Admit func(c net.Conn, group ident.SwarmID) error
	// MayDial may refuse to connect to a peer for a group; nil allows all.
	MayDial func(node ident.NodeID, group ident.SwarmID) error
	Logger  *slog.Logger
}

// Mux shares one listener among the groups of a node. Each connection starts with the number of its group.
// Groups register themselves when they open.
type Mux struct {
	cfg     MuxConfig
	created time.Time // quiesced groups align their heartbeats to it

	mu         sync.Mutex
	running    context.Context // of Run; nil before and after
	groups     map[ident.SwarmID]*stream
	heartbeats map[ident.NodeID]chan heartbeatCall // queued heartbeats, by node
	wait       sync.WaitGroup
}

// NewMux returns a Mux; it accepts nothing before Run.
func NewMux(cfg MuxConfig) *Mux {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	return &Mux{cfg: cfg, created: time.Now(), groups: make(map[ident.SwarmID]*stream),
		heartbeats: make(map[ident.NodeID]chan heartbeatCall)}
}

// Run accepts connections and passes them to their groups until ctx ends, which is not an error, or the
// listener fails. It closes the listener and the heartbeat connections, and waits for pending handshakes.
func (m *Mux) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer m.wait.Wait()
	defer cancel()
	m.mu.Lock()
	m.running = ctx
	m.mu.Unlock()
	defer m.stopped()
	stop := context.AfterFunc(ctx, func() { _ = m.cfg.Listener.Close() })
	defer stop()
	for {
		c, err := m.cfg.Listener.Accept()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil
			}
			_ = m.cfg.Listener.Close()
			return fault.Wrap(fault.Unavailable, "accept raft connection", err)
		}
		m.wait.Go(func() { m.route(ctx, c) })
	}
}

// stopped prevents new goroutines from starting.
func (m *Mux) stopped() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = nil
}

// route reads the preamble of an accepted connection and passes it on.
func (m *Mux) route(ctx context.Context, c net.Conn) {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	group, incarnation, err := readPreamble(c)
	if err == nil && group == heartbeatGroup {
		err = m.serveHeartbeats(c)
	}
	if !stop() {
		return // ctx ended, c is closed
	}
	if err != nil {
		m.cfg.Logger.Debug("raft connection ended", "err", err)
		_ = c.Close()
		return
	}
	if s := m.streamFor(c, group, incarnation); s == nil || !s.offer(c) {
		_ = c.Close() // the peer retries
	}
}

// streamFor returns the stream of the replica that a peer calls, or nil if there is no such replica or the
// peer is not admitted.
func (m *Mux) streamFor(c net.Conn, group ident.SwarmID, incarnation uint32) *stream {
	if m.cfg.Admit != nil {
		if err := m.cfg.Admit(c, group); err != nil {
			m.cfg.Logger.Debug("raft connection refused", "err", err)
			return nil
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.groups[group]; s != nil && s.self.Incarnation == incarnation && !peerOf(c).IsZero() {
		return s
	}
	return nil
}

// peerOf returns the node at the other end of an accepted connection, or zero if it is unknown.
func peerOf(c net.Conn) (id ident.NodeID) {
	if p, ok := c.(interface{ Peer() ident.NodeID }); ok {
		id = p.Peer()
	}
	return id
}

// open registers a group and returns its stream layer.
func (m *Mux) open(group ident.SwarmID, self ServerID, onHeartbeat func(ServerID, heartbeat) bool) (*stream,
	error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.groups[group] != nil {
		return nil, fault.New(fault.Exists, fmt.Sprintf("open group %d", group), "is open on this node")
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &stream{mux: m, group: group, self: self, in: make(chan net.Conn), ctx: ctx, cancel: cancel,
		conns: make(map[*tracked]struct{}), lost: make(chan struct{}, 1), onHeartbeat: onHeartbeat}
	m.groups[group] = s
	return s, nil
}

// stream is one group's view of the Mux: the raft.StreamLayer of its transport.
type stream struct {
	mux    *Mux
	group  ident.SwarmID
	self   ServerID
	in     chan net.Conn
	lost   chan struct{}   // a connection that a peer opened has closed
	ctx    context.Context // ends at Close
	cancel context.CancelFunc

	onHeartbeat func(from ServerID, b heartbeat) (agreed bool)

	mu    sync.Mutex
	conns map[*tracked]struct{}
	quiet bool // permanently disconnected
	// temporarily disconnected
	paused bool
}

// offer passes an accepted connection to the group. It returns false if the group is disconnected or closed.
func (s *stream) offer(c net.Conn) bool {
	t, ok := s.track(c)
	if !ok {
		return false
	}
	t.accepted, t.peer = true, peerOf(c)
	select {
	case s.in <- t:
		return true
	case <-s.ctx.Done():
		_ = t.Close()
		return false
	}
}

// Accept returns the next connection of a peer.
func (s *stream) Accept() (net.Conn, error) {
	select {
	case c := <-s.in:
		return c, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial connects to the replica whose ServerID is addr.
func (s *stream) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, err := ParseServerID(string(addr))
	if err != nil {
		return nil, err
	}
	if mayDial := s.mux.cfg.MayDial; mayDial != nil {
		if err := mayDial(id.Node, s.group); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	c, err := s.mux.cfg.Dial(ctx, id.Node)
	if err != nil {
		return nil, err
	}
	if err := writePreamble(c, s.group, id.Incarnation); err != nil {
		_ = c.Close()
		return nil, err
	}
	t, ok := s.track(c)
	if !ok {
		_ = c.Close()
		return nil, net.ErrClosed
	}
	return t, nil
}

// Addr is the replica's own ServerID: addresses are looked up by the dialer.
func (s *stream) Addr() net.Addr { return serverAddr(s.self.String()) }

// Close unregisters the group from the Mux and closes its connections.
func (s *stream) Close() error {
	s.mux.mu.Lock()
	if s.mux.groups[s.group] == s {
		delete(s.mux.groups, s.group)
	}
	s.mux.mu.Unlock()
	s.cancel()
	s.silence()
	return nil
}

// silence permanently disconnects the replica, so that its state can no longer affect any peer.
func (s *stream) silence() {
	s.mu.Lock()
	s.quiet = true
	s.mu.Unlock()
	s.pause(true)
}

// pause closes every connection and rejects new ones until it is called with false.
func (s *stream) pause(on bool) {
	s.mu.Lock()
	s.paused = on
	conns := s.conns
	s.conns = make(map[*tracked]struct{})
	s.mu.Unlock()
	for t := range conns {
		_ = t.Conn.Close()
	}
}

// connected reports whether the group can exchange messages with its peers.
func (s *stream) connected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.quiet && !s.paused
}

func (s *stream) track(c net.Conn) (*tracked, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.quiet || s.paused {
		return nil, false
	}
	t := &tracked{Conn: c, stream: s}
	s.conns[t] = struct{}{}
	return t, true
}

// tracked is a connection that its group can close from outside.
type tracked struct {
	net.Conn
	stream   *stream
	accepted bool
	peer     ident.NodeID // accepted: the node at the other end
}

func (t *tracked) Close() error {
	t.stream.mu.Lock()
	delete(t.stream.conns, t)
	t.stream.mu.Unlock()
	if t.accepted {
		notify.Wake(t.stream.lost)
	}
	return t.Conn.Close()
}

type serverAddr string

func (serverAddr) Network() string  { return "starling-raft" }
func (a serverAddr) String() string { return string(a) }

// writePreamble names the replica that a connection is for. Raft's calls do not, so a rebuilt replica would
// otherwise answer and vote in place of its predecessor.
func writePreamble(c net.Conn, group ident.SwarmID, incarnation uint32) error {
	_ = c.SetWriteDeadline(time.Now().Add(preambleTimeout))
	b := binary.BigEndian.AppendUint32(nil, uint32(group))
	_, err := c.Write(binary.BigEndian.AppendUint32(b, incarnation))
	_ = c.SetWriteDeadline(time.Time{})
	return err
}

func readPreamble(c net.Conn) (group ident.SwarmID, incarnation uint32, err error) {
	var b [8]byte
	_ = c.SetReadDeadline(time.Now().Add(preambleTimeout))
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return 0, 0, err
	}
	_ = c.SetReadDeadline(time.Time{})
	return ident.SwarmID(binary.BigEndian.Uint32(b[:])), binary.BigEndian.Uint32(b[4:]), nil
}

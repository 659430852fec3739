// Package netfault injects faults into a node's network and clock. Every dial, accept and gossip packet
// between nodes passes through a Switch.
//
// Production uses a nil *Switch, which has no overhead. Tests and the embedded cluster have one Switch per
// node. Cut isolates the node as if its cable were pulled: data in both directions is dropped, and its
// connections are closed soon after. CutFrom does that for some addresses only. SetDelay makes its links slow
// and lossy, and SetClock shifts its clock.
// Client connections bypass the Switch, so a cut node still hears its clients.
//
// A Switch uses the machine's network, or the Network given to Over. A node has no other way to listen or
// dial, so a whole cluster can run in memory.
package netfault

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// ErrCut is returned by a dial while the node is cut off.
var ErrCut = errors.New("network is cut off by a test switch")

// closeAfter is how long connections stay black holes before they are closed: long enough that a peer sees
// silence first, as with a pulled cable, short enough that a test need not wait for keepalives.
const closeAfter = 100 * time.Millisecond

// retransmit is the delay that a lost segment adds to a stream, until TCP sends it again.
const retransmit = 200 * time.Millisecond

// Network lets a node listen and dial. Network names and addresses are those of package net.
type Network interface {
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
	Listen(network, addr string) (net.Listener, error)
	ListenPacket(network, addr string) (net.PacketConn, error)
}

// machine is the machine's own network.
type machine struct{}

func (*machine) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return machinenet.DialContext(ctx, network, addr)
}

func (*machine) Listen(network, addr string) (net.Listener, error) {
	return machinenet.Listen(network, addr)
}

func (*machine) ListenPacket(network, addr string) (net.PacketConn, error) {
	return machinenet.ListenPacket(network, addr)
}

// Switch injects faults into the network of one node. A zero or nil Switch passes everything. It is safe for
// concurrent use.
type Switch struct {
	under Network // nil: the machine's; never changed

	mu    sync.Mutex
	cut   bool
	from  []netip.Addr // the hosts that it is cut off from, even if cut is false
	delay time.Duration
	loss  float64
	ahead time.Duration
	conns map[*conn]struct{}
}

// Over returns a Switch on the given network, or on the machine's if that is nil.
func Over(under Network) *Switch { return &Switch{under: under} }

// Under returns the underlying network, which has no injected faults.
func (s *Switch) Under() Network {
	if s == nil || s.under == nil {
		return new(machine)
	}
	return s.under
}

// Cut isolates the node, or reconnects it if cut is false. Existing connections do not survive a cut.
func (s *Switch) Cut(cut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cut = cut
	s.dropCutLocked()
}

// CutFrom isolates the node from the hosts with the given addresses, in place of those of an earlier call.
func (s *Switch) CutFrom(hosts []netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.from = nil
	for _, ip := range hosts {
		s.from = append(s.from, ip.Unmap())
	}
	s.dropCutLocked()
}

// isCutFromLocked reports whether the node is cut off from the host of addr.
func (s *Switch) isCutFromLocked(addr net.Addr) bool {
	if s.cut {
		return true
	}
	ip, ok := addr.(interface{ AddrPort() netip.AddrPort })
	return ok && slices.Contains(s.from, ip.AddrPort().Addr().Unmap())
}

// dropCutLocked ends the connections that cross a cut.
func (s *Switch) dropCutLocked() {
	var lost []*conn
	for c := range s.conns {
		if s.isCutFromLocked(c.RemoteAddr()) {
			c.blackhole()
			lost = append(lost, c)
		}
	}
	if len(lost) > 0 {
		time.AfterFunc(closeAfter, func() {
			for _, c := range lost {
				_ = c.abort()
			}
		})
	}
}

// IsCut reports whether the node is cut off from all others now.
func (s *Switch) IsCut() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cut
}

// SetDelay makes every write and packet take d longer, and loses the fraction loss (0 to 1) of packets; a
// stream loses nothing but waits for a retransmission instead. Zero values heal.
func (s *Switch) SetDelay(d time.Duration, loss float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay, s.loss = d, loss
}

// SetClock shifts the node's clock by d. Zero removes the shift.
func (s *Switch) SetClock(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ahead = d
}

// Now returns the node's time.
func (s *Switch) Now() time.Time {
	if s == nil {
		return time.Now()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Add(s.ahead)
}

// Dial connects like net.Dialer, unless the node is cut off, and puts the connection under the switch.
func (s *Switch) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if s.IsCut() {
		return nil, &net.OpError{Op: "dial", Net: network, Err: ErrCut}
	}
	c, err := s.Under().DialContext(ctx, network, addr)
	if err != nil || s == nil {
		return c, err
	}
	return s.Wrap(c)
}

// Wrap puts a connection under the switch. While the node is cut off from its peer, it closes c and returns ErrCut.
func (s *Switch) Wrap(c net.Conn) (net.Conn, error) {
	if s == nil {
		return c, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isCutFromLocked(c.RemoteAddr()) {
		_ = c.Close()
		return nil, &net.OpError{Op: "wrap", Net: c.LocalAddr().Network(), Err: ErrCut}
	}
	w := &conn{Conn: c, sw: s, dead: make(chan struct{})}
	if s.conns == nil {
		s.conns = make(map[*conn]struct{})
	}
	s.conns[w] = struct{}{}
	return w, nil
}

// Listen puts every connection that l accepts under the switch. While the node is cut off, incoming connections
// are closed and Accept keeps waiting.
func (s *Switch) Listen(l net.Listener) net.Listener {
	if s == nil {
		return l
	}
	return &listener{Listener: l, sw: s}
}

// DropPacket reports whether to drop the next packet to or from peer.
func (s *Switch) DropPacket(peer net.Addr) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isCutFromLocked(peer) || (s.loss > 0 && rand.Float64() < s.loss)
}

// PacketDelay returns the delay to add to the next packet.
func (s *Switch) PacketDelay() time.Duration {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.delay
}

// writeDelay returns how long the next write to a stream takes.
func (s *Switch) writeDelay() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.delay
	if s.loss > 0 && rand.Float64() < s.loss {
		d += retransmit
	}
	return d
}

func (s *Switch) forget(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

type listener struct {
	net.Listener
	sw *Switch
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if w, err := l.sw.Wrap(c); err == nil {
			return w, nil
		}
	}
}

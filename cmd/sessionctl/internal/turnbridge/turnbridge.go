// Package turnbridge connects a browser to the tunnel of a call. A page cannot send datagrams of its own, but
// it can be told to use nothing but a TURN server. A Bridge is such a server on loopback, whose relayed
// address is the tunnel.
package turnbridge

import (
	"crypto/rand"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/pion/logging"
	"github.com/pion/turn/v5"
	"golang.org/x/net/netutil"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/callrelay"
	"github.com/starling-swarm/starling/internal/callwire"
	"github.com/starling-swarm/starling/internal/fault"
)

const (
	realm = "starling"
	// maxConnections allows one for each interface and address family of a machine.
	maxConnections = 64
)

// Access is what a page needs to use a bridge.
type Access struct {
	Port     int // TCP, on 127.0.0.1
	Username string
	Password string
}

// A Bridge serves one link.
type Bridge struct {
	Access Access

	link    call.Link
	server  *turn.Server
	owner   atomic.Pointer[allocation]
	reading sync.WaitGroup
}

// Open starts a bridge, which takes over the link. Errors: Unavailable.
func Open(link call.Link) (*Bridge, error) {
	const op = "open local TURN server"
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, op, err)
	}
	b := &Bridge{link: link, Access: Access{listener.Addr().(*net.TCPAddr).Port, realm, rand.Text()}}
	key := turn.GenerateAuthKey(b.Access.Username, realm, b.Access.Password)
	b.server, err = turn.NewServer(turn.ServerConfig{
		Realm:         realm,
		LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard},
		InboundMTU:    callwire.MaxPacket,
		AuthHandler: func(r *turn.RequestAttributes) (string, []byte, bool) {
			return r.Username, key, r.Username == b.Access.Username
		},
		ListenerConfigs: []turn.ListenerConfig{{Listener: netutil.LimitListener(listener, maxConnections),
			RelayAddressGenerator: generator{b}}},
	})
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, op, errors.Join(err, listener.Close()))
	}
	b.reading.Go(b.read)
	return b, nil
}

func (b *Bridge) read() {
	for buf := make([]byte, callwire.MaxPacket); ; {
		n, _, err := b.link.ReadFrom(buf)
		if err != nil {
			return
		}
		if a := b.owner.Load(); a != nil {
			callrelay.Offer(a.in, append([]byte(nil), buf[:n]...))
		}
	}
}

// Close closes the server and the link.
func (b *Bridge) Close() error {
	defer b.reading.Wait()
	return errors.Join(b.link.Close(), b.server.Close())
}

type generator struct{ *Bridge }

var errOnlyUDP = errors.New("the tunnel carries only datagrams")

func (generator) Validate() error { return nil }

func (g generator) AllocatePacketConn(turn.AllocateListenerConfig) (net.PacketConn, net.Addr, error) {
	a := &allocation{Link: g.link, bridge: g.Bridge, in: make(chan []byte, 512), closed: make(chan struct{})}
	return a, g.link.LocalAddr(), nil
}

func (generator) AllocateListener(turn.AllocateListenerConfig) (net.Listener, net.Addr, error) {
	return nil, nil, errOnlyUDP
}

func (generator) AllocateConn(turn.AllocateConnConfig) (net.Conn, error) { return nil, errOnlyUDP }

// An allocation is one of the browser's. Browsers make several, for each interface or for RTCP. The first
// that sends owns the tunnel until it closes, because ICE fails if the answers go to another.
type allocation struct {
	call.Link
	bridge *Bridge
	in     chan []byte
	closed chan struct{}
	once   sync.Once
}

func (a *allocation) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case packet := <-a.in:
		return copy(b, packet), a.RemoteAddr(), nil
	case <-a.closed:
		return 0, nil, net.ErrClosed
	}
}

func (a *allocation) WriteTo(b []byte, to net.Addr) (int, error) {
	if a.bridge.owner.CompareAndSwap(nil, a); a.bridge.owner.Load() != a {
		return len(b), nil
	}
	return a.Link.WriteTo(b, to)
}

func (a *allocation) Close() error {
	a.once.Do(func() { close(a.closed) })
	a.bridge.owner.CompareAndSwap(a, nil)
	return nil
}

//go:build !js

package turnbridge

import (
	"crypto/rand"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/logging"
	"github.com/pion/turn/v5"
	"golang.org/x/net/netutil"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/callwire"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/notify"
)

const (
	realm = "starling"
	// maxConnections allows one for each interface and address family of a machine.
	maxConnections = 64
)

// A Bridge serves one link.
type Bridge struct {
	Access Access

	link    call.Link
	server  *turn.Server
	owner   atomic.Pointer[allocation]
	reading sync.WaitGroup

	ice        standIn
	generation atomic.Int64              // counts restarts
	heard      atomic.Pointer[time.Time] // when the browser last sent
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
		if replies, taken := b.intercept(buf[:n], false); taken {
			for _, reply := range replies {
				_, _ = b.link.WriteTo(reply, b.link.RemoteAddr()) // it fails only when the link is closed
			}
		} else if a := b.owner.Load(); a != nil {
			notify.Offer(a.in, append([]byte(nil), buf[:n]...))
		}
	}
}

// Silence returns how long ago the browser last sent a packet, or 0 before its first.
func (b *Bridge) Silence() time.Duration {
	if at := b.heard.Load(); at != nil {
		return time.Since(*at)
	}
	return 0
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
	a := &allocation{Link: g.link, bridge: g.Bridge, in: make(chan []byte, 512), closed: make(chan struct{}),
		generation: g.generation.Load()}
	return a, g.link.LocalAddr(), nil
}

func (generator) AllocateListener(turn.AllocateListenerConfig) (net.Listener, net.Addr, error) {
	return nil, nil, errOnlyUDP
}

func (generator) AllocateConn(turn.AllocateConnConfig) (net.Conn, error) { return nil, errOnlyUDP }

// An allocation is one of the browser's. Browsers make several, for each interface or for RTCP. The first
// that sends owns the tunnel until it closes or ICE restarts, because ICE fails if the answers go to another.
type allocation struct {
	call.Link
	bridge     *Bridge
	in         chan []byte
	closed     chan struct{}
	once       sync.Once
	generation int64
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
	if a.generation != a.bridge.generation.Load() {
		a.bridge.owner.CompareAndSwap(a, nil) // it may have raced with the restart
		return len(b), nil
	}
	a.bridge.owner.CompareAndSwap(nil, a)
	if a.bridge.owner.Load() != a {
		return len(b), nil
	}
	a.bridge.heard.Store(new(time.Now()))
	replies, taken := a.bridge.intercept(b, true)
	if !taken {
		return a.Link.WriteTo(b, to)
	}
	for _, reply := range replies {
		notify.Offer(a.in, reply)
	}
	return len(b), nil
}

func (a *allocation) Close() error {
	a.once.Do(func() { close(a.closed) })
	a.bridge.owner.CompareAndSwap(a, nil)
	return nil
}

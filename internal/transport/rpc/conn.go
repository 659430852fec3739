package rpc

import (
	"context"
	"crypto/tls"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// KeepaliveTime is how long a Conn may be silent before it sends an HTTP/2 ping.
const KeepaliveTime = keepaliveTime

// Conn is a client's gRPC connection to a node over a single TLS connection. It never reconnects and has no
// timeout of its own: its owner knows the link's speed, and uses Heard to decide when it is dead.
type Conn struct {
	*grpc.ClientConn
	raw *watched
}

// Connect connects to the client listener of the node want, at the first of addrs that proves to be the node.
// Errors: Unavailable, Denied (another node answers).
func Connect(ctx context.Context, want ident.NodeID, addrs []string, dial DialFunc) (*Conn, error) {
	if len(addrs) == 0 {
		return nil, fault.New(fault.Unavailable, "dial node "+want.Short(), "has no client address")
	}
	secure, err := race(ctx, func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := clientDial(dial)(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &watched{Conn: withFirstFlight(c), opened: time.Now(), done: make(chan struct{})}, nil
	}, addrs, dialTLS(nil, want, protoGRPC))
	if err != nil {
		return nil, err
	}
	raw := secure.(*tls.Conn).NetConn().(*watched)
	var taken atomic.Bool
	cc, err := newConn(want, func(context.Context) (net.Conn, error) {
		if taken.Swap(true) { // gRPC is redialing, so it has abandoned the connection
			_ = raw.Close()
			return nil, net.ErrClosed
		}
		return withPreface(secure), nil
	}, grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: KeepaliveTime, Timeout: math.MaxInt64,
		PermitWithoutStream: true}))
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	cc.Connect()
	return &Conn{cc, raw}, nil
}

// Close ends the connection at once, even if the network accepts no more bytes.
func (c *Conn) Close() error {
	_ = c.raw.Close()
	return c.ClientConn.Close()
}

// Done is closed when the connection has ended, before its calls fail. The owner must still call Close.
func (c *Conn) Done() <-chan struct{} { return c.raw.done }

// Alive reports whether the connection has not ended. It is false for nil.
func (c *Conn) Alive() bool {
	if c == nil {
		return false
	}
	select {
	case <-c.raw.done:
		return false
	default:
		return true
	}
}

// Opened returns when the connection was made.
func (c *Conn) Opened() time.Time { return c.raw.opened }

// Heard returns when a byte last arrived.
func (c *Conn) Heard() time.Time { return c.raw.opened.Add(time.Duration(c.raw.heard.Load())) }

// RemoteAddr returns the address that was reached.
func (c *Conn) RemoteAddr() net.Addr { return c.raw.RemoteAddr() }

// Ping returns once the node has answered a call. It queues behind earlier data. Errors: as FetchDirectory.
func (c *Conn) Ping(ctx context.Context) error {
	_, err := c.AskBusy(ctx)
	return err
}

// watched is a connection that records the time of its last read and whether it is closed.
type watched struct {
	net.Conn
	opened time.Time
	heard  atomic.Int64 // nanoseconds since opened
	end    sync.Once
	done   chan struct{}
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if n > 0 {
		w.heard.Store(int64(time.Since(w.opened)))
	}
	return n, err
}

// Write closes the connection after an error. gRPC would retry new calls without a pause until its reader fails too.
func (w *watched) Write(p []byte) (int, error) {
	n, err := w.Conn.Write(p)
	if err != nil {
		_ = w.Close()
	}
	return n, err
}

func (w *watched) Close() error {
	w.end.Do(func() { close(w.done) })
	return w.Conn.Close()
}

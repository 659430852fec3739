package rpc

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/credentials"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
)

// protoCall selects the call relay on the client listener.
const protoCall = "starling-call/1"

// DialCall opens a TLS connection to the call relay of a node. A nil dial is the plain network. Errors:
// Unavailable, Denied (another node answers).
func DialCall(ctx context.Context, node *directory.Node, dial DialFunc) (net.Conn, error) {
	if len(node.ClientAddrs) == 0 {
		return nil, fault.New(fault.Unavailable, "dial node "+node.ID.Short(), "has no client address")
	}
	return race(ctx, clientDial(dial), node.ClientAddrs, dialTLS(nil, node.ID, protoCall))
}

// dispatcher diverts connections from gRPC: those of browsers before their handshake, and those of the call relay
// after it.
type dispatcher struct {
	credentials.TransportCredentials
	take   func(net.Conn)
	shared *atomic.Pointer[connQueue] // see ClientListener.Share
}

func (d dispatcher) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	v := raw.(*visitor)
	_, inTunnel := v.Conn.(tunneled)
	if web := d.shared.Load(); web != nil && !web.isClosed() && !inTunnel {
		var named bool
		if raw, named = namesServer(raw); named && web.put(&strangerConn{Conn: raw, visitor: v}) {
			return nil, nil, credentials.ErrConnDispatched
		}
	}
	conn, info, err := d.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	if tls, ok := info.(credentials.TLSInfo); ok && tls.State.NegotiatedProtocol == protoCall {
		d.take(&strangerConn{Conn: conn, visitor: v})
		return nil, nil, credentials.ErrConnDispatched
	}
	return conn, visitorInfo{info, v}, nil
}

// strangerConn is a connection to the call relay or the web endpoint.
type strangerConn struct {
	net.Conn
	visitor *visitor
	once    sync.Once
}

// Admit frees the connection from the limits on strangers.
func (c *strangerConn) Admit() {
	c.once.Do(func() { c.visitor.change(func() { c.visitor.admitted++ }) })
}

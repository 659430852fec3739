//go:build !js

package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/coder/websocket"

	"github.com/starling-swarm/starling/internal/directory"
)

// Dialable returns the client addresses of a node that this program can dial: host:port, and then web endpoints.
func Dialable(addrs []string) []string {
	return slices.Concat(directory.DirectAddrs(addrs), directory.WebAddrs(addrs))
}

// withTunnels extends dial to the addresses of web endpoints.
func withTunnels(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if _, isWeb := directory.WebSocketURL(addr); !isWeb {
			return dial(ctx, network, addr)
		}
		// The pinned handshake inside the tunnel authenticates the node. Checking the endpoint's certificate as
		// well would only lock out clients when it has expired, or when an office's proxy replaces it.
		return OpenTunnel(ctx, addr, dial, &tls.Config{InsecureSkipVerify: true})
	}
}

// A TunnelRefusal is an HTTP response in place of a WebSocket.
type TunnelRefusal struct {
	Status int
	Header http.Header
}

func (r *TunnelRefusal) Error() string {
	return fmt.Sprintf("it answers with HTTP status %d instead of a WebSocket", r.Status)
}

// OpenTunnel opens the WebSocket of the web endpoint that addr announces. dial reaches its host, and secure
// configures HTTPS. Errors: *TunnelRefusal; those of dial and of the TLS handshake.
func OpenTunnel(ctx context.Context, addr string, dial DialFunc, secure *tls.Config) (net.Conn, error) {
	socketURL, ok := directory.WebSocketURL(addr)
	if !ok {
		return nil, fmt.Errorf("%q is not a web endpoint", addr)
	}
	raw, err := orNet(dial)(ctx, "tcp", directory.WebHostPort(addr))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*handshakeTimeout) // TLS, and the upgrade
	defer cancel()
	client := &http.Client{
		Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true,
			DialContext: func(context.Context, string, string) (net.Conn, error) { return raw, nil }},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	ws, response, err := websocket.Dial(ctx, socketURL, &websocket.DialOptions{HTTPClient: client})
	if err == nil {
		return &tunnel{Conn: websocket.NetConn(context.WithoutCancel(ctx), ws, websocket.MessageBinary), ws: ws,
			raw: raw}, nil
	}
	_ = raw.Close()
	if response != nil && response.StatusCode != http.StatusSwitchingProtocols {
		return nil, &TunnelRefusal{Status: response.StatusCode, Header: response.Header}
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err // the rest repeats the address
	}
	return nil, err
}

// tunnel is a WebSocket with the addresses of its TCP connection.
type tunnel struct {
	net.Conn
	ws  *websocket.Conn
	raw net.Conn
}

func (t *tunnel) LocalAddr() net.Addr  { return t.raw.LocalAddr() }
func (t *tunnel) RemoteAddr() net.Addr { return t.raw.RemoteAddr() }

// Close skips the closing handshake, which would stall on a dead network.
func (t *tunnel) Close() error {
	err := t.raw.Close()
	_ = t.ws.CloseNow()
	_ = t.Conn.Close() // stops the timers of its deadlines
	return err
}

package webgate

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/coder/websocket"
)

// problemHeader tells Probe why the endpoint refuses a request that should come from a reverse proxy.
const problemHeader = "Starling-Problem"

// Values of problemHeader.
const (
	unknownProxy   = "unknown-proxy"
	noForwardedFor = "no-forwarded-for"
)

// connKey leads from a request's context to its connection.
type connKey struct{}

// serveSocket hands a WebSocket to the client listener, and returns when that has closed it.
func (g *Gate) serveSocket(w http.ResponseWriter, r *http.Request) {
	remote, problem := g.remoteAddr(r)
	if problem != "" {
		w.Header().Set(problemHeader, problem)
		http.Error(w, "the request did not come through the reverse proxy, or lacks X-Forwarded-For",
			http.StatusForbidden)
		return
	}
	if !g.beginSocket() {
		return
	}
	defer g.sockets.Done()
	ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{InsecureSkipVerify: true}) // any origin
	if err != nil {
		return // Accept has answered
	}
	raw := rawConn(r.Context().Value(connKey{}).(net.Conn))
	_ = raw.SetDeadline(time.Time{}) // fails only on a closed connection
	admit(raw)                       // from here on the client listener limits it
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	g.env.Take(&socket{websocket.NetConn(ctx, ws, websocket.MessageBinary), remote, cancel})
	<-ctx.Done()
	_ = raw.Close() // first, because a closing handshake would wait for the peer
	_ = ws.CloseNow()
}

// rawConn returns the listener's connection below conn.
func rawConn(conn net.Conn) net.Conn {
	for {
		layer, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = layer.NetConn()
	}
}

// admit frees a connection from the listener's limits on strangers.
func admit(conn net.Conn) {
	if stranger, ok := rawConn(conn).(interface{ Admit() }); ok {
		stranger.Admit()
	}
}

// beginSocket counts a socket, unless Serve is ending.
func (g *Gate) beginSocket() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.stopped {
		g.sockets.Add(1)
	}
	return !g.stopped
}

// remoteAddr returns the browser's address, or a value of problemHeader. Behind a proxy it is the last address in
// X-Forwarded-For that is not a proxy's: the browser can write the earlier ones.
func (g *Gate) remoteAddr(r *http.Request) (remote net.Addr, problem string) {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return nil, unknownProxy
	}
	if g.proxies == nil {
		return net.TCPAddrFromAddrPort(peer), ""
	}
	isProxy := func(a netip.Addr) bool {
		return slices.ContainsFunc(g.proxies, func(p netip.Prefix) bool { return p.Contains(a.Unmap()) })
	}
	addr := peer.Addr()
	if !isProxy(addr) {
		return nil, unknownProxy
	}
	for _, hop := range slices.Backward(strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")) {
		hop = strings.TrimSpace(hop)
		if withPort, err := netip.ParseAddrPort(hop); err == nil {
			addr = withPort.Addr()
		} else if addr, err = netip.ParseAddr(hop); err != nil {
			return nil, noForwardedFor
		}
		if !isProxy(addr) {
			break
		}
	}
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)), ""
}

// socket is a WebSocket as a connection from the browser's address.
type socket struct {
	net.Conn
	remote net.Addr
	end    context.CancelFunc
}

func (s *socket) RemoteAddr() net.Addr { return s.remote }

func (s *socket) Close() error {
	s.end()
	return nil
}

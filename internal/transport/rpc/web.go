package rpc

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"sync"
)

// Take serves a connection that arrived through the web endpoint like one that the listener has accepted. The
// limits apply to its RemoteAddr.
func (c *ClientListener) Take(conn net.Conn) {
	if !c.merged.taken.put(tunneled{conn}) {
		_ = conn.Close()
	}
}

// Share returns a listener that, until it is closed, gets the connections whose TLS handshake names a server, as
// those of browsers do and those of other clients do not. They are limited as by LimitStrangers.
func (c *ClientListener) Share() net.Listener {
	shared := newConnQueue(c.Addr())
	c.shared.Store(shared)
	return shared
}

// LimitStrangers returns a listener whose connections are limited like those of strangers on the client listener,
// until their method Admit is called.
func LimitStrangers(l net.Listener) net.Listener {
	maxWeight := lobbyWeight
	if _, limit := Descriptors(); limit > 0 {
		maxWeight = min(maxWeight, max(limit/16, 1))
	}
	return strangers{newLobby(Patient(l), maxWeight)}
}

type strangers struct{ *lobby }

func (s strangers) Accept() (net.Conn, error) {
	conn, err := s.lobby.Accept()
	if err != nil {
		return nil, err
	}
	return &strangerConn{Conn: conn, visitor: conn.(*visitor)}, nil
}

// tunneled marks a connection of Take. It is never shared, so that tunnels cannot be nested.
type tunneled struct{ net.Conn }

// mergedListener accepts the connections of a socket and those of Take.
type mergedListener struct {
	net.Listener
	taken *connQueue

	mu  sync.Mutex
	err error // that ended pump
}

// pump moves the socket's connections to the queue until the socket is closed.
func (m *mergedListener) pump() {
	defer m.taken.close()
	for {
		conn, err := m.Listener.Accept()
		if err != nil {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.err = err
			return
		}
		if !m.taken.put(conn) {
			_ = conn.Close()
			return
		}
	}
}

func (m *mergedListener) Accept() (net.Conn, error) {
	conn, err := m.taken.Accept()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil && m.err != nil {
		return nil, m.err
	}
	return conn, err
}

func (m *mergedListener) Close() error {
	m.taken.close()
	return m.Listener.Close()
}

// namesServer reads a ClientHello, and returns a connection from which it can be read again.
func namesServer(conn net.Conn) (again net.Conn, named bool) {
	var hello bytes.Buffer
	probe := tls.Server(probeConn{replayConn{conn, io.TeeReader(conn, &hello)}}, &tls.Config{
		GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
			named = h.ServerName != ""
			return nil, io.EOF
		},
	})
	_ = probe.Handshake() // always fails; the real handshake reports a malformed hello
	return replayConn{conn, io.MultiReader(&hello, conn)}, named
}

type replayConn struct {
	net.Conn
	from io.Reader
}

func (c replayConn) Read(b []byte) (int, error) { return c.from.Read(b) }

// probeConn discards what is written to it.
type probeConn struct{ net.Conn }

func (probeConn) Write(b []byte) (int, error) { return len(b), nil }

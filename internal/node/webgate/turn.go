package webgate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/starling-swarm/starling/internal/calling/turnbridge"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// A turnListener lets HTTP and TURN share a port, so that calls pass wherever HTTPS does.
type turnListener struct {
	net.Listener
	gate *Gate
	ctx  context.Context
}

func (l turnListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &sniffedConn{Conn: conn, listener: l}, nil
}

// A sniffedConn serves TURN within the HTTP server's first Read if the first byte is 0, and then appears empty. So the
// server's timeout covers the wait for that byte, and its shutdown closes the connection.
type sniffedConn struct {
	net.Conn
	listener turnListener
	sniffed  bool
}

func (c *sniffedConn) NetConn() net.Conn { return c.Conn }

func (c *sniffedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.sniffed || n == 0 {
		return n, err
	}
	c.sniffed = true
	if b[0] != 0 {
		return n, err
	}
	if g := c.listener.gate; g.env.TURN != nil && g.beginSocket() {
		defer g.sockets.Done()
		g.env.TURN(c.listener.ctx, turnConn{c.Conn, io.MultiReader(strings.NewReader(string(b[:n])), c.Conn)})
	}
	return 0, io.EOF
}

// A turnConn is a connection whose first bytes were read already.
type turnConn struct {
	net.Conn
	in io.Reader
}

func (c turnConn) Read(b []byte) (int, error) { return c.in.Read(b) }

func (c turnConn) Admit() { admit(c.Conn) }

// Errors of ProbeTURN.
var (
	ErrOnlyHTTP = errors.New("a reverse proxy answers, which carries only HTTP")
	ErrNoCalls  = errors.New("the node relays no calls of phones")
)

// ProbeTURN connects to the endpoint that addr announces as the call of a browser does where UDP is blocked. A nil
// roots means the system's. Errors: ErrOnlyHTTP, ErrNoCalls, Unavailable.
func ProbeTURN(ctx context.Context, addr string, roots *x509.CertPool) error {
	hostPort := directory.WebHostPort(addr)
	conn, err := machinenet.DialContext(ctx, "tcp", hostPort)
	if err != nil {
		return fault.Wrap(fault.Unavailable, "", err)
	}
	raw := conn
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	if socket, _ := directory.WebSocketURL(addr); strings.HasPrefix(socket, "wss:") {
		host, _, _ := net.SplitHostPort(hostPort)
		secure := tls.Client(raw, &tls.Config{RootCAs: roots, ServerName: host})
		if err := secure.HandshakeContext(ctx); err != nil {
			return fault.Wrap(fault.Unavailable, "", err)
		}
		conn = secure
	}
	switch err := turnbridge.Probe(conn); {
	case err == nil:
		return nil
	case errors.Is(err, turnbridge.ErrNotTURN):
		return ErrOnlyHTTP
	case errors.Is(err, io.EOF):
		return ErrNoCalls
	default:
		return fault.Wrap(fault.Unavailable, "", err)
	}
}

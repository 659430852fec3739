package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	netproxy "golang.org/x/net/proxy"

	"github.com/starling-swarm/starling/internal/fault"
)

const (
	// DirectTimeout bounds a TCP connection to a node or a proxy.
	DirectTimeout = 5 * time.Second
	// Timeout bounds a connection through a proxy. Tor abandons a stalled circuit only after 10 s, and gives the
	// same one to a client that retries sooner.
	Timeout = 30 * time.Second
)

// DialFunc opens a TCP connection to host:port.
type DialFunc func(ctx context.Context, addr string) (net.Conn, error)

// An Error is a failure to reach a proxy, or its refusal. Its kind is Unavailable.
type Error struct{ cause *fault.Error }

// Error names the proxy and the cause.
func (e *Error) Error() string { return e.cause.Error() }

// Unwrap returns the classified cause.
func (e *Error) Unwrap() error { return e.cause }

// Dial connects to addr through the proxy, or with direct if the proxy does not cover it. direct also reaches the
// proxy itself. Errors: *Error; those of For and direct.
func (p *Proxy) Dial(ctx context.Context, direct DialFunc, addr string) (net.Conn, error) {
	through, err := p.For(addr)
	if err != nil {
		return nil, err
	}
	connecting, cancel := context.WithTimeout(ctx, DirectTimeout)
	defer cancel()
	if through == nil {
		return direct(connecting, addr)
	}
	ctx, cancel = context.WithTimeout(ctx, Timeout)
	defer cancel()
	raw, err := direct(connecting, through.Host)
	if err != nil {
		return nil, &Error{fault.Wrap(fault.Unavailable, "reach proxy "+p.String(), err)}
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	var conn net.Conn
	if through.Scheme == "http" || through.Scheme == "https" {
		conn, err = connect(raw, through, addr)
	} else {
		conn, err = socks(raw, through, addr)
	}
	if !stop() {
		err = errors.New("it has not connected in time")
	}
	if err != nil {
		raw.Close()
		return nil, &Error{fault.Wrap(fault.Unavailable, "proxy "+p.String(), err)}
	}
	return conn, nil
}

// connected is a dialer that hands out one connection.
type connected struct{ conn net.Conn }

func (c connected) Dial(_, _ string) (net.Conn, error) { return c.conn, nil }

// socks asks the SOCKS5 proxy at the other end of conn for addr.
func socks(conn net.Conn, through *url.URL, addr string) (net.Conn, error) {
	var auth *netproxy.Auth
	if through.User != nil {
		password, _ := through.User.Password()
		auth = &netproxy.Auth{User: through.User.Username(), Password: password}
	}
	dialer, err := netproxy.SOCKS5("tcp", through.Host, auth, connected{conn})
	if err == nil {
		conn, err = dialer.Dial("tcp", addr)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // the rest repeats the addresses
	}
	return conn, err
}

// maxAnswer limits the bytes of an HTTP proxy's answer.
const maxAnswer = 16 << 10

// connect asks the HTTP proxy at the other end of conn for a tunnel to addr.
func connect(conn net.Conn, through *url.URL, addr string) (net.Conn, error) {
	if through.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: through.Hostname()})
	}
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: addr}, Host: addr,
		Header: http.Header{"User-Agent": {""}}}
	if through.User != nil {
		password, _ := through.User.Password()
		req.Header.Set("Proxy-Authorization",
			"Basic "+base64.StdEncoding.EncodeToString([]byte(through.User.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return nil, err
	}
	// Nothing is lost in the buffer, because the client speaks first in the tunnel.
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxAnswer)), req)
	switch {
	case err != nil:
		return nil, fmt.Errorf("it does not answer as an HTTP proxy: %w", err)
	case resp.StatusCode == http.StatusProxyAuthRequired:
		return nil, errors.New("it wants another user name or password (status 407)")
	case resp.StatusCode/100 != 2:
		return nil, fmt.Errorf("it refuses to connect (status %d)", resp.StatusCode)
	}
	return conn, nil
}

// Package proxytest is a SOCKS5 and HTTP CONNECT proxy on any listener. Only tests import it.
package proxytest

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
)

// A Server is a running proxy.
type Server struct {
	credentials string
	dial        func(ctx context.Context, network, addr string) (net.Conn, error)
	cancel      context.CancelFunc
	running     sync.WaitGroup

	mu      sync.Mutex
	targets []string
}

// Serve serves both protocols on l until Close. credentials is the "user:password" that it demands.
func Serve(l net.Listener, credentials string,
	dial func(ctx context.Context, network, addr string) (net.Conn, error)) *Server {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Server{credentials: credentials, dial: dial, cancel: cancel}
	context.AfterFunc(ctx, func() { l.Close() })
	s.running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.running.Go(func() { s.serve(ctx, conn) })
		}
	})
	return s
}

// Close ends the listener and all connections.
func (s *Server) Close() {
	s.cancel()
	s.running.Wait()
}

// Targets returns the addresses that clients have asked for, as they gave them.
func (s *Server) Targets() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.targets)
}

func (s *Server) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	in := bufio.NewReader(conn)
	var target, granted string
	if first, _ := in.Peek(1); string(first) == "\x05" {
		target, granted = s.readSOCKS(in, conn), "\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00"
	} else {
		target, granted = s.readConnect(in, conn), "HTTP/1.1 200 OK\r\n\r\n"
	}
	if target == "" {
		return
	}
	s.mu.Lock()
	s.targets = append(s.targets, target)
	s.mu.Unlock()
	far, err := s.dial(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer far.Close()
	_, _ = io.WriteString(conn, granted)
	s.running.Go(func() {
		defer conn.Close()
		_, _ = io.Copy(conn, far)
	})
	_, _ = io.Copy(far, in)
}

// readSOCKS returns the target of a request with the right credentials, or "".
func (s *Server) readSOCKS(in io.Reader, out io.Writer) string {
	read := func(n byte) []byte {
		b := make([]byte, n)
		_, _ = io.ReadFull(in, b) // zeros fail below
		return b
	}
	counted := func() string { return string(read(read(1)[0])) }
	read(1)
	counted() // the methods
	_, _ = out.Write([]byte{5, 2})
	read(1)
	if counted()+":"+counted() != s.credentials {
		_, _ = out.Write([]byte{1, 1})
		return ""
	}
	_, _ = out.Write([]byte{1, 0})
	var host string
	switch read(4)[3] {
	case 1:
		host = net.IP(read(4)).String()
	case 3:
		host = counted()
	default:
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(int(binary.BigEndian.Uint16(read(2)))))
}

// readConnect is readSOCKS for HTTP.
func (s *Server) readConnect(in *bufio.Reader, out io.Writer) string {
	req, err := http.ReadRequest(in)
	if err != nil || req.Method != http.MethodConnect {
		return ""
	}
	if req.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte(s.credentials)) {
		_, _ = io.WriteString(out, "HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
		return ""
	}
	return req.Host
}

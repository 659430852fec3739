package session

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// A profile belongs to one process at a time. A long-running process serves the others through a socket in
// the profile's directory, which only its owner can enter.

// Socket returns the path of the profile's socket.
func (s *Session) Socket() string { return filepath.Join(s.ProfileDir(), "socket") }

// Host serves connections to the profile's socket until stop, which waits for them to end. It does nothing in
// a forwarded session.
func (s *Session) Host(serve func(context.Context, net.Conn)) (stop func(), err error) {
	if s.Forwarded {
		return func() {}, nil
	}
	l, err := s.listen()
	if err != nil {
		return func() {}, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() {
		for {
			conn, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil { // for example, out of descriptors
				time.Sleep(hostPoll)
				continue
			}
			all.Go(func() {
				defer conn.Close()
				// A caller that has stopped reading must not delay the shutdown.
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				serve(ctx, conn)
			})
		}
	})
	return func() {
		cancel()
		_ = l.Close()
		all.Wait()
	}, nil
}

func (s *Session) listen() (net.Listener, error) {
	path := s.Socket()
	if len(path) > maxSocketPath {
		return nil, cli.Fail("create socket "+path, fault.New(fault.Invalid, "",
			"the path has %d bytes, but the system allows %d; use a shorter --home, such as a symbolic link",
			len(path), maxSocketPath))
	}
	_ = os.Remove(path) // left by a process that died, since this one holds the lock
	l, err := net.Listen("unix", path)
	if err != nil {
		e := cli.Fail("create socket", err)
		e.List = []string{"Some file systems cannot hold a socket, such as exFAT, FAT and many network shares. Keep the profile on " +
			"another disk with --home, or serve programs with \"daemon run --http\" or \"daemon run --stdio\", which need none."}
		return nil, e
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, cli.Fail("create socket", errors.Join(err, l.Close()))
	}
	return l, nil
}

// A process creates the socket shortly after it locks the profile, if at all. Others poll for it that long.
const (
	hostPoll    = 10 * time.Millisecond
	hostTimeout = 2 * time.Second
)

// isHosted reports whether a process is serving the socket.
func (s *Session) isHosted() bool {
	conn, err := net.Dial("unix", s.Socket())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// DialHost connects to the process that holds the profile. It returns nil if none serves the socket.
func (s *Session) DialHost(ctx context.Context) net.Conn {
	for deadline := time.Now().Add(hostTimeout); ctx.Err() == nil; time.Sleep(hostPoll) {
		conn, err := net.Dial("unix", s.Socket())
		if err == nil {
			return conn
		}
		if time.Now().After(deadline) || !client.InUse(s.ProfileDir()) {
			break
		}
	}
	return nil
}

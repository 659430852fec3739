package session

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/starling-swarm/starling/client"
)

// A profile belongs to one process at a time. One that keeps it for long answers others meanwhile, through a
// socket in the profile's directory, which only the owner of the profile can enter.

// Socket is where the process that has the profile answers others.
func (s *Session) Socket() string { return filepath.Join(s.ProfileDir(), "socket") }

// Host serves the connections that other processes make while this one has the profile, until stop, which
// waits for those under way. Where there can be no socket, others wait for their turn.
func (s *Session) Host(serve func(context.Context, net.Conn)) (stop func()) {
	if s.Forwarded {
		return func() {} // the profile is another process's
	}
	_ = os.Remove(s.Socket()) // of a process that died: the profile is ours
	l, err := net.Listen("unix", s.Socket())
	if err == nil {
		err = os.Chmod(s.Socket(), 0o600)
	}
	if err != nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	all.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer conn.Close()
				// Who reads no more, as a terminal that is stopped, holds nobody up.
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				serve(ctx, conn)
			})
		}
	})
	return func() {
		cancel()
		_ = l.Close()
		all.Wait()
	}
}

// hostPoll and hostPatience are how often and how long a command looks whether the process that has the
// profile answers others: it does so a moment after it has it, if ever.
const (
	hostPoll     = 10 * time.Millisecond
	hostPatience = 2 * time.Second
)

// isHosted reports whether a process answers others now.
func (s *Session) isHosted() bool {
	conn, err := net.Dial("unix", s.Socket())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// DialHost returns a connection to the process that has the profile, nil if none answers others.
func (s *Session) DialHost(ctx context.Context) net.Conn {
	for deadline := time.Now().Add(hostPatience); ctx.Err() == nil; time.Sleep(hostPoll) {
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

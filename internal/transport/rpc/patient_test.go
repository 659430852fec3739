package rpc

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
)

// starved has no descriptor for its first connections.
type starved struct {
	net.Listener
	fails int
}

func (s *starved) Accept() (net.Conn, error) {
	if s.fails--; s.fails >= 0 {
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", syscall.EMFILE)}
	}
	return nil, net.ErrClosed
}

func TestListenersOutliveALackOfDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &starved{fails: 20}
		if _, err := Patient(s).Accept(); !errors.Is(err, net.ErrClosed) || s.fails != -1 {
			t.Errorf("got %v with %d failures to come, want the listener to go on until it is closed", err,
				s.fails)
		}
	})
}

package rpc

import (
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/starling-swarm/starling/internal/retry"
)

// Patient wraps l so that Accept waits instead of failing while the process is out of file descriptors.
func Patient(l net.Listener) net.Listener { return patient{l} }

type patient struct{ net.Listener }

func (p patient) Accept() (net.Conn, error) {
	for pause := 5 * time.Millisecond; ; pause = retry.Double(pause, 5*time.Millisecond, time.Second) {
		c, err := p.Listener.Accept()
		if !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) {
			return c, err
		}
		time.Sleep(pause)
	}
}

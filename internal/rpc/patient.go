package rpc

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// Patient wraps l so that Accept waits instead of failing while the process is out of file descriptors.
func Patient(l net.Listener) net.Listener { return patient{l} }

type patient struct{ net.Listener }

func (p patient) Accept() (net.Conn, error) {
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		c, err := p.Listener.Accept()
		if !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) {
			return c, err
		}
		time.Sleep(pause)
	}
}

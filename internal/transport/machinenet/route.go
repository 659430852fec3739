package machinenet

import (
	"context"
	"errors"
	"net"
	"net/netip"
)

// SourceFor returns the address from which this machine would send to ip. Nothing is sent.
func SourceFor(ip netip.Addr) (netip.Addr, error) {
	const anyPort = 9
	conn, err := DialContext(context.Background(), "udp", netip.AddrPortFrom(ip.Unmap(), anyPort).String())
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

// HasRoute reports whether this machine can send to ip. In fake time every address has a route.
func HasRoute(ip netip.Addr) bool {
	_, err := SourceFor(ip)
	return err == nil || errors.Is(err, ErrFakeTime)
}

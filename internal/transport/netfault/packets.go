package netfault

import (
	"context"
	"net"
	"time"
)

// DialPackets returns a connected UDP socket whose outgoing packets pass the switch. Its Write may retain the
// slice that it is given.
func (s *Switch) DialPackets(ctx context.Context, addr string) (net.Conn, error) {
	c, err := s.Under().DialContext(ctx, "udp", addr)
	if err != nil || s == nil {
		return c, err
	}
	return packets{c, s}, nil
}

type packets struct {
	net.Conn
	sw *Switch
}

func (p packets) Write(b []byte) (int, error) {
	switch delay := p.sw.PacketDelay(); {
	case p.sw.DropPacket(p.RemoteAddr()):
	case delay > 0:
		time.AfterFunc(delay, func() { _, _ = p.Conn.Write(b) })
	default:
		return p.Conn.Write(b)
	}
	return len(b), nil
}

package machinenet

import (
	"net"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// ReplyFromDestination makes a UDP socket answer from the address that a datagram was sent to, if WriteTo is given
// the net.Addr that ReadFrom returned. Otherwise a machine with several addresses picks one by its routes, and the
// sender's firewall or socket drops the answer. Other sockets are returned unchanged.
func ReplyFromDestination(conn net.PacketConn) net.PacketConn {
	udp, ok := conn.(*net.UDPConn)
	if !ok || !udp.LocalAddr().(*net.UDPAddr).IP.IsUnspecified() {
		return conn
	}
	err4 := ipv4.NewPacketConn(udp).SetControlMessage(ipv4.FlagDst, true)
	err6 := ipv6.NewPacketConn(udp).SetControlMessage(ipv6.FlagDst, true)
	if err4 != nil && err6 != nil {
		return conn
	}
	return replying{udp}
}

type replying struct{ *net.UDPConn }

// sender is the source of a datagram, with the control message for an answer.
type sender struct {
	*net.UDPAddr
	control []byte
}

func (c replying) ReadFrom(b []byte) (int, net.Addr, error) {
	var control [128]byte
	n, size, _, from, err := c.ReadMsgUDP(b, control[:])
	if err != nil {
		return n, nil, err
	}
	return n, sender{from, answerControl(control[:size])}, nil
}

func (c replying) WriteTo(b []byte, to net.Addr) (int, error) {
	s, ok := to.(sender)
	if !ok {
		return c.UDPConn.WriteTo(b, to)
	}
	if n, _, err := c.WriteMsgUDP(b, s.control, s.UDPAddr); err == nil {
		return n, nil
	}
	return c.UDPConn.WriteTo(b, s.UDPAddr) // the address is gone, or this system does not let one choose it
}

// answerControl returns the control message that sets the source to the destination in a received one.
func answerControl(received []byte) []byte {
	var v4 ipv4.ControlMessage
	if v4.Parse(received) == nil && v4.Dst != nil {
		return (&ipv4.ControlMessage{Src: v4.Dst}).Marshal()
	}
	var v6 ipv6.ControlMessage
	if v6.Parse(received) == nil && v6.Dst != nil {
		return (&ipv6.ControlMessage{Src: v6.Dst}).Marshal()
	}
	return nil
}

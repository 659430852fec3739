package opus

import (
	"bytes"

	"github.com/thesyncim/gopus"
)

// CallPacketSize is the size to which every client pads the packets of a call. With RTP and SRTP it fills the smallest
// datagram of a tunnel.
const CallPacketSize = 164

// Pad returns a packet of CallPacketSize bytes with the same sound (RFC 6716, section 3.2.5). A packet that is larger
// or malformed is returned unchanged.
func Pad(packet []byte) []byte {
	if len(packet) >= CallPacketSize {
		return packet
	}
	return rewrite(packet, CallPacketSize, func(b []byte) (int, error) {
		return CallPacketSize, gopus.PacketPad(b, len(packet), CallPacketSize)
	})
}

// Unpad returns a packet without its padding. A malformed one is returned unchanged.
func Unpad(packet []byte) []byte {
	if len(packet) == 0 || packet[0]&3 != 3 { // only this code allows padding
		return packet
	}
	return rewrite(packet, len(packet), func(b []byte) (int, error) { return gopus.PacketUnpad(b, len(packet)) })
}

// rewrite applies a function of the codec to a copy of the packet in a buffer of the given size.
func rewrite(packet []byte, size int, change func([]byte) (int, error)) (out []byte) {
	defer func() { // as in Decoder.decode
		if recover() != nil {
			out = packet
		}
	}()
	b := append(bytes.Clone(packet), make([]byte, size-len(packet))...)
	n, err := change(b)
	if err != nil {
		return packet
	}
	return b[:n]
}

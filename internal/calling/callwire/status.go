package callwire

import "encoding/binary"

// Flags describe what a participant sends.
type Flags uint8

// The flags.
const (
	Muted Flags = 1 << iota
	Camera
	Screen
	Suspended // the browser or the system has taken the microphone away
)

// A Status is sent through a tunnel several times a second. It is the sign of life, and it announces a new
// address faster than mail can. Times are milliseconds on the clock of the device that took them.
type Status struct {
	Flags    Flags
	Address  Address // where the sender receives now
	Time     uint32  // when it was sent; never 0
	Echo     uint32  // Time of the newest status that the sender received; 0: none
	Held     uint32  // how long ago that one arrived
	Expected uint32  // as in Tunnel.Counts
	Received uint32
}

const statusSize = 1 + AddressSize + 5*4

// Encode returns the packet for s.
func (s Status) Encode() []byte {
	b := append([]byte{byte(s.Flags)}, s.Address.Bytes()...)
	for _, v := range []uint32{s.Time, s.Echo, s.Held, s.Expected, s.Received} {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	return b
}

// DecodeStatus reads a packet of KindStatus. It ignores bytes that a later release has appended.
func DecodeStatus(b []byte) (s Status, ok bool) {
	if len(b) < statusSize {
		return s, false
	}
	s.Flags, s.Address = Flags(b[0]), AddressOf([AddressSize]byte(b[1:]))
	for i, v := range []*uint32{&s.Time, &s.Echo, &s.Held, &s.Expected, &s.Received} {
		*v = binary.BigEndian.Uint32(b[1+AddressSize+4*i:])
	}
	return s, true
}

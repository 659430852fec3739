package turnbridge

import (
	"encoding/binary"
	"net/netip"

	"github.com/pion/stun/v4"

	"github.com/starling-swarm/starling/internal/calling/callwire"
)

const (
	// realm is short, because a challenge should be little larger than its request.
	realm = "call"

	stunHeader    = 20
	channelHeader = 4
	// MaxMessage is the size of the largest TURN message: a packet with the attributes of a Send indication.
	MaxMessage = callwire.MaxPacket + 64

	minChannel, maxChannel = 0x4000, 0x7fff
	protocolUDP            = 17
)

var (
	sendIndication = stun.NewType(stun.MethodSend, stun.ClassIndication)
	dataIndication = stun.NewType(stun.MethodData, stun.ClassIndication)
)

// IsMessage reports whether a datagram or a stream begins as TURN does. No datagram of package callwire and no HTTP
// request begins with a zero byte.
func IsMessage(b []byte) bool { return len(b) > 0 && b[0] == 0 || isChannelData(b) }

func isChannelData(b []byte) bool { return len(b) >= channelHeader && b[0]&0xc0 == 0x40 }

func keyOf(login callwire.Credentials) []byte {
	return stun.NewLongTermIntegrity(login.User, realm, login.Password)
}

// build returns a message, or nil if an attribute is too long.
func build(parts ...stun.Setter) []byte {
	m, err := stun.Build(parts...)
	if err != nil {
		return nil
	}
	return m.Raw
}

// response returns the answer to a request. It is an error unless code is 0.
func response(request *stun.Message, code stun.ErrorCode, more ...stun.Setter) []byte {
	parts := []stun.Setter{stun.NewTransactionIDSetter(request.TransactionID)}
	if code == 0 {
		parts = append(parts, stun.NewType(request.Type.Method, stun.ClassSuccessResponse))
	} else {
		parts = append(parts, stun.NewType(request.Type.Method, stun.ClassErrorResponse),
			stun.ErrorCodeAttribute{Code: code})
	}
	return build(append(parts, more...)...)
}

// An addressAttribute has the form of XOR-MAPPED-ADDRESS.
type addressAttribute struct {
	kind stun.AttrType
	addr netip.AddrPort
}

func (a addressAttribute) AddTo(m *stun.Message) error {
	return stun.XORMappedAddress{IP: a.addr.Addr().AsSlice(), Port: int(a.addr.Port())}.AddToAs(m, a.kind)
}

// peerOf returns the XOR-PEER-ADDRESS of a message, or the zero address.
func peerOf(m *stun.Message) netip.AddrPort {
	var a stun.XORMappedAddress
	if a.GetFromAs(m, stun.AttrXORPeerAddress) != nil {
		return netip.AddrPort{}
	}
	ip, _ := netip.AddrFromSlice(a.IP)
	return netip.AddrPortFrom(ip, uint16(a.Port))
}

// numberOf returns an attribute of 32 bits, and whether the message has it.
func numberOf(m *stun.Message, kind stun.AttrType) (uint32, bool) {
	value, _ := m.Get(kind)
	if len(value) != 4 {
		return 0, false
	}
	return binary.BigEndian.Uint32(value), true
}

func lifetimeAttribute(seconds uint32) stun.Setter {
	return stun.RawAttribute{Type: stun.AttrLifetime, Value: binary.BigEndian.AppendUint32(nil, seconds)}
}

// padded rounds a size up to the alignment of messages in a stream.
func padded(size int) int { return (size + 3) &^ 3 }

func channelData(channel uint16, packet []byte) []byte {
	b := make([]byte, channelHeader+padded(len(packet)))
	binary.BigEndian.PutUint16(b, channel)
	binary.BigEndian.PutUint16(b[2:], uint16(len(packet)))
	copy(b[channelHeader:], packet)
	return b
}

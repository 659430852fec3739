package turnbridge

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"hash/maphash"
	"net"
	"net/netip"
	"sync"

	"github.com/pion/stun/v4"
	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/internal/calling/callwire"
)

const (
	// lifetime is the number of seconds that the server promises. In fact an allocation lasts as long as its login.
	lifetime = 600

	// The source of a datagram can be forged, so each /24 or IPv6 /48 gets a limited number of challenges. A burst
	// lets a browser with several interfaces join the largest group call.
	challengesPerSecond = 10
	challengeBurst      = 200
	networkBuckets      = 1024
)

// A Server is a TURN server for any number of bridges. It is safe for concurrent use.
type Server struct {
	perTransport int
	secret       [32]byte // for nonces
	seed         maphash.Seed

	mu          sync.Mutex
	bridges     map[string]*Bridge // by user name
	allocations map[pathID]*allocation
	challenges  [networkBuckets]*rate.Limiter
}

// NewServer returns a server that gives each bridge at most perTransport allocations by UDP, and as many by streams.
// It starts nothing.
func NewServer(perTransport int) *Server {
	s := &Server{perTransport: perTransport, seed: maphash.MakeSeed(), bridges: map[string]*Bridge{},
		allocations: map[pathID]*allocation{}}
	rand.Read(s.secret[:])
	return s
}

// A pathID tells a browser's socket from all others.
type pathID struct {
	addr   netip.AddrPort
	stream *stream // nil for UDP
}

// A path leads back to a browser.
type path struct {
	pathID
	write func([]byte) // does not block
}

func (p path) transport() callwire.Transport {
	if p.stream != nil {
		return callwire.ByStream
	}
	return callwire.ByUDP
}

func addrPortOf(addr net.Addr) netip.AddrPort {
	at, _ := netip.ParseAddrPort(addr.String())
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

// An allocation is one of a browser's. Server.mu guards it.
type allocation struct {
	bridge  *Bridge
	path    path
	channel uint16 // 0: none is bound
}

func (a *allocation) deliver(packet []byte) {
	if a.channel != 0 {
		a.path.write(channelData(a.channel, packet))
		return
	}
	a.path.write(build(stun.TransactionID, dataIndication, addressAttribute{stun.AttrXORPeerAddress, a.bridge.peer},
		stun.RawAttribute{Type: stun.AttrData, Value: packet}))
}

func (s *Server) remove(a *allocation) {
	delete(s.allocations, a.path.pathID)
	a.bridge.forget(a)
	if a.path.stream != nil {
		a.path.stream.end()
	}
}

// Receive processes a datagram. reply sends one to its source, now or later, and must not block.
func (s *Server) Receive(b []byte, from net.Addr, reply func([]byte)) {
	s.handle(b, path{pathID{addr: addrPortOf(from)}, reply})
}

// handle processes a message, and reports whether its path has an allocation.
func (s *Server) handle(b []byte, from path) (admitted bool) {
	s.mu.Lock()
	packet := s.read(b, from)
	a := s.allocations[from.pathID]
	pass := len(packet) > 0 && a.bridge.take(a, packet)
	s.mu.Unlock()
	if pass {
		a.bridge.send(packet)
	}
	return a != nil
}

// read answers a request, or returns the packet that an allocation sends to its peer.
func (s *Server) read(b []byte, from path) (packet []byte) {
	a := s.allocations[from.pathID]
	if isChannelData(b) {
		channel, end := binary.BigEndian.Uint16(b), channelHeader+int(binary.BigEndian.Uint16(b[2:]))
		if a == nil || channel != a.channel || end > len(b) {
			return nil
		}
		return b[channelHeader:end]
	}
	m := new(stun.Message)
	switch {
	case len(s.bridges) == 0 && from.stream == nil || stun.Decode(b, m) != nil:
	case m.Type == sendIndication && a != nil && peerOf(m) == a.bridge.peer:
		packet, _ = m.Get(stun.AttrData)
	case m.Type.Class == stun.ClassRequest:
		if answer := s.answer(m, from, a); answer != nil {
			from.write(answer)
		}
	}
	return packet
}

func (s *Server) mayChallenge(to path) bool {
	if to.stream != nil {
		return true
	}
	bits := 24
	if to.addr.Addr().Is6() {
		bits = 48
	}
	network, _ := to.addr.Addr().Prefix(bits)
	i := maphash.Comparable(s.seed, network) % networkBuckets
	if s.challenges[i] == nil {
		s.challenges[i] = rate.NewLimiter(challengesPerSecond, challengeBurst)
	}
	return s.challenges[i].Allow()
}

// nonceFor returns the value with which a browser proves that it receives at its address.
func (s *Server) nonceFor(p path) stun.Nonce {
	mac := hmac.New(sha256.New, s.secret[:])
	mac.Write(p.addr.AppendTo([]byte{byte(p.transport())}))
	return stun.NewNonce(base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:9]))
}

// challenge returns an error response with the nonce for a path, or nil if its network has had too many.
func (s *Server) challenge(request *stun.Message, to path, code stun.ErrorCode) []byte {
	if !s.mayChallenge(to) {
		return nil
	}
	return response(request, code, s.nonceFor(to), stun.NewRealm(realm))
}

// answer returns the response to a request, or nil. a is the allocation of its path, if any. Without credentials, only
// a request for an allocation is answered.
func (s *Server) answer(request *stun.Message, from path, a *allocation) []byte {
	allocates := request.Type.Method == stun.MethodAllocate && request.Contains(stun.AttrRequestedTransport)
	if !request.Contains(stun.AttrMessageIntegrity) {
		if !allocates {
			return nil
		}
		return s.challenge(request, from, stun.CodeUnauthorized)
	}
	user, _ := request.Get(stun.AttrUsername)
	nonce, _ := request.Get(stun.AttrNonce)
	b := s.bridges[string(user)]
	if b == nil || stun.MessageIntegrity(b.key).Check(request) != nil {
		return nil
	}
	if !hmac.Equal(nonce, s.nonceFor(from)) { // a NAT has given the browser another address
		return s.challenge(request, from, stun.CodeStaleNonce)
	}
	var code stun.ErrorCode
	var attributes []stun.Setter
	switch {
	case a != nil && a.bridge != b, a == nil && !allocates:
		code = stun.CodeAllocMismatch
	case allocates:
		code, attributes = s.allocate(request, from, b, a != nil)
	default:
		code, attributes = s.maintain(request, a)
	}
	return response(request, code, append(attributes, stun.MessageIntegrity(b.key))...)
}

// allocate creates an allocation, unless the request is a retransmission.
func (s *Server) allocate(request *stun.Message, from path, b *Bridge, exists bool) (stun.ErrorCode, []stun.Setter) {
	protocol, _ := numberOf(request, stun.AttrRequestedTransport)
	switch {
	case protocol>>24 != protocolUDP:
		return stun.CodeUnsupportedTransProto, nil
	case exists:
	case b.count(from.transport()) >= s.perTransport:
		return stun.CodeAllocQuotaReached, nil
	default:
		a := &allocation{bridge: b, path: from}
		s.allocations[from.pathID] = a
		b.allocations = append(b.allocations, a)
	}
	return 0, []stun.Setter{addressAttribute{stun.AttrXORRelayedAddress, b.local}, lifetimeAttribute(lifetime),
		addressAttribute{stun.AttrXORMappedAddress, from.addr}}
}

// maintain applies a request about an existing allocation. Its only peer needs no permission.
func (s *Server) maintain(request *stun.Message, a *allocation) (stun.ErrorCode, []stun.Setter) {
	switch request.Type.Method {
	case stun.MethodRefresh:
		if seconds, given := numberOf(request, stun.AttrLifetime); given && seconds == 0 {
			a.bridge.released = a.bridge.released || a.bridge.owner == a
			s.remove(a)
			return 0, []stun.Setter{lifetimeAttribute(0)}
		}
		return 0, []stun.Setter{lifetimeAttribute(lifetime)}
	case stun.MethodCreatePermission:
		if peerOf(request).Addr() != a.bridge.peer.Addr() {
			return stun.CodeForbidden, nil
		}
		return 0, nil
	case stun.MethodChannelBind:
		number, _ := numberOf(request, stun.AttrChannelNumber)
		channel := uint16(number >> 16)
		if peerOf(request) != a.bridge.peer || channel < minChannel || channel > maxChannel {
			return stun.CodeForbidden, nil
		}
		a.channel = channel
		return 0, nil
	}
	return stun.CodeBadRequest, nil
}

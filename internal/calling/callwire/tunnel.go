package callwire

import (
	"bytes"
	"crypto/hpke"
	"encoding/binary"
	"slices"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/starling-swarm/starling/internal/fault"
)

// Sizes of an X-Wing public key and of its encapsulation.
const (
	OfferKeySize  = 1216
	AnswerKeySize = 1120
)

const (
	tagSize     = 4
	plainHeader = 3 // kind and length
	maxPiece    = MaxPayload - tagSize - counterSize - plainHeader - chacha20poly1305.Overhead
	// MaxPacket is the size of the largest packet that a tunnel carries, in two datagrams.
	MaxPacket = 2 * maxPiece
	// paddedSize is the size to which smaller packets are padded. It holds any packet of speech, whose sizes
	// would otherwise reveal what is said.
	paddedSize = 192
)

// A Kind is the meaning of a packet in a tunnel.
type Kind uint8

// The kinds of packets.
const (
	KindMedia  Kind = 1 // STUN, DTLS or SRTP
	KindStatus Kind = 2 // an encoded Status
	KindBye    Kind = 3

	kindHead Kind = 4 // the first part of a large KindMedia
	kindTail Kind = 5 // its rest, in the next datagram
)

// An Offer is the inviting device's half of a key agreement. It is used for one tunnel.
type Offer struct{ key hpke.PrivateKey }

// NewOffer derives an offer from a random seed. Errors: Internal.
func NewOffer(seed [32]byte) (*Offer, error) {
	key, err := hpke.MLKEM768X25519().NewPrivateKey(seed[:])
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "create call key", err)
	}
	return &Offer{key}, nil
}

// Key returns the public key for the invitation.
func (o *Offer) Key() []byte { return o.key.PublicKey().Bytes() }

// Accept returns the invited device's end of a tunnel, and the key for its answer. Both devices must pass
// the same context, which names the call and the two of them. Errors: Invalid.
func Accept(offerKey, context []byte) (t *Tunnel, answerKey []byte, err error) {
	const op = "accept call key"
	public, err := hpke.MLKEM768X25519().NewPublicKey(offerKey)
	if err != nil {
		return nil, nil, fault.Wrap(fault.Invalid, op, err)
	}
	answerKey, sender, err := hpke.NewSender(public, hpke.HKDFSHA256(), hpke.ExportOnly(),
		append([]byte(labelTunnel), context...))
	if err != nil {
		return nil, nil, fault.Wrap(fault.Invalid, op, err)
	}
	t, err = newTunnel(sender.Export, false)
	return t, answerKey, err
}

// Complete returns the inviting device's end of the tunnel. Errors: Invalid.
func (o *Offer) Complete(answerKey, context []byte) (*Tunnel, error) {
	recipient, err := hpke.NewRecipient(answerKey, o.key, hpke.HKDFSHA256(), hpke.ExportOnly(),
		append([]byte(labelTunnel), context...))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, "complete call key", err)
	}
	return newTunnel(recipient.Export, true)
}

// A Tunnel is one end of the link between two devices.
type Tunnel struct {
	duplex
	keys          TunnelKeys
	outTag, inTag []byte // tell apart the tunnels that share an allocation

	floor                    uint32 // counters up to it are replays
	first, highest, received uint32
	skipped                  uint32 // counters between the leases of the peer's relays
	part                     []byte // half of a packet
	partOf                   uint32 // the counter of that packet's head
	partKind                 Kind
}

func newTunnel(export func(string, int) ([]byte, error), inviter bool) (*Tunnel, error) {
	keys, err := export("", len(TunnelKeys{}))
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "derive call keys", err)
	}
	defer clear(keys)
	return tunnelOf(TunnelKeys(keys), inviter), nil
}

func tunnelOf(keys TunnelKeys, inviter bool) *Tunnel {
	t := &Tunnel{duplex: newDuplex(keys[:], inviter), keys: keys}
	t.outTag, t.inTag = t.keys[64:64+tagSize], t.keys[64+tagSize:]
	if !inviter {
		t.outTag, t.inTag = t.inTag, t.outTag
	}
	return t
}

// Seal returns the one or two datagrams for a packet. It returns none if that exceeds MaxPacket, or if fewer than two
// counters are left.
func (t *Tunnel) Seal(kind Kind, packet []byte) [][]byte {
	switch {
	case uint64(t.sent)+2 > uint64(t.last):
	case len(packet) <= maxPiece:
		return [][]byte{t.piece(kind, packet)}
	case len(packet) <= MaxPacket && kind == KindMedia:
		return [][]byte{t.piece(kindHead, packet[:maxPiece]), t.piece(kindTail, packet[maxPiece:])}
	}
	return nil
}

func (t *Tunnel) piece(kind Kind, data []byte) []byte {
	plain := make([]byte, plainHeader+max(len(data), paddedSize))
	plain[0] = byte(kind)
	binary.BigEndian.PutUint16(plain[1:], uint16(len(data)))
	copy(plain[plainHeader:], data)
	return t.seal(t.outTag, plain)
}

// Open decrypts a datagram. ok is false if it belongs to another tunnel, was altered or is a replay. The kind
// is 0 for half of a packet.
func (t *Tunnel) Open(b []byte) (kind Kind, packet []byte, ok bool) {
	if !bytes.HasPrefix(b, t.inTag) {
		return 0, nil, false
	}
	plain, counter, fresh := t.open(b, tagSize)
	if !fresh || counter <= t.floor || len(plain) < plainHeader {
		return 0, nil, false
	}
	kind, size := Kind(plain[0]), int(binary.BigEndian.Uint16(plain[1:]))
	if size > min(len(plain)-plainHeader, maxPiece) || kind < KindMedia || kind > kindTail {
		return 0, nil, false
	}
	if t.received == 0 || counter < t.first {
		t.first = counter
	}
	if t.received > 0 && counter > t.highest && counter-t.highest > leaseGap {
		t.skipped += counter - t.highest - 1
	}
	t.highest, t.received = max(t.highest, counter), t.received+1
	packet = plain[plainHeader : plainHeader+size]
	if kind == kindHead || kind == kindTail {
		kind, packet = t.join(kind, counter, packet)
	}
	return kind, packet, true
}

// join keeps one half of a packet until the other arrives. Only handshakes are this large, and they are
// retransmitted, so one place is enough.
func (t *Tunnel) join(kind Kind, counter uint32, half []byte) (Kind, []byte) {
	if kind == kindTail {
		counter--
	}
	if t.part == nil || t.partOf != counter || t.partKind == kind {
		t.part, t.partOf, t.partKind = half, counter, kind
		return 0, nil
	}
	head, tail := t.part, half
	t.part = nil
	if kind == kindHead {
		head, tail = tail, head
	}
	return KindMedia, slices.Concat(head, tail)
}

// Counts returns how many datagrams the peer is known to have sealed, and how many of them arrived. Those
// before the first that arrived do not count: the answerer sends before the caller has the key.
func (t *Tunnel) Counts() (expected, received uint32) {
	if t.received == 0 {
		return 0, 0
	}
	return t.highest - t.first + 1 - t.skipped, t.received
}

package callwire

import "slices"

// A Type is the first byte of a datagram.
type Type uint8

// The types of datagrams. Retries and refusals are not encrypted, because a relay sends them before it keeps
// any state. Both are smaller than the datagram that causes them.
const (
	TypeLeg     Type = 1 // ticket ID, counter, an encrypted Frame
	TypeRetry   Type = 2 // ticket ID, the Cookie for the sender's address
	TypeRefusal Type = 3 // ticket ID, Refusal
	TypeTrunk   Type = 4 // see Trunk
)

const legHeader = 1 + len(TicketID{})

// A Cookie proves that a client receives at its network address.
type Cookie [8]byte

// Split returns the type and ticket ID of a datagram between a client and a relay, and the bytes after
// them. The type is 0 for any other datagram.
func Split(b []byte) (Type, TicketID, []byte) {
	if len(b) <= legHeader {
		return 0, TicketID{}, nil
	}
	t, rest := Type(b[0]), b[legHeader:]
	if t == TypeLeg || t == TypeRetry && len(rest) == len(Cookie{}) || t == TypeRefusal && len(rest) == 1 {
		return t, TicketID(b[1:legHeader]), rest
	}
	return 0, TicketID{}, nil
}

// Retry returns the datagram that asks a client to repeat its hello with c.
func Retry(id TicketID, c Cookie) []byte { return slices.Concat([]byte{byte(TypeRetry)}, id[:], c[:]) }

// Refuse returns the datagram that refuses an allocation.
func Refuse(id TicketID, r Refusal) []byte {
	return slices.Concat([]byte{byte(TypeRefusal)}, id[:], r.Encode())
}

// An Op is the meaning of a Frame.
type Op uint8

// The operations. A client greets its relay with OpHello, and a relay greets another.
const (
	OpHello Op = 1 // opens an allocation, moves it to the sender's address, or asks for a sign of life
	OpReady Op = 2 // answers OpHello
	OpData  Op = 3
	OpClose Op = 4 // ends an allocation

	// These exist on legs.
	OpLoan   Op = 5 // an encoded Loan
	OpReport Op = 6 // an encoded Report
)

// HasNonce reports whether the frames of an operation have a nonce and a cookie, instead of a payload.
func (op Op) HasNonce() bool { return op == OpHello || op == OpReady || op == OpClose }

// A Frame is the plaintext of a datagram on a leg or a trunk.
type Frame struct {
	Op      Op
	Nonce   [8]byte // OpHello, OpReady: chosen by the greeter, for as long as it uses the ticket or trunk
	Cookie  Cookie  // OpHello on a leg
	To      Address // OpData
	Payload []byte  // OpData, OpLoan, OpReport: at most MaxPayload bytes
}

// encode omits the node of f.To unless withNode is set: a trunk ends at that node.
func (f *Frame) encode(withNode bool) []byte {
	op := []byte{byte(f.Op)}
	switch {
	case f.Op.HasNonce():
		return slices.Concat(op, f.Nonce[:], f.Cookie[:])
	case f.Op != OpData:
		return slices.Concat(op, f.Payload)
	case withNode:
		return slices.Concat(op, f.To.Node[:], f.To.Slot[:], f.Payload)
	}
	return slices.Concat(op, f.To.Slot[:], f.Payload)
}

func decodeFrame(b []byte, withNode bool) (f Frame, ok bool) {
	if len(b) == 0 {
		return f, false
	}
	f.Op, b = Op(b[0]), b[1:]
	switch {
	case f.Op.HasNonce() && len(b) == len(f.Nonce)+len(f.Cookie):
		f.Nonce, f.Cookie = [8]byte(b), Cookie(b[8:])
		return f, true
	case f.Op == OpData:
		if withNode {
			b = b[copy(f.To.Node[:], b):]
		}
		f.Payload = b[copy(f.To.Slot[:], b):]
	case withNode && (f.Op == OpLoan || f.Op == OpReport):
		f.Payload = b
	default:
		return Frame{}, false
	}
	return f, len(f.Payload) > 0 && len(f.Payload) <= MaxPayload
}

// A Leg is one end of the link between a client and its relay.
type Leg struct {
	header []byte
	duplex
}

// NewLeg returns the client's or the relay's end. Each end must be made only once for sending.
func NewLeg(t CallTicket, client bool) *Leg {
	return &Leg{append([]byte{byte(TypeLeg)}, t.ID[:]...), newDuplex(derive(t.key[:], labelLeg, 64), client)}
}

// Seal returns the datagram for f, or nil after 2³² datagrams.
func (l *Leg) Seal(f Frame) []byte { return l.seal(l.header, f.encode(true)) }

// Open decrypts a datagram. ok is false unless it is authentic and well formed. A frame that is not fresh is
// a replay, or comes from a second user of the ticket.
func (l *Leg) Open(b []byte) (f Frame, fresh, ok bool) {
	plain, _, fresh := l.open(b, legHeader)
	f, ok = decodeFrame(plain, true)
	return f, fresh && ok, ok
}

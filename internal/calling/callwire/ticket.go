package callwire

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// TicketRequest is the whole request for a ticket. It is sent on a circuit that ends at the relay.
const TicketRequest = "starling/v1/call-ticket-request\x00"

// TicketLife is how long after it was issued a ticket can open an allocation.
const TicketLife = 5 * time.Minute

// A NodePrefix is the first bytes of a node's ID. It identifies the node within one directory.
type NodePrefix [8]byte

// PrefixOf returns the prefix of id.
func PrefixOf(id ident.NodeID) NodePrefix { return NodePrefix(id[:8]) }

// A Slot names an allocation to other clients. Observers of the client's link cannot derive it.
type Slot [8]byte

// AddressSize is the size of an encoded Address.
const AddressSize = 16

// An Address is where a device receives the datagrams of a call. It cannot name anything but a node.
type Address struct {
	Node NodePrefix
	Slot Slot
}

// Bytes returns the encoding of a.
func (a Address) Bytes() []byte { return slices.Concat(a.Node[:], a.Slot[:]) }

// AddressOf decodes an Address.
func AddressOf(b [AddressSize]byte) Address { return Address{NodePrefix(b[:8]), Slot(b[8:])} }

// A TicketID is a ticket's expiry in Unix seconds, followed by 8 random bytes.
type TicketID [12]byte

// Expiry returns the time from which the ticket opens no allocation.
func (id TicketID) Expiry() time.Time { return time.Unix(int64(binary.BigEndian.Uint32(id[:])), 0) }

// A CallTicket is the credential for one allocation at one relay. It names no account.
type CallTicket struct {
	ID   TicketID
	Slot Slot
	key  [32]byte
}

// String keeps the key out of logs.
func (CallTicket) String() string { return "call ticket" }

// An Issuer is a relay's secret. It derives each ticket from its ID, so unused tickets cost no memory.
type Issuer [32]byte

// Issue returns a new ticket.
func (i *Issuer) Issue(now time.Time, random [8]byte) CallTicket {
	expiry := binary.BigEndian.AppendUint32(nil, uint32(now.Add(TicketLife).Unix()))
	return i.Ticket(TicketID(append(expiry, random[:]...)))
}

// Ticket returns the ticket with the given ID, whether or not it was issued.
func (i *Issuer) Ticket(id TicketID) CallTicket {
	b := derive(i[:], labelTicket+string(id[:]), 8+32)
	return CallTicket{ID: id, Slot: Slot(b[:8]), key: [32]byte(b[8:])}
}

// Cookie returns the value with which a ticket's holder proves that it receives at a network address.
func (i *Issuer) Cookie(id TicketID, address string) Cookie {
	return Cookie(derive(i[:], labelTicket+string(id[:])+"cookie "+address, len(Cookie{})))
}

// A Refusal is a relay's reason for issuing no ticket or opening no allocation.
type Refusal uint8

// The reasons. Their numbers are on the wire.
const (
	RefusedOff     Refusal = 1
	RefusedLate    Refusal = 2
	RefusedUsed    Refusal = 3
	RefusedAddress Refusal = 4
	RefusedFull    Refusal = 5
)

// ErrOff is in the chain of the error for RefusedOff.
var ErrOff = errors.New("its operator has turned calls off")

// Err returns the refusal as an error. Errors: Denied (RefusedOff), Unauthenticated (the ticket), Limited,
// Unavailable (an unknown reason).
func (r Refusal) Err() error {
	const op = "use call relay"
	switch r {
	case RefusedOff:
		return fault.Wrap(fault.Denied, op, ErrOff)
	case RefusedLate:
		return fault.New(fault.Unauthenticated, op, "the ticket has expired")
	case RefusedUsed:
		return fault.New(fault.Unauthenticated, op, "the ticket was used before")
	case RefusedAddress:
		return fault.New(fault.Limited, op, "too many calls from this network address")
	case RefusedFull:
		return fault.New(fault.Limited, op, "it carries as many calls as it can")
	}
	return fault.New(fault.Unavailable, op, "refused for reason %d", r)
}

// Encode returns the answer to TicketRequest that grants t.
func (t CallTicket) Encode() []byte { return slices.Concat([]byte{0}, t.ID[:], t.Slot[:], t.key[:]) }

// Encode returns the answer to TicketRequest that refuses it.
func (r Refusal) Encode() []byte { return []byte{byte(r)} }

// DecodeTicket reads the answer to TicketRequest. Errors: Invalid, and those of Refusal.Err.
func DecodeTicket(b []byte) (CallTicket, error) {
	switch {
	case len(b) == 1 && b[0] != 0:
		return CallTicket{}, Refusal(b[0]).Err()
	case len(b) != 1+12+8+32 || b[0] != 0:
		return CallTicket{}, fault.New(fault.Invalid, "read call ticket", "malformed answer of %d bytes", len(b))
	}
	return CallTicket{ID: TicketID(b[1:13]), Slot: Slot(b[13:21]), key: [32]byte(b[21:])}, nil
}

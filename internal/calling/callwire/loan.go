package callwire

import (
	"encoding/binary"
	"math"
)

// A page cannot send datagrams, so the web app lends its end of each tunnel to its relay, which serves the page as a
// TURN server. The device repeats a Loan on its leg several times a second, and the relay answers each with a Report.
// Between two loans the relay keeps the tunnel going by itself.

// TunnelKeys are the keys and tags of a tunnel.
type TunnelKeys [64 + 2*tagSize]byte

const (
	// leaseSpan is the number of datagrams that a relay may seal after its last report: two minutes at the default rate.
	leaseSpan = 1 << 18
	// leaseGap is the least jump of a counter that is taken for a change of relay, and not for loss.
	leaseGap = leaseSpan / 8
)

// A Lease is the range of counters with which one relay may seal. The ranges of a tunnel's relays never overlap, so no
// nonce repeats, even if an earlier relay still runs.
type Lease struct {
	After, Last uint32
}

// Extend returns the lease of the same relay, once that has reported the counter sent.
func (l Lease) Extend(sent uint32) Lease {
	return Lease{After: l.After, Last: max(l.Last, sent+min(leaseSpan, math.MaxUint32-sent))}
}

// Next returns the lease of the next relay. That of the zero Lease is the first.
func (l Lease) Next() Lease { return Lease{After: l.Last}.Extend(l.Last) }

// Credentials are a user name and a password, for TURN or ICE.
type Credentials struct{ User, Password string }

// An Agent describes one of the two ICE agents of a call.
type Agent struct {
	Own    Credentials
	Remote Credentials // those of the other side, as this agent knows them
}

// A BridgeSetup configures the bridge between a browser and a tunnel.
type BridgeSetup struct {
	Login Credentials // for TURN; new with each restart of ICE
	// Browser and Peer are zero before the first restart of ICE. Browser.Own is also zero during one.
	Browser, Peer Agent
}

func (s *BridgeSetup) texts() (all []*string) {
	for _, c := range []*Credentials{&s.Login, &s.Browser.Own, &s.Browser.Remote, &s.Peer.Own, &s.Peer.Remote} {
		all = append(all, &c.User, &c.Password)
	}
	return all
}

// Terms are the part of a loan that seldom changes.
type Terms struct {
	Keys   TunnelKeys // zero before the key agreement
	Bridge BridgeSetup
}

// An Ending ends a loan.
type Ending uint8

// The endings. With 0, the loan continues.
const (
	EndSilently Ending = 1
	EndWithBye  Ending = 2
)

// LoanState is the part of a loan that is always sent.
type LoanState struct {
	Link    uint32 // names the tunnel within the allocation
	Version uint32 // of the terms; begins at 1
	Clock   uint32 // the device's, as in Status.Time
	Lease   Lease
	Opened  uint32 // the highest counter that an earlier relay has received
	To      Address
	Inviter bool
	Flags   Flags
	Ending  Ending
}

// A Loan is the payload of OpLoan.
type Loan struct {
	LoanState
	Terms *Terms // nil once the relay has reported their version
}

// maxCredential is the length of the longest password that devices signal.
const maxCredential = 128

// Encode returns the payload for l. It cuts off credentials after 128 bytes.
func (l Loan) Encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, l.LoanState) // fails only for types without a fixed size
	if l.Terms == nil {
		return b
	}
	b = append(b, l.Terms.Keys[:]...)
	for _, text := range l.Terms.Bridge.texts() {
		size := min(len(*text), maxCredential)
		b = append(append(b, byte(size)), (*text)[:size]...)
	}
	return b
}

// DecodeLoan reads the payload of OpLoan, and reports whether it is well formed.
func DecodeLoan(b []byte) (l Loan, ok bool) {
	n, err := binary.Decode(b, binary.BigEndian, &l.LoanState)
	if err != nil || l.Ending > EndWithBye {
		return Loan{}, false
	}
	if b = b[n:]; len(b) == 0 {
		return l, true
	}
	l.Terms = new(Terms)
	b = b[copy(l.Terms.Keys[:], b):]
	for _, text := range l.Terms.Bridge.texts() {
		if len(b) == 0 || int(b[0]) > min(len(b)-1, maxCredential) {
			return Loan{}, false
		}
		end := 1 + int(b[0])
		*text, b = string(b[1:end]), b[end:]
	}
	return l, len(b) == 0
}

// A Transport carries TURN between a browser and a bridge.
type Transport uint8

// The transports. 0 means that the browser has not reached the bridge.
const (
	ByUDP    Transport = 1
	ByStream Transport = 2 // TLS, or TCP on loopback
)

// Never stands for a duration since something that has not happened.
const Never = math.MaxUint32

// A Report is the payload of OpReport. Durations are in milliseconds, and the counts are those of one relay.
type Report struct {
	Link    uint32
	Version uint32 // of the relay's terms; 0 if it has none, or has refused them
	Clock   uint32 // of the loan that it answers

	Sealed, Opened           uint32 // the highest counters
	Sent, Expected, Received uint32 // datagrams
	BytesSent, BytesReceived uint64

	PeerSilence    uint32 // or Never
	BrowserSilence uint32 // or Never; since the last change of the login
	Transport      Transport
	Streams        bool // the node's web endpoint accepts TURN
	Bye            bool
	Status         Status // the peer's newest, with its time at the relay added to Held
}

// Encode returns the payload for r.
func (r Report) Encode() []byte {
	b, _ := binary.Append(nil, binary.BigEndian, r) // fails only for types without a fixed size
	return b
}

// DecodeReport reads the payload of OpReport. It ignores bytes that a later release has appended.
func DecodeReport(b []byte) (r Report, ok bool) {
	_, err := binary.Decode(b, binary.BigEndian, &r)
	return r, err == nil
}

// Keys returns the keys for a loan. The caller must not seal with t.
func (t *Tunnel) Keys() TunnelKeys { return t.keys }

// Borrow returns a relay's copy of a tunnel's end. It seals nothing before Permit, and opens only datagrams with a
// counter above opened.
func Borrow(keys TunnelKeys, inviter bool, opened uint32) *Tunnel {
	t := tunnelOf(keys, inviter)
	t.last, t.floor = 0, opened
	return t
}

// Permit lets a borrowed tunnel seal with the counters of a lease. Its counter never decreases.
func (t *Tunnel) Permit(l Lease) { t.sent, t.last = max(t.sent, l.After), max(t.last, l.Last) }

// Counters returns the highest counters that t has sealed and opened.
func (t *Tunnel) Counters() (sealed, opened uint32) { return t.sent, max(t.highest, t.floor) }

// Package call defines the types of voice and video calls. Package client makes and answers calls, and
// package callio connects them to files and pipes.
package call

import (
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
)

// MaxParticipants is the size of the largest group call.
const MaxParticipants = 8

// A State is the phase of a call, or of the connection to one participant.
type State string

// The states. Each but Active and Ended has a deadline.
const (
	Calling      State = "calling" // this device waits for an answer
	Ringing      State = "ringing" // this device can answer
	Connecting   State = "connecting"
	Active       State = "active"
	Reconnecting State = "reconnecting"
	Ended        State = "ended"
)

// A Reason says why a call ended.
type Reason string

// The reasons.
const (
	HungUp    Reason = "hung_up"   // by either side, after it was answered
	Cancelled Reason = "cancelled" // by this device, before it was answered
	Declined  Reason = "declined"
	Busy      Reason = "busy"
	NoAnswer  Reason = "no_answer"
	Missed    Reason = "missed"
	Elsewhere Reason = "elsewhere" // another device of the account took the call
	NoRelay   Reason = "no_relay"  // this device reached no call relay
	NoPeer    Reason = "no_peer"   // nothing arrived from the other side
	NoMedia   Reason = "no_media"  // the path works, but the browser or program did not connect
	Lost      Reason = "lost"
	Removed   Reason = "removed" // a block, or the end of a membership
	Full      Reason = "full"
)

var reasonTexts = map[Reason]string{
	HungUp: "the call has ended", Cancelled: "the call was cancelled", Declined: "the call was declined",
	Busy: "they are in another call", NoAnswer: "nobody answered", Missed: "the call was missed",
	Elsewhere: "another of your devices took the call",
	NoRelay:   "this device could not reach a call relay",
	NoPeer:    "the other side did not connect",
	NoMedia:   "the relays work, but the browser or program could not set up audio",
	Lost:      "the connection was lost", Removed: "you are no longer in this conversation",
	Full: "the call already has 8 participants",
}

// Text describes r for people.
func (r Reason) Text() string { return reasonTexts[r] }

// Causes of NoRelay in the web app.
var (
	ErrNoWebRelay = errors.New("no node with a web endpoint relays the calls of phones")
	ErrUDPNeeded  = errors.New("UDP does not reach the relay, and its reverse proxy carries no calls")
)

// The texts in Info.Notes.
const (
	NoteGuard   = "the relay is also this device's guard, so the other side learns the guard"
	NoteMailbox = "the relay also stores this account's mailbox, and can link it to this address"
	NoteShared  = "another participant uses the same relay, which sees both addresses"
)

// Sending describes what a participant sends.
type Sending struct{ Muted, Camera, Screen bool }

// Options configure this device's part in a call.
type Options struct {
	Video bool // begin with the camera on; the caller's choice makes it a video call
	// Media terminates WebRTC. If it is nil the client does, and the Call reads and writes packets.
	Media Media
}

// Info is the state of a call at one moment.
type Info struct {
	ID       ident.MessageID // of the call's row in the conversation
	Peer     ident.Peer      // an account or a group; the own account in a test call
	Outgoing bool
	Video    bool
	Test     bool
	State    State
	Rings    bool // in state Calling: a device of the peer rings
	// Unaccepted is set in state Calling while nothing shows that the peer has this account as a contact. Others' calls
	// never ring.
	Unaccepted bool
	Reason     Reason // in state Ended
	Cause      error  // details of a failure; can be nil

	StartedAt, ConnectedAt, EndedAt time.Time // zero: not yet

	Sending   Sending
	Relay     ident.NodeID // the only node that sees this device's address in the call
	Transport string       // to the relay: "udp" or "tls"
	// Lent is set in the web app, whose relay ends the tunnel. That relay sees more than others; see docs/use/calls.md.
	Lent         bool
	Notes        []string // protections that this cluster is too small for
	Participants []Participant
}

// Duration returns how long the call has been connected at now.
func (i Info) Duration(now time.Time) time.Duration {
	if i.ConnectedAt.IsZero() {
		return 0
	}
	if !i.EndedAt.IsZero() {
		now = i.EndedAt
	}
	return now.Sub(i.ConnectedAt)
}

// A Participant is another device in a call.
type Participant struct {
	Account ident.AccountID
	Link    int // Link.ID
	State   State
	Sending Sending
	Stats   Stats

	Lent      bool // as in Info
	Suspended bool // its browser or system has interrupted the call
}

// Stats are the counters of the connection to one participant. They count the datagrams of the tunnel.
type Stats struct {
	RTT                      time.Duration
	Sent, Received, Lost     int64
	BytesSent, BytesReceived int64
}

// A Room is a group call that is in progress.
type Room struct {
	Group   ident.GroupID
	ID      ident.MessageID
	Members []ident.AccountID // in the order of joining
	Video   bool
	// Rings is set in the first minute of a contact's call in an unmuted group that is not public and has at most
	// MaxParticipants members. It ends when the caller leaves, or a device of this account joins or declines.
	Rings bool
}

// An Outcome is the result of a call between two accounts.
type Outcome string

// The outcomes.
const (
	OutcomeNone      Outcome = "" // not known yet, or a group call
	OutcomeMissed    Outcome = "missed"
	OutcomeBusy      Outcome = "busy"
	OutcomeDeclined  Outcome = "declined"
	OutcomeAnswered  Outcome = "answered" // and its end is not known yet
	OutcomeFailed    Outcome = "failed"   // answered, but it never connected, or was dropped
	OutcomeCompleted Outcome = "completed"
)

// A Record is the content of a call's row in a conversation. The row's author is the caller.
type Record struct {
	Video    bool
	Group    bool
	Outcome  Outcome
	Duration time.Duration
}

// Missed reports whether the callee neither answered nor declined.
func (r Record) Missed() bool { return r.Outcome == OutcomeMissed || r.Outcome == OutcomeBusy }

// Dropped reports whether the call was connected, and then lost its connection.
func (r Record) Dropped() bool { return r.Outcome == OutcomeFailed && r.Duration > 0 }

// Package callstate is the state machine of a call between two devices. A group call has one for each pair.
//
// It does no I/O and reads no clock. Signals can be lost, repeated or late: each method ignores input that
// does not fit the state, and Tick ends every state that waits.
package callstate

import (
	"time"

	"github.com/starling-swarm/starling/client/call"
)

// Deadlines.
const (
	RingFor        = 60 * time.Second
	ConnectWithin  = 10 * time.Second
	ReconnectAfter = 700 * time.Millisecond // of silence
	LostAfter      = 30 * time.Second       // of silence
)

// An Endpoint is a random name of a device, for one call.
type Endpoint [8]byte

// A Machine is one device's view of a call. Callers only read its fields.
type Machine struct {
	State       call.State
	Outgoing    bool
	Self, Peer  Endpoint // the caller learns Peer from the first acceptance
	Rings       bool
	ConnectedAt time.Time

	// These are set in state Ended.
	Reason  call.Reason
	Outcome call.Outcome
	EndedAt time.Time
	Tell    bool // the other account must be told of the end

	deadline time.Time
}

// Dial returns the caller's machine, which waits for an acceptance for the given time.
func Dial(now time.Time, self Endpoint, wait time.Duration) *Machine {
	return &Machine{State: call.Calling, Outgoing: true, Self: self, deadline: now.Add(wait)}
}

// Ring returns the callee's machine for an invitation that was sent at the given time.
func Ring(sent time.Time, self, caller Endpoint) *Machine {
	return &Machine{State: call.Ringing, Self: self, Peer: caller, deadline: sent.Add(RingFor)}
}

// Wins reports whether the call with ID own continues when two accounts call each other at once.
func Wins(own, other [16]byte) bool { return string(own[:]) < string(other[:]) }

// Unanswered reports whether no device has accepted yet, as far as this one knows.
func (m *Machine) Unanswered() bool { return m.State == call.Calling || m.State == call.Ringing }

// Answer applies the user's acceptance, and reports whether the call was ringing.
func (m *Machine) Answer(now time.Time) bool { return m.connect(now, call.Ringing) }

// Accepted applies a callee's acceptance, and reports whether it is the first.
func (m *Machine) Accepted(now time.Time, from Endpoint) bool {
	if !m.connect(now, call.Calling) {
		return false
	}
	m.Peer = from
	return true
}

func (m *Machine) connect(now time.Time, from call.State) bool {
	if m.State != from {
		return false
	}
	m.State, m.Rings, m.deadline = call.Connecting, false, now.Add(ConnectWithin)
	return true
}

// Postpone extends the deadline of the current state.
func (m *Machine) Postpone(d time.Duration) { m.deadline = m.deadline.Add(d) }

// PeerRings applies that a device of the callee rings.
func (m *Machine) PeerRings() { m.Rings = m.State == call.Calling }

// Taken applies the caller's choice among the callee's devices.
func (m *Machine) Taken(now time.Time, by Endpoint) {
	if !m.Outgoing && by != m.Self && m.ConnectedAt.IsZero() {
		m.end(now, call.Elsewhere, call.OutcomeAnswered, false)
	}
}

// Connected applies that media flows.
func (m *Machine) Connected(now time.Time) {
	if m.State == call.Connecting {
		m.State, m.ConnectedAt = call.Active, now
	}
}

// PeerEnded applies that a device of the other account has ended the call. Once a device was chosen, the
// others have no say.
func (m *Machine) PeerEnded(now time.Time, from Endpoint, outcome call.Outcome) {
	switch {
	case m.State != call.Calling && from != m.Peer:
	case !m.ConnectedAt.IsZero() && outcome == call.OutcomeFailed:
		m.end(now, call.Lost, outcome, true)
	case !m.ConnectedAt.IsZero():
		m.end(now, call.HungUp, call.OutcomeCompleted, true)
	case outcome == call.OutcomeDeclined:
		// The caller repeats a refusal, because that stops the callee's other devices.
		m.end(now, call.Declined, outcome, m.Outgoing)
	case outcome == call.OutcomeBusy && m.Outgoing:
		m.end(now, call.Busy, outcome, true)
	case !m.Outgoing && (outcome == call.OutcomeMissed || outcome == call.OutcomeBusy):
		m.end(now, call.Missed, outcome, false)
	case m.State == call.Ringing:
		m.end(now, call.Elsewhere, call.OutcomeAnswered, false)
	default:
		m.end(now, call.NoPeer, call.OutcomeFailed, true)
	}
}

// Hangup applies that the user ends the call, or declines it.
func (m *Machine) Hangup(now time.Time) {
	switch m.State {
	case call.Ringing:
		m.end(now, call.Declined, call.OutcomeDeclined, true)
	case call.Calling:
		m.Fail(now, call.Cancelled)
	default:
		m.Fail(now, call.HungUp)
	}
}

// Fail ends the call for a reason on this device. A device that only rings tells nobody.
func (m *Machine) Fail(now time.Time, why call.Reason) {
	switch {
	case m.Unanswered():
		m.end(now, why, call.OutcomeMissed, m.Outgoing)
	case m.State == call.Connecting || why == call.Lost:
		m.end(now, why, call.OutcomeFailed, true)
	default:
		m.end(now, why, call.OutcomeCompleted, true)
	}
}

// Tick applies the deadlines. heard is when the tunnel last delivered a datagram, or zero; relayed says
// whether this device's relay answers.
func (m *Machine) Tick(now, heard time.Time, relayed bool) {
	silence := now.Sub(heard)
	switch {
	case m.State == call.Active || m.State == call.Reconnecting:
		m.State = call.Active
		if silence >= LostAfter {
			m.Fail(now, call.Lost)
		} else if silence >= ReconnectAfter {
			m.State = call.Reconnecting
		}
	case now.Before(m.deadline):
	case m.State == call.Calling:
		m.Fail(now, call.NoAnswer)
	case m.State == call.Ringing:
		m.Fail(now, call.Missed)
	case !relayed:
		m.Fail(now, call.NoRelay)
	case heard.IsZero() || silence >= 2*ReconnectAfter:
		m.Fail(now, call.NoPeer)
	default:
		m.Fail(now, call.NoMedia)
	}
}

func (m *Machine) end(now time.Time, why call.Reason, outcome call.Outcome, tell bool) {
	if m.State != call.Ended {
		m.State, m.Reason, m.Outcome, m.EndedAt, m.Tell, m.Rings = call.Ended, why, outcome, now, tell, false
	}
}

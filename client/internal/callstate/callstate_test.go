package callstate

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/starling-swarm/starling/client/call"
	_ "github.com/starling-swarm/starling/internal/testkit/testenv"
)

var (
	start                 = time.Unix(1_800_000_000, 0)
	caller, phone, laptop = Endpoint{1}, Endpoint{2}, Endpoint{3}
)

type step func(*Machine)

func answer(m *Machine)    { m.Answer(start) }
func connected(m *Machine) { m.Connected(start) }
func hangup(m *Machine)    { m.Hangup(start) }

func accepted(by Endpoint) step { return func(m *Machine) { m.Accepted(start, by) } }
func taken(by Endpoint) step    { return func(m *Machine) { m.Taken(start, by) } }

func ended(by Endpoint, o call.Outcome) step { return func(m *Machine) { m.PeerEnded(start, by, o) } }

// tick is at the given time after the start. A negative silence means that nothing has arrived.
func tick(after, silence time.Duration, relayed bool) step {
	return func(m *Machine) {
		heard := start.Add(after - silence)
		if silence < 0 {
			heard = time.Time{}
		}
		m.Tick(start.Add(after), heard, relayed)
	}
}

func machine(outgoing bool) *Machine {
	if outgoing {
		return Dial(start, caller, RingFor)
	}
	return Ring(start, phone, caller)
}

func TestTransitions(t *testing.T) {
	const out, in = true, false
	talk, done := accepted(phone), call.OutcomeCompleted
	for name, c := range map[string]struct {
		outgoing bool
		steps    []step
		want     string // a state, or the reason of the end
		tell     bool
	}{
		"waits":        {out, []step{tick(RingFor-1, -1, true)}, "calling", false},
		"no answer":    {out, []step{tick(RingFor, -1, true)}, "no_answer", true},
		"cancelled":    {out, []step{hangup, talk}, "cancelled", true},
		"declined":     {out, []step{ended(laptop, call.OutcomeDeclined)}, "declined", true},
		"busy":         {out, []step{ended(laptop, call.OutcomeBusy)}, "busy", true},
		"late refusal": {out, []step{talk, ended(laptop, call.OutcomeDeclined)}, "connecting", false},
		"second acceptance": {out, []step{talk, accepted(laptop), connected, ended(laptop, done)}, "active",
			false},
		"no relay": {out, []step{talk, tick(ConnectWithin, -1, false)}, "no_relay", true},
		"no peer":  {out, []step{talk, tick(ConnectWithin, -1, true)}, "no_peer", true},
		"no media": {out, []step{talk, tick(ConnectWithin, 0, true)}, "no_media", true},
		"silence": {out, []step{talk, connected, tick(0, ReconnectAfter, true)}, "reconnecting",
			false},
		"recovery": {out, []step{talk, connected, tick(0, LostAfter-1, true), tick(0, 0, true)},
			"active", false},
		"lost":            {out, []step{talk, connected, tick(0, LostAfter, true)}, "lost", true},
		"peer hangs up":   {out, []step{talk, connected, ended(phone, done)}, "hung_up", true},
		"missed":          {in, []step{tick(RingFor, -1, false), answer}, "missed", false},
		"caller cancels":  {in, []step{answer, ended(caller, call.OutcomeMissed)}, "missed", false},
		"decline":         {in, []step{hangup}, "declined", true},
		"chosen":          {in, []step{answer, taken(phone), connected}, "active", false},
		"loses the race":  {in, []step{answer, taken(laptop)}, "elsewhere", false},
		"choice was lost": {in, []step{ended(caller, done)}, "elsewhere", false},
	} {
		for _, repeats := range []int{1, 2} { // a doubled signal changes nothing
			m := machine(c.outgoing)
			for _, s := range c.steps {
				for range repeats {
					s(m)
				}
			}
			got := string(m.State)
			if m.State == call.Ended {
				got = string(m.Reason)
			}
			if got != c.want || m.Tell != c.tell {
				t.Errorf("%s, each step %d times: got %s and tell %v, want %s and %v", name, repeats, got,
					m.Tell,
					c.want, c.tell)
			}
		}
	}
}

func TestAnyOrderOfSignalsEndsOnce(t *testing.T) {
	steps := []step{answer, connected, hangup, (*Machine).PeerRings, tick(0, 0, true),
		tick(0, time.Second, true)}
	for _, by := range []Endpoint{caller, phone, laptop} {
		steps = append(steps, accepted(by), taken(by), ended(by, call.OutcomeMissed),
			ended(by, call.OutcomeBusy),
			ended(by, call.OutcomeDeclined), ended(by, call.OutcomeCompleted), ended(by, "unknown"))
	}
	rapid.Check(t, func(t *rapid.T) {
		m, answered := machine(rapid.Bool().Draw(t, "outgoing")), false
		for _, i := range rapid.SliceOf(rapid.IntRange(0, len(steps)-1)).Draw(t, "steps") {
			before := *m
			steps[i](m)
			if before.State == call.Ended && *m != before {
				t.Fatalf("an ended call changed from %+v to %+v", before, *m)
			}
			if answered = answered || i == 0; !m.Outgoing && !answered && m.State != call.Ringing &&
				m.State != call.Ended {
				t.Fatalf("the call is %s although the user has not answered", m.State)
			}
		}
		tick(RingFor, LostAfter, true)(m)
		if m.State != call.Ended || m.Reason.Text() == "" || m.Outcome == call.OutcomeNone {
			t.Fatalf("after every deadline: got %+v, want an end with a reason and an outcome", *m)
		}
	})
}

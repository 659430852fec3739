package chat

import (
	"context"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	states "github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/ident"
)

// callNotes are shown while a call is in a state.
var callNotes = map[states.State]string{
	states.Calling:      "calling; to cancel: /call hangup",
	states.Connecting:   "the call is connecting; to end it: /call hangup",
	states.Active:       "in a call: /call mute, /call stats, /call hangup",
	states.Reconnecting: "the call is reconnecting; to end it: /call hangup",
}

// applyCall shows what can be done with a call.
func (m *Model) applyCall(e client.Event) tea.Cmd {
	if e.Text == client.CallRoomRings { // the event of its room has said how to join
		return m.ringFor(*e.Group)
	}
	if e.Text != string(states.Ringing) {
		if note := callNotes[states.State(e.Text)]; note != "" {
			m.note = note
		} else if strings.HasPrefix(e.Text, client.CallEnded) && strings.Contains(m.note, "/call ") {
			m.note = ""
		}
		return m.showAlert(e)
	}
	return tea.Batch(m.showAlert(e), m.ringFor(*e.Contact))
}

func (m *Model) ringFor(caller ident.Peer) tea.Cmd {
	name := caller.Short()
	if i := m.list.index(caller.String()); i >= 0 {
		name = m.list.rows[i].Name
	}
	return m.ring("call", name, false)
}

// commandContext returns the context for a slash command. Quitting waits for commands, so it must end those
// that stay in a call.
func (m *Model) commandContext(args []string) context.Context {
	if args[0] != "call" {
		return m.ctx
	}
	ctx, cancel := context.WithCancel(m.ctx)
	earlier := m.hangup
	m.hangup = func() {
		cancel()
		if earlier != nil {
			earlier()
		}
	}
	return ctx
}

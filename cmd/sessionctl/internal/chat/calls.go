package chat

import (
	"context"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	states "github.com/starling-swarm/starling/client/call"
)

// applyCall shows how to take a call for as long as it rings.
func (m *Model) applyCall(e client.Event) tea.Cmd {
	if e.Text != string(states.Ringing) {
		if e.Text != client.CallRoom && strings.Contains(m.note, "call answer") {
			m.note = ""
		}
		return m.showAlert(e)
	}
	name := e.Contact.Short()
	if i := m.list.index(e.Contact.String()); i >= 0 {
		name = m.list.rows[i].Name
	}
	return tea.Batch(m.showAlert(e), m.ring("call", name, false))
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
		if cancel(); earlier != nil {
			earlier()
		}
	}
	return ctx
}

package chat

import (
	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
)

// ringMsg is the escape sequence for a bell or a desktop notification.
type ringMsg string

// announce rings the bell or notifies the desktop, as configured, for a message that is not visible.
func (m *Model) announce(e client.Event) tea.Cmd {
	if e.Kind != client.EventMessage || e.Message.Mine || e.Message.Notice != nil {
		return nil
	}
	msg := *e.Message
	muted := false
	if i := m.list.index(msg.Conversation); i >= 0 {
		muted = m.list.rows[i].Silences(&msg, m.now())
	}
	if seen := msg.Conversation == m.watched(); seen || muted {
		return nil
	}
	return m.ring("message", refs.Shown(msg.FromName, msg.FromNamesake, msg.From), msg.Request)
}

// ring announces a message or a call from someone.
func (m *Model) ring(what, from string, request bool) tea.Cmd {
	return func() tea.Msg {
		all, err := m.svc.ListSettings(m.ctx, none)
		if err != nil {
			return nil
		}
		out := ""
		for _, s := range all.Settings {
			switch {
			case s.Name == "requests" && !s.On && request:
				return nil
			case s.Name == "bell" && s.On:
				out += "\a"
			case s.Name == "notify" && s.Value == "new":
				out += ansi.Notify("Starling: a new " + what)
			case s.Name == "notify" && s.Value == "name":
				m.failures.Try("announce a "+what, func() {
					out += ansi.Notify("Starling: a " + what + " from " + refs.Say(from))
				})
			}
		}
		if out == "" {
			return nil
		}
		return ringMsg(out)
	}
}

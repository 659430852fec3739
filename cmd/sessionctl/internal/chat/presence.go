package chat

import (
	"time"

	tea "charm.land/bubbletea/v2"
)

// presentFor is how long after an input the user counts as present. The focus alone does not show that: a terminal keeps
// it when its user walks away, and some never report it. The graphical client has the same limit.
const presentFor = 45 * time.Second

// isInput reports whether the user caused msg. A return of the focus counts, because it is all that a terminal
// reports of a switch to its window.
func (m *Model) isInput(msg tea.Msg) bool {
	switch msg.(type) {
	case tea.KeyPressMsg, tea.PasteMsg, tea.MouseMsg:
		return true
	case tea.FocusMsg:
		return m.away
	}
	return false
}

// noteInput records an input. After an absence, it marks what is on the screen as read.
func (m *Model) noteInput() tea.Cmd {
	returned := !m.attended()
	m.inputAt = m.now().Round(0) // by the wall clock, which also counts the machine's sleep
	if returned {
		return m.markRead()
	}
	return nil
}

// attended reports whether the terminal has the focus and had input recently.
func (m *Model) attended() bool {
	idle := m.now().Sub(m.inputAt)
	return !m.away && idle >= 0 && idle < presentFor
}

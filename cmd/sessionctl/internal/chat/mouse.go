package chat

import tea "charm.land/bubbletea/v2"

// wheel scrolls the pane under the mouse.
func (m *Model) wheel(msg tea.MouseWheelMsg) tea.Cmd {
	by := 3
	if msg.Button == tea.MouseWheelDown {
		by = -3
	}
	switch left, one := m.columns(); {
	case m.menu != nil && msg.X >= left:
		m.menu.move(-by)
	case msg.X < left || one && m.focus == inList || m.thread.id == "":
		m.list.move(-by / 3)
	default:
		return m.scroll(by)
	}
	return nil
}

// click opens a conversation, activates a menu row, selects a message or focuses the composer.
func (m *Model) click(msg tea.MouseClickMsg) tea.Cmd {
	left, one := m.columns()
	inThread := m.threadHeight()
	switch {
	case msg.Button != tea.MouseLeft || msg.Y >= m.bodyHeight():
	case msg.X < left || one && m.menu == nil && (m.focus == inList || m.thread.id == ""):
		if i := m.list.top + msg.Y/perRow; i < len(m.list.rows) {
			return m.open(m.list.rows[i].ID, 0)
		}
	case m.menu != nil:
		return m.menu.click(msg.Y)
	case m.thread.id != "" && msg.Y > inThread:
		m.thread.chosen = 0
		m.toComposer()
	case m.thread.id != "" && msg.Y > 0:
		if seq := m.thread.at(m.painter(), inThread, msg.Y-1); seq != 0 {
			m.thread.chosen, m.focus = seq, choosing
			m.write.Blur()
		}
	}
	return nil
}

// click activates the row at line y.
func (u *menu) click(y int) tea.Cmd {
	y -= 2 // title and line
	if u.ask != nil {
		y--
	}
	i := u.top + y
	if y < 0 || i >= len(u.rows) || u.rows[i].choose == nil || u.busy {
		return nil
	}
	u.at = i
	return u.rows[i].choose()
}

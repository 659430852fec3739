package chat

import (
	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
)

// press handles a key.
func (m *Model) press(msg tea.KeyPressMsg) tea.Cmd {
	does := m.keys.in(everywhere, msg)
	if m.menu != nil && m.menu.enter && does != actBack && does != actQuit {
		m.ahead = append(m.ahead, msg)
		return nil
	}
	if m.noteFades && does != actBack {
		m.note = ""
	}
	switch does {
	case actQuit:
		return m.quit()
	case actSuspend:
		return tea.Suspend
	case actBack:
		return m.back()
	case actHelp:
		return m.show(m.helpMenu())
	case actJump:
		return m.show(m.jumpMenu())
	case actSearch:
		return m.search()
	case actAbout:
		return m.show(m.aboutMenu())
	case actAccount:
		return m.show(m.accountMenu())
	case actFile:
		if m.thread.id != "" {
			return m.show(m.fileMenu(""))
		}
	case actNext:
		return m.step(1)
	case actPrevious:
		return m.step(-1)
	case actPane:
		if m.menu == nil && (m.focus != writing || !m.complete()) {
			return m.nextPane()
		}
	}
	switch {
	case m.menu != nil:
		return m.menu.key(m.keys, msg, m.height)
	case m.focus == writing:
		return m.compose(msg)
	case m.focus == choosing:
		return m.onMessage(msg)
	}
	return m.inList(msg)
}

// back undoes one level: a note, a menu, an edit, the message selection, the thread.
func (m *Model) back() tea.Cmd {
	switch {
	case m.note != "":
		m.note = ""
	case m.menu != nil:
		if m.menu = m.menu.under; m.menu != nil {
			return m.menu.refill()
		}
	case m.focus == choosing:
		m.thread.chosen = 0
		m.toComposer()
	case m.focus == writing && !m.write.drop():
		m.focus = inList
		m.write.Blur()
		return m.saveDraft()
	}
	return nil
}

func (m *Model) toComposer() {
	m.focus = writing
	m.write.Focus()
}

func (m *Model) nextPane() tea.Cmd {
	switch {
	case m.thread.id == "":
		return nil
	case m.focus == inList:
		m.toComposer()
	case m.focus == writing:
		return m.enterMessages(1)
	default:
		m.thread.chosen = 0
		m.focus = inList
		m.write.Blur()
	}
	return nil
}

// show opens a menu on top of the current one. Showing the same menu again closes it.
func (m *Model) show(u *menu) tea.Cmd {
	if m.menu != nil && m.menu.title == u.title {
		return m.back()
	}
	u.under, m.menu = m.menu, u
	return u.refill()
}

// open shows a conversation at the message with Seq around, or at its end for 0.
func (m *Model) open(id string, around int64) tea.Cmd {
	m.menu = nil
	m.toComposer()
	var saved tea.Cmd
	if id != m.thread.id {
		saved = m.saveDraft()
		m.thread, m.list.at = thread{id: id}, id
		if i := m.list.index(id); i >= 0 {
			m.about = m.list.rows[i]
		} else if m.about.ID != id {
			m.about = client.Conversation{ID: id}
		}
		m.thread.unread = m.about.Unread
		draft, ours := m.drafts[id]
		if !ours {
			draft = m.about.Draft
		}
		m.write.begin(draft)
		m.mentions = mentions{}
	}
	if around != 0 {
		m.thread.chosen, m.thread.bottom, m.thread.under, m.focus = around, around, 0, choosing
	}
	return tea.Batch(saved, m.thread.load(m, around), m.loadMembers())
}

// step opens the next conversation of the list.
func (m *Model) step(by int) tea.Cmd {
	m.list.move(by)
	if m.list.at == "" {
		return nil
	}
	return m.open(m.list.at, 0)
}

func (m *Model) inList(msg tea.KeyPressMsg) tea.Cmd {
	page := max(m.bodyHeight()/perRow-1, 1)
	switch m.keys.in(inLists, msg) {
	case actUp:
		m.list.move(-1)
	case actDown:
		m.list.move(1)
	case actPageUp:
		m.list.move(-page)
	case actPageDown:
		m.list.move(page)
	case actTop:
		m.list.move(-len(m.list.rows))
	case actBottom:
		m.list.move(len(m.list.rows))
	case actOpen:
		if m.list.at != "" {
			return m.open(m.list.at, 0)
		}
	case actCommand:
		if m.execute != nil {
			return m.show(m.commandPrompt())
		}
	}
	return nil
}

// more loads the next window if the view is near the end of this one.
func (m *Model) more(near bool) tea.Cmd {
	if !near {
		return m.markRead()
	}
	return m.thread.load(m, m.thread.messages[m.thread.last()].Seq)
}

func (m *Model) scroll(by int) tea.Cmd {
	return m.more(m.thread.scroll(m.painter(), m.threadHeight(), by))
}

// enterMessages moves the focus to the messages and the selection by the given number of them.
func (m *Model) enterMessages(by int) tea.Cmd {
	if len(m.thread.messages) == 0 {
		return nil
	}
	m.focus = choosing
	m.write.Blur()
	return m.more(m.thread.choose(m.painter(), m.threadHeight(), by))
}

package chat

import (
	"errors"
	"slices"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// redrawMsg triggers a redraw when something on the screen has expired.
type redrawMsg struct{}

// event applies an event of the account.
func (m *Model) event(e client.Event) tea.Cmd {
	here := e.Conversation
	if e.Message != nil {
		here = e.Message.Conversation
	}
	switch e.Kind {
	case client.EventState:
		m.thread.moved(*e.Receipt)
		return nil
	case client.EventTyping:
		return m.applyTyping(e)
	case client.EventOnline:
		m.online, m.offline = true, ""
		return nil
	case client.EventOffline:
		m.online, m.offline = false, "the connection was lost"
		m.crowded = errors.Is(e.Cause, client.ErrOverloaded)
		if e.Cause != nil {
			m.offline = e.Cause.Error()
		}
		return m.showAlert(e)
	case client.EventMailbox:
		m.outage = e.Cause != nil
		return nil
	case client.EventFile:
		if f := e.File; !f.Outgoing && f.Done == f.Total && m.thread.has(f.Message) {
			return m.refresh()
		}
		return nil
	case client.EventHistory:
		return m.applyHistory(*e.History)
	case client.EventCall:
		return m.applyCall(e)
	case client.EventMessage:
		delete(m.typists, e.Message.From)
	case client.EventConversation: // another device may have changed the draft
		delete(m.drafts, e.Conversation)
	}
	cmds := []tea.Cmd{m.showAlert(e), m.announce(e)}
	if here != "" {
		cmds = append(cmds, m.loadRow(here, false))
	} else {
		cmds = append(cmds, m.list.load(m)) // names may have changed
	}
	if here == m.thread.id || here == "" {
		cmds = append(cmds, m.refresh())
	}
	if m.menu != nil {
		cmds = append(cmds, m.menu.refill())
	}
	return tea.Batch(cmds...)
}

// applyHistory shows the progress of the files that another device sends.
func (m *Model) applyHistory(t client.HistoryTransfer) tea.Cmd {
	if t.Outgoing || t.Files == 0 {
		return nil
	}
	note := noteMsg("history: received " + render.Size(t.Files) + " of " + render.Size(t.FilesTotal) + " of files")
	return tea.Batch(m.refresh(), func() tea.Msg { return note })
}

// has reports whether a message is among the loaded ones.
func (t *thread) has(id ident.MessageID) bool {
	return slices.ContainsFunc(t.messages, func(m client.Message) bool { return m.ID == id })
}

// showAlert shows the event's warning, if it has one.
func (m *Model) showAlert(e client.Event) tea.Cmd {
	if m.alert == nil || e.Kind == client.EventMessage || e.Kind == client.EventUpdate {
		return nil
	}
	return func() tea.Msg {
		text := ""
		m.failures.Try("announce an event", func() { text = m.alert(e) })
		if text != "" {
			return noteMsg(text)
		}
		return nil
	}
}

func (m *Model) applyTyping(e client.Event) tea.Cmd {
	if e.Contact == nil || e.Text == "stopped" {
		if e.Contact != nil {
			delete(m.typists, *e.Contact)
		}
		return nil
	}
	m.typists[*e.Contact] = m.now()
	return m.after(typingFor+time.Second, redrawMsg{})
}

// types reports whether the peer of the open conversation is typing.
func (m *Model) types() bool {
	id, err := ident.ParseAccountID(m.thread.id)
	return err == nil && m.now().Sub(m.typists[id]) < typingFor
}

// moved updates the state of an outgoing message.
func (t *thread) moved(r client.Receipt) {
	for i := range t.messages {
		if m := &t.messages[i]; m.Mine && m.ID == r.ID {
			m.State, m.Cause = r.State, r.Cause
		}
	}
}

// refresh reloads the visible part of the open conversation.
func (m *Model) refresh() tea.Cmd {
	t := &m.thread
	around := t.around
	if around == 0 && t.bottom != 0 && t.index(t.bottom) < ahead {
		around = t.bottom // new messages would push it out of the window
	}
	return t.load(m, around)
}

func (m *Model) applyRow(msg rowMsg) tea.Cmd {
	if msg.err == nil {
		m.list.put(msg.Conversation)
		if msg.ID == m.thread.id {
			m.about = msg.Conversation
		}
	}
	if msg.open {
		m.about = msg.Conversation // it may be in no list
		return m.open(msg.ID, 0)
	}
	return m.markRead()
}

func (m *Model) applyList(msg listMsg) tea.Cmd {
	l := &m.list
	l.busy = false
	if msg.err != nil {
		m.fail("read conversations", msg.err)
		return nil
	}
	l.rows, l.read = msg.rows, true
	if l.index(l.at) < 0 && len(l.rows) > 0 && l.at != m.thread.id {
		l.at = ""
	}
	if l.at == "" && len(l.rows) > 0 {
		l.at = l.rows[0].ID
	}
	if i := l.index(m.thread.id); i >= 0 {
		m.about = l.rows[i]
	}
	var cmds []tea.Cmd
	if l.again {
		cmds = append(cmds, l.load(m))
	}
	return tea.Batch(append(cmds, m.markRead())...)
}

func (m *Model) applyWindow(w windowMsg) tea.Cmd {
	t := &m.thread
	if w.id != t.id {
		return nil
	}
	t.loading = false
	switch {
	case w.err != nil:
		m.fail("read messages", w.err)
		return nil
	case w.around != 0 && len(w.messages) == 0: // it was deleted
		return t.load(m, 0)
	}
	t.setWindow(w)
	if t.chosen == 0 && m.focus == choosing {
		m.toComposer()
	}
	if m.height > 0 && t.chosen != 0 {
		t.reveal(m.painter(), m.threadHeight())
	}
	if t.stale {
		return t.load(m, t.around)
	}
	return m.markRead()
}

// watched returns the conversation whose end is visible while the user is present, or "".
func (m *Model) watched() string {
	_, one := m.columns()
	hidden := m.menu != nil || one && m.focus == inList
	if !m.attended() || hidden || m.thread.bottom != 0 || m.thread.newer {
		return ""
	}
	return m.thread.id
}

// markRead marks the watched conversation as read once it is loaded.
func (m *Model) markRead() tea.Cmd {
	if m.watched() == "" || m.thread.loading || m.about.Unread == 0 && !m.about.Marked {
		return nil
	}
	m.about.Unread, m.about.Marked = 0, false
	id := m.thread.id
	return m.do("mark as read", call(m.svc.MarkRead, sessionapi.PeerRequest{Peer: id}))
}

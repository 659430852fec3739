package chat

import (
	"fmt"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/ident"
)

// list is the conversations of the account.
type list struct {
	rows  []client.Conversation
	at    string // ID of the chosen one
	top   int    // index of the first on the screen
	busy  bool
	again bool
	read  bool // it was read at least once
}

// listMsg is the list as the store has it.
type listMsg struct {
	rows []client.Conversation
	err  error
}

// load reloads the list. Concurrent requests are merged.
func (l *list) load(m *Model) tea.Cmd {
	if l.busy {
		l.again = true
		return nil
	}
	l.busy, l.again = true, false
	return func() tea.Msg {
		rows, err := m.svc.ListConversations(m.ctx, sessionapi.ConvListRequest{})
		rows = slices.DeleteFunc(rows, isUnlisted)
		return listMsg{rows, err}
	}
}

// rowMsg is one conversation as the store has it.
type rowMsg struct {
	client.Conversation
	err  error
	open bool // it is to be shown
}

// loadRow loads one conversation, which is about a hundred times faster than loading the list.
func (m *Model) loadRow(id string, open bool) tea.Cmd {
	return func() tea.Msg {
		v, err := m.svc.ShowConversation(m.ctx, sessionapi.PeerRequest{Peer: id})
		v.ID = id
		return rowMsg{v, err, open}
	}
}

// isUnlisted reports whether a conversation is left out of the list until its next message.
func isUnlisted(v client.Conversation) bool { return v.Hidden || v.Archived && v.Unread == 0 }

// put moves a conversation to its position: pinned ones first, then by last activity.
func (l *list) put(v client.Conversation) {
	l.rows = slices.DeleteFunc(l.rows, func(o client.Conversation) bool { return o.ID == v.ID })
	if isUnlisted(v) {
		return
	}
	lastAt := func(v *client.Conversation) time.Time {
		if v.LastAt.Unix() <= 0 {
			return v.StartedAt
		}
		return v.LastAt
	}
	at := slices.IndexFunc(l.rows, func(o client.Conversation) bool {
		return v.Pinned && !o.Pinned || v.Pinned == o.Pinned && lastAt(&v).After(lastAt(&o))
	})
	if at < 0 {
		at = len(l.rows)
	}
	l.rows = slices.Insert(l.rows, at, v)
}

func (l *list) index(id string) int {
	return slices.IndexFunc(l.rows, func(v client.Conversation) bool { return v.ID == id })
}

// move goes by conversations.
func (l *list) move(by int) {
	if len(l.rows) > 0 {
		l.at = l.rows[min(max(l.index(l.at)+by, 0), len(l.rows)-1)].ID
	}
}

// unread counts the unread messages outside the watched conversation. In muted ones only mentions count.
func (l *list) unread(now time.Time, watched string) (n int) {
	for i := range l.rows {
		if v := &l.rows[i]; v.ID != watched {
			n += v.Alerts(now)
		}
	}
	return n
}

// titleOf returns a conversation's display name.
func titleOf(v *client.Conversation) string {
	switch {
	case v.Type == "self":
		return "Notes to self"
	case v.Type == "group" && v.Name != "":
		return "#" + v.Name
	}
	if id, err := ident.ParseAccountID(v.ID); err == nil {
		return refs.Shown(v.Name, v.Namesake, id)
	}
	return v.ID[:min(10, len(v.ID))] + "…"
}

// when formats the time of a conversation's last message briefly.
func when(t, now time.Time) string {
	t = t.In(now.Location())
	switch day := t.Format(time.DateOnly); {
	case t.Unix() <= 0:
		return ""
	case day == now.Format(time.DateOnly):
		return t.Format("15:04")
	case now.Sub(t) < 6*24*time.Hour && now.After(t):
		return t.Format("Mon")
	case t.Year() == now.Year():
		return t.Format("2 Jan")
	}
	return t.Format("2006")
}

// perRow is how many lines a conversation takes.
const perRow = 2

// view returns height lines.
func (l *list) view(failures *contain.Log, s screen, theme Theme, now time.Time, width, height int,
	focus bool) (lines []string) {
	room := max(height/perRow, 1)
	at := max(l.index(l.at), 0)
	l.top = max(min(l.top, at, len(l.rows)-room), at-room+1, 0)
	for i := l.top; i < min(l.top+room, len(l.rows)); i++ {
		v := l.rows[i]
		draw := func() { lines = append(lines, l.row(s, theme, now, &v, width, focus)...) }
		if !failures.Try("draw a conversation in the list", draw) {
			v.Name, v.LastText, v.Draft = "", "cannot be shown", ""
			draw()
		}
	}
	if len(l.rows) == 0 && l.read {
		lines = append(lines, "", s.fit(" No conversations.", width), "",
			s.fit(" Press ctrl+k and paste", width), s.fit(" a link or an ID.", width))
	}
	return slices.Grow(lines, height)[:min(len(lines), height)]
}

func (l *list) row(s screen, theme Theme, now time.Time, v *client.Conversation, width int,
	focus bool) []string {
	name, mark := s.line(titleOf(v)), " "
	if v.Pinned {
		name += " 📌"
	}
	muted := v.MutedUntil.After(now)
	count := ""
	switch {
	case v.Mentions > 0:
		count = fmt.Sprintf("@%d", v.Unread)
	case v.Unread > 0:
		count = fmt.Sprint(v.Unread)
	case v.Marked:
		count = "●"
	}
	below := strings.Join(strings.Fields(v.LastText), " ")
	switch {
	case v.Draft != "" && v.ID != l.at:
		below = "draft: " + strings.Join(strings.Fields(v.Draft), " ")
	case v.Request && v.Type == "group":
		below = "invites you"
	case v.Request:
		below = "request: " + below
	}
	if muted {
		below = "muted · " + below
	}
	if v.ID == l.at {
		mark = "▸"
	}
	first := s.ends(mark+name, when(v.LastAt, now), width-1) + " "
	second := s.ends("  "+s.line(below), count, width-1) + " "
	switch {
	case v.ID == l.at && focus:
		return []string{theme.paint(paintChosen, first), theme.paint(paintChosen, second)}
	case count != "" && !muted || v.Mentions > 0:
		return []string{theme.paint(paintUnread, first), theme.paint(paintUnread, second)}
	case v.ID == l.at:
		return []string{theme.paint(paintName, first), theme.paint(paintDim, second)}
	}
	return []string{first, theme.paint(paintDim, second)}
}

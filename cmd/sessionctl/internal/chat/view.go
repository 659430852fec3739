package chat

import (
	"fmt"
	"image"
	"path/filepath"
	"strings"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
)

const (
	// twoPanes is the least width at which list and thread stand side by side.
	twoPanes = 72
	// readable is how wide a thread gets at most: longer lines are hard to read.
	readable = 120
	// menuWidth limits a menu's width, to keep both ends of a row together.
	menuWidth = 80
)

// columns returns the width of the list. If one is set, only one of the list and the thread is shown.
func (m *Model) columns() (left int, one bool) {
	if m.width < twoPanes || m.menu != nil && m.menu.wide {
		return 0, true
	}
	return min(max(m.width/4, 24), 40), false
}

// threadWidth is how wide the open conversation is.
func (m *Model) threadWidth() int {
	left, one := m.columns()
	if one {
		return min(m.width, readable)
	}
	return min(m.width-left-2, readable)
}

// bodyHeight is the height above the notes and the status line.
func (m *Model) bodyHeight() int { return max(m.height-1-len(m.notes()), 3) }

// notes returns the lines of the current note.
func (m *Model) notes() []string {
	if m.note == "" {
		return nil
	}
	lines := m.screen.text(m.note, max(m.width-8, 10))
	if most := max(m.height/3, 1); len(lines) > most {
		lines = lines[:most]
	}
	for i, line := range lines {
		lead := "  "
		switch {
		case i == 0 && m.noteFades && len(lines) == 1:
			lead = ""
		case i == 0 && !m.noteFades:
			lead = "! "
		}
		if i == len(lines)-1 {
			line = m.screen.fit(line, m.width-6) + "esc"
		}
		lines[i] = m.theme.paint(paintWarning, m.screen.fit(lead+line, m.width))
	}
	return lines
}

// threadHeight is how many lines messages have: a heading, a line and the composer take the rest.
func (m *Model) threadHeight() int {
	height := m.bodyHeight() - 2 - m.write.Height()
	return max(height-len(m.composerStatus()), 1)
}

func (m *Model) painter() *painter {
	return &painter{screen: m.screen, theme: m.theme, now: m.now(), me: m.account().ID,
		width: m.threadWidth(), quoted: m.thread.quoted, chosen: m.thread.chosen,
		fresh: m.thread.fresh, picture: m.preview, failures: m.failures}
}

// How much of the terminal a preview takes, in cells.
const previewWidth, previewHeight = 32, 10

// preview returns the preview of a picture as large as it is shown; the zero Image if none is.
func (m *Model) preview(a client.Attachment) (out tea.Image) {
	if m.picture == nil || m.screen.ascii {
		return out
	}
	img, there := m.pictures[a.ID]
	if !there {
		if len(m.pictures) > window {
			clear(m.pictures)
		}
		img = m.picture(a.Preview)
		m.pictures[a.ID] = img
	}
	if img == nil {
		return out
	}
	width, height := m.cells.ImageSize(img, min(previewWidth, m.threadWidth()-gutter, img.Bounds().Dx()), 0)
	if height > previewHeight {
		width, height = m.cells.ImageSize(img, 0, previewHeight)
	}
	return tea.Image{Image: img, Width: width, Height: height}
}

// View draws the frame.
func (m *Model) View() tea.View {
	v := tea.NewView("")
	v.AltScreen, v.ReportFocus, v.MouseMode = true, true, tea.MouseModeCellMotion
	v.WindowTitle = m.title()
	if m.width < 10 || m.height < 5 {
		v.Content = "too small"
		return v
	}
	m.write.SetWidth(max(m.threadWidth()-gutter-1, 5))
	m.write.MaxHeight = max(m.height/3, 1)
	left, one := m.columns()
	height := m.bodyHeight()
	var lines []string
	var cursor *tea.Cursor
	switch {
	case one && m.menu == nil && (m.focus == inList || m.thread.id == ""):
		lines = m.listLines(m.width, height)
	case one:
		lines, v.Images, cursor = m.right(height)
	default:
		right, pictures, at := m.right(height)
		for i := range pictures {
			pictures[i].X += left + 2
		}
		for i, line := range m.listLines(left, height) {
			lines = append(lines, m.screen.fit(line, left)+m.theme.paint(paintDim, "│")+" "+right[i])
		}
		v.Images = pictures
		if cursor = at; cursor != nil {
			cursor.X += left + 2
		}
	}
	lines = append(append(lines, m.notes()...), m.status())
	v.Content, v.Cursor = m.screen.frame(strings.Join(lines, "\n")), cursor
	return v
}

// title returns the window title, with the number of unread messages.
func (m *Model) title() string {
	name := m.screen.frame(m.screen.line(m.account().Name))
	if n := m.list.unread(m.now(), m.watched()); n > 0 {
		return strings.TrimSpace(fmt.Sprintf("(%d) Starling %s", n, name))
	}
	return strings.TrimSpace("Starling " + name)
}

func (m *Model) listLines(width, height int) []string {
	return exactly(m.list.view(m.failures, m.screen, m.theme, m.now(), width, height, m.focus == inList && m.menu == nil),
		height)
}

// exactly pads or truncates lines to height.
func exactly(lines []string, height int) []string {
	for len(lines) < height {
		lines = append(lines, "")
	}
	return lines[:height]
}

// right draws the menu, or the open conversation.
func (m *Model) right(height int) (lines []string, pictures []tea.Image, cursor *tea.Cursor) {
	width := m.threadWidth()
	if m.menu != nil {
		if !m.menu.wide {
			width = min(width, menuWidth)
		}
		lines, cursor = m.menu.view(m.screen, m.theme, width, height)
		return exactly(lines, height), nil, cursor
	}
	if m.thread.id == "" {
		text := "\nChoose a conversation."
		if m.list.read && len(m.list.rows) == 0 {
			text = "\nGive others your link:\n\n" + m.account().Link + "\n\n" +
				m.keys.first(everywhere, actAccount) + " shows it as a QR code, and adds contacts."
		}
		return exactly(m.screen.text(text, width), height), nil, nil
	}
	lines = append(lines, m.heading(width))
	said, pictures := m.thread.view(m.painter(), m.threadHeight())
	seen := image.Rect(0, len(lines), m.width, len(lines)+len(said))
	for i := range pictures {
		pictures[i].Y += len(lines)
		pictures[i].Clip = &seen
	}
	lines = append(lines, said...)
	lines = append(lines, m.border(width))
	lines = append(lines, m.composerStatus()...)
	if m.hidesComposer() {
		note := m.screen.fit(" Only admins can post here. You can react and vote.", width)
		return exactly(append(lines, m.theme.paint(paintDim, note)), height), pictures, nil
	}
	if cursor = m.write.Cursor(); cursor != nil {
		cursor.X += gutter
		cursor.Y += len(lines)
	}
	for i, line := range strings.Split(m.write.View(), "\n") {
		lead := m.theme.paint(paintUnread, " > ")
		if i > 0 {
			lead = strings.Repeat(" ", gutter)
		}
		lines = append(lines, lead+render.Printable(ansi.Strip(line))) // it may have been pasted
	}
	if m.focus != writing {
		cursor = nil
	}
	return exactly(lines, height), pictures, cursor
}

// hidesComposer reports whether the user cannot post, and is neither editing a message nor typing a command.
func (m *Model) hidesComposer() bool {
	return m.about.ReadOnly && m.about.ID == m.thread.id && m.write.edits == nil && m.write.Value() == ""
}

// composerStatus returns the lines above the composer: the edit or reply, attachments and completions.
func (m *Model) composerStatus() (lines []string) {
	say := func(text string) {
		lines = append(lines, m.theme.paint(paintWarning, m.screen.fit(" "+text, m.threadWidth())))
	}
	w := &m.write
	switch {
	case w.edits != nil:
		say("✓ editing; esc cancels")
	case w.replyTo != nil:
		say("↳ " + m.painter().quote(w.replyTo.Ref()))
	}
	if len(w.files) > 0 {
		names := make([]string, len(w.files))
		for i, path := range w.files {
			names[i] = refs.Say(filepath.Base(path))
		}
		say("+ " + strings.Join(names, ", "))
	}
	if all := m.completions(); len(all) > 0 && m.focus == writing {
		words := make([]string, len(all))
		for i, c := range all {
			words[i] = m.screen.line(c.shown)
		}
		say(m.keys.first(everywhere, actPane) + ": " + strings.Join(words, "  "))
	}
	return lines
}

// heading shows the conversation's name and state.
func (m *Model) heading(width int) string {
	var about []string
	v := &m.about
	switch {
	case m.types():
		about = append(about, "writes…")
	case v.Request:
		about = append(about, "message request: replying accepts it")
	case v.Stranded:
		about = append(about, "waiting to move to the new cluster: "+m.keys.first(everywhere, actAbout))
	case v.Held:
		about = append(about, "a removed member is back, so messages wait: "+m.keys.first(everywhere, actAbout))
	}
	if v.MutedUntil.After(m.now()) {
		about = append(about, "muted")
	}
	if v.Timer.After > 0 {
		about = append(about, "messages disappear after "+sessionapi.FormatTimer(v.Timer))
	}
	name := m.screen.line(titleOf(v))
	room := min(m.screen.width(name), width)
	return m.theme.paint(paintName, m.screen.fit(name, room)) +
		m.theme.paint(paintDim, m.screen.fit("  "+strings.Join(about, " · "), width-room))
}

// border is the line above the composer; it says when there is more below.
func (m *Model) border(width int) string {
	if m.thread.bottom != 0 || m.thread.newer {
		word := " more below "
		if m.about.Unread > 0 {
			word = " " + render.Count(m.about.Unread, "new message") + " below "
		}
		return m.theme.paint(paintUnread, m.screen.fit("───"+word+strings.Repeat("─", width), width-1)+"─")
	}
	return m.theme.paint(paintDim, strings.Repeat("─", width))
}

// status returns the last line: the connection state and key hints.
func (m *Model) status() string {
	left := " ● online"
	switch {
	case m.outage:
		left = " ○ your mailbox is unavailable, messages are queued"
	case !m.online && m.crowded:
		left = " ○ the cluster is busy, messages are queued"
	case !m.online && m.offline == "":
		left = " ○ connecting"
	case !m.online:
		left = " ○ offline, messages are queued: " + m.screen.line(m.offline)
	}
	if m.working != "" {
		left = " … " + m.screen.line(m.working)
	} else if name := m.account().Name; name != "" && m.online && !m.outage {
		left += " as " + refs.Say(name)
	}
	k := func(where int, does action, what string) string { return m.keys.first(where, does) + " " + what }
	hints := []string{k(everywhere, actJump, "jump"), k(everywhere, actHelp, "keys")}
	switch {
	case m.menu != nil:
		hints = []string{k(everywhere, actBack, "back")}
	case m.focus == choosing:
		hints = []string{k(onMessage, actReply, "answer"), k(onMessage, actReact, "react"),
			k(onMessage, actEdit, "edit"), k(onMessage, actDelete, "delete"), k(everywhere, actBack, "back")}
		if chosen, ok := m.thread.message(); ok && chosen.Poll != nil {
			hints = []string{k(inLists, actOpen, "vote"), k(onMessage, actReply, "answer"),
				k(onMessage, actDelete, "delete"), k(everywhere, actBack, "back")}
		}
	}
	right := strings.Join(hints, "  ") + " "
	if m.width < len(right)+12 {
		right = hints[len(hints)-1] + " "
	}
	return m.theme.paint(paintDim, m.screen.ends(left, right, m.width))
}

package chat

import (
	"fmt"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/ident"
)

// gutter is the width of the margin that only the program writes to.
const gutter = 3

// togetherFor is the longest gap between messages that share a heading.
const togetherFor = 5 * time.Minute

// painter draws messages.
type painter struct {
	screen
	theme  Theme
	now    time.Time
	me     ident.AccountID
	width  int
	quoted map[client.Ref]client.Message // quoted messages, also from outside the window
	chosen int64                         // seq of the message that keys act on
	fresh  int64                         // seq of the first that is new

	picture  func(client.Attachment) tea.Image // its preview and how large it is; the zero Image: none
	failures *contain.Log
}

// message returns a message's lines and the pictures that cover its blank lines. before is the previous
// message, or nil. A message that cannot be drawn gets a placeholder.
func (p *painter) message(before, m *client.Message) (lines []string, pictures []tea.Image) {
	if p.failures.Try("draw message "+m.ID.Short(), func() { lines, pictures = p.draw(before, m) }) {
		return lines, pictures
	}
	placeholder := m.Placeholder()
	return p.draw(before, &placeholder)
}

func (p *painter) draw(before, m *client.Message) (lines []string, pictures []tea.Image) {
	date := func(m *client.Message) string { return m.SentAt.In(p.now.Location()).Format(time.DateOnly) }
	day := before == nil || date(before) != date(m)
	if day {
		lines = append(lines, p.rule(dayOf(m.SentAt, p.now), paintDim))
	}
	if m.Seq == p.fresh && p.fresh != 0 {
		lines = append(lines, p.rule("new", paintUnread))
	}
	if m.Notice != nil {
		return append(lines, p.remark("·", m.SentAt.In(p.now.Location()).Format("15:04")+" "+m.Text,
			paintDim)...), nil
	}
	if m.Folded && m.Seq != p.chosen {
		return append(lines, p.remark("·", "folded message from "+foldedAuthor(m)+"; select it to read it", paintDim)[0]), nil
	}
	marks := p.marks(m)
	if day || len(marks) > 0 || m.Unsupported || m.Seq == p.fresh || before.Notice != nil || before.Folded || before.From != m.From ||
		m.SentAt.Sub(before.SentAt) > togetherFor {
		lines = append(lines, p.heading(m, marks))
	}
	if m.ReplyTo != nil {
		quote := "a message that cannot be shown"
		p.failures.Try("quote message "+m.ReplyTo.Short(), func() { quote = p.quote(answered(*m)) })
		lines = append(lines, p.remark("↳", quote, paintDim)[0])
	}
	body := p.text(m.Text, p.width-gutter)
	switch {
	case m.Deleted:
		body = nil
	case m.Unsupported:
		body = nil
		lines = append(lines, p.remark("·", "this version of Starling cannot show this message", paintWarning)...)
	case m.Poll != nil:
		body = p.text(m.Poll.Question, p.width-gutter)
	case m.Text == "" && len(m.Attachments) > 0:
		body = nil
	}
	tick := ""
	if m.Mine {
		tick = view.Tick(m.State)
	}
	for i, line := range body {
		left := strings.Repeat(" ", gutter)
		if i == 0 {
			left = p.gutter(tick, m)
		} else if m.Seq == p.chosen {
			left = p.gutter("", m)
		}
		lines = append(lines, left+line)
	}
	if m.Poll != nil {
		lines = append(lines, p.poll(m.Poll)...)
	}
	for i, a := range m.Attachments {
		sign := " ·"
		if i == 0 && len(body) == 0 && tick != "" { // there is no text for it
			sign = tick
		}
		lines = append(lines, p.gutter(sign, m)+p.fit(p.theme.paint(paintDim, p.line(view.File(a))),
			p.width-gutter))
		if !a.Downloaded && !a.ExpiresAt.IsZero() {
			lines = append(lines, p.remark(" ", "not downloaded, "+view.Availability(a, p.now), paintDim)...)
		}
		if len(a.Preview) == 0 || m.Request || m.Unverified { // pictures from strangers are not shown
			continue
		}
		if shown := p.picture(a); shown.Image != nil {
			shown.X, shown.Y = gutter, len(lines)
			pictures = append(pictures, shown)
			lines = append(lines, make([]string, shown.Height)...)
		}
	}
	if text := p.reactions(m); text != "" {
		lines = append(lines, p.remark("·", text, paintDim)...)
	}
	if m.Cause != nil {
		lines = append(lines, p.remark("!", "not sent: "+m.Cause.Error(), paintWarning)...)
	}
	return lines, pictures
}

func foldedAuthor(m *client.Message) string {
	if m.Mine {
		return "you"
	}
	return refs.Author(m)
}

// gutter returns the margin of one line of a message.
func (p *painter) gutter(sign string, m *client.Message) string {
	paint := paintTick
	if m.State == client.StateFailed {
		paint = paintWarning
	}
	sign = p.fit(sign, gutter-1)
	if m.Seq == p.chosen {
		return p.theme.paint(paint, sign) + p.theme.paint(paintUnread, "▸")
	}
	return p.theme.paint(paint, sign) + " "
}

// heading shows a message's author, time and labels.
func (p *painter) heading(m *client.Message, marks []string) string {
	name, paint := refs.Author(m), paintName
	if m.Mine {
		paint = paintMe
	}
	line := p.theme.paint(paint, p.line(name)) + p.theme.paint(paintDim,
		" "+m.SentAt.In(p.now.Location()).Format("15:04"))
	if m.MentionsMe || m.MentionsAll && !m.Mine {
		line += " " + p.theme.paint(paintMention, "mentions you")
	}
	if len(marks) > 0 {
		line += " " + p.theme.paint(paintDim, strings.Join(marks, ", "))
	}
	if m.Seq == p.chosen && (m.Deleted || m.Text == "") { // there is no text to stand before
		line = p.theme.paint(paintUnread, "▸") + line
	}
	return p.fit(line, p.width)
}

// marks returns a message's labels, such as "edited".
func (p *painter) marks(m *client.Message) (out []string) {
	for _, k := range []struct {
		on   bool
		text string
	}{
		{m.Edited && !m.Deleted, "edited"}, {m.Deleted, "deleted"}, {m.Request, "request"},
		{m.Unverified, "unverified"}, {m.Folded, "folded"}, {m.PassedOnBy != nil, "passed on by an admin"},
		{!m.ExpiresAt.IsZero(), "disappears " + render.Until(m.ExpiresAt, p.now)},
	} {
		if k.on {
			out = append(out, k.text)
		}
	}
	return out
}

// remark formats a line of the program next to a message. It can contain text from others.
func (p *painter) remark(sign, text, paint string) (lines []string) {
	for i, line := range p.text(p.line(text), p.width-gutter) {
		if i > 0 {
			sign = ""
		}
		lines = append(lines, p.theme.paint(paint, p.fit(" "+sign, gutter)+line))
	}
	return lines
}

// quote returns the start of a quoted message.
func (p *painter) quote(ref client.Ref) string {
	m, ok := p.quoted[ref]
	switch {
	case !ok:
		return "an unavailable message"
	case m.Deleted:
		return "a deleted message"
	case m.Folded && !m.Mine:
		return "a folded message"
	case m.Unsupported:
		return "a message that cannot be shown"
	}
	name := refs.Author(&m)
	text := strings.Join(strings.Fields(m.Text), " ")
	if text == "" && len(m.Attachments) > 0 {
		text = m.Attachments[0].Name
	}
	return p.fit(p.line(name+": "+text), p.width-gutter)
}

// reactions counts each emoji, and marks those of this account: "👍 2 (me)  🎉 1".
func (p *painter) reactions(m *client.Message) string {
	var order []string
	count, mine := map[string]int{}, map[string]bool{}
	for _, r := range m.Reactions {
		if count[r.Emoji]++; count[r.Emoji] == 1 {
			order = append(order, r.Emoji)
		}
		mine[r.Emoji] = mine[r.Emoji] || r.From == p.me
	}
	for i, emoji := range order {
		order[i] = fmt.Sprintf("%s %d", render.Shorten(emoji, 8), count[emoji])
		if mine[emoji] {
			order[i] += " (me)"
		}
	}
	return strings.Join(order, "  ")
}

// rule is a line across the thread with a word in it.
func (p *painter) rule(word, paint string) string {
	word = " " + word + " "
	side := max(p.width-p.screen.width(word), 0)
	return p.theme.paint(paint, strings.Repeat("─", side/2)+word+strings.Repeat("─", side-side/2))
}

// dayOf names a day as people do.
func dayOf(t, now time.Time) string {
	t = t.In(now.Location())
	switch t.Format(time.DateOnly) {
	case now.Format(time.DateOnly):
		return "today"
	case now.AddDate(0, 0, -1).Format(time.DateOnly):
		return "yesterday"
	}
	if t.Year() == now.Year() {
		return t.Format("Monday 2 January")
	}
	return t.Format("2 January 2006")
}

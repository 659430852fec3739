package chat

import (
	"cmp"
	"slices"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
)

const (
	// window is how many messages of a conversation are held at once.
	window = 200
	// ahead is how many messages before the end of the window the next one is asked for.
	ahead = 30
)

// thread is the loaded window of a conversation.
type thread struct {
	id       string // of the conversation; "": none is open
	messages []client.Message
	quoted   map[client.Ref]client.Message
	older    bool // there is more above the window
	newer    bool // and below it

	// The screen ends with message bottom, less its last under lines. Zero follows the newest message.
	bottom int64
	under  int

	chosen  int64 // seq of the message that keys act on; 0: none
	fresh   int64 // seq of the first message that was new when the conversation was opened
	loading bool
	stale   bool  // something changed while it was loading
	unread  int   // to find fresh with, when the first window is there
	around  int64 // what the last window was asked for
}

// windowMsg is a window that was read from the store.
type windowMsg struct {
	id       string
	around   int64
	messages []client.Message
	quoted   map[client.Ref]client.Message
	err      error
}

// load loads the window around a message, or the newest one for 0. A request during a load causes another
// load.
func (t *thread) load(model *Model, around int64) tea.Cmd {
	t.around = around
	if t.loading || t.id == "" {
		t.stale = true
		return nil
	}
	t.loading, t.stale = true, false
	id := t.id
	return func() tea.Msg {
		f := client.Filter{Conversation: id, Limit: window, Newest: around == 0, Around: around}
		found, err := model.svc.Messages(model.ctx, f)
		out := windowMsg{id: id, around: around, messages: found, err: err,
			quoted: map[client.Ref]client.Message{}}
		for _, m := range found {
			out.quoted[m.Ref()] = m
		}
		for _, m := range found {
			if m.ReplyTo == nil || m.Deleted {
				continue
			}
			if _, here := out.quoted[answered(m)]; here {
				continue
			}
			if quoted, err := model.svc.Quoted(model.ctx, m); err == nil {
				out.quoted[answered(m)] = quoted
			}
		}
		return out
	}
}

// setWindow replaces the window.
func (t *thread) setWindow(w windowMsg) {
	t.messages, t.quoted = w.messages, w.quoted
	t.older, t.newer = len(w.messages) == window, false
	if w.around != 0 {
		at := t.index(w.around)
		t.older, t.newer = at+1 >= (window+2)/2, len(w.messages)-at-1 >= window/2
	}
	if t.index(t.bottom) < 0 {
		t.bottom, t.under = 0, 0
	}
	if t.index(t.chosen) < 0 {
		t.chosen = 0
	}
	for i := len(t.messages) - 1; i >= 0 && t.unread > 0; i-- {
		if m := &t.messages[i]; !m.Mine && m.Notice == nil && !m.Folded {
			t.fresh = m.Seq
			t.unread--
		}
	}
	t.unread = 0
}

// index is where a message stands in the window; -1: it does not.
func (t *thread) index(seq int64) int {
	return slices.IndexFunc(t.messages, func(m client.Message) bool { return m.Seq == seq })
}

// last is the index of the message whose line is the last on the screen.
func (t *thread) last() int {
	if i := t.index(t.bottom); i >= 0 {
		return i
	}
	return len(t.messages) - 1
}

// lines are those of the message at i.
func (t *thread) lines(p *painter, i int) []string {
	lines, _ := t.draw(p, i)
	return lines
}

// draw returns what painter.message does for the message at i.
func (t *thread) draw(p *painter, i int) ([]string, []tea.Image) {
	var before *client.Message
	if i > 0 {
		before = &t.messages[i-1]
	}
	return p.message(before, &t.messages[i])
}

// view returns height lines, and the pictures over them; what is missing is empty above them.
func (t *thread) view(p *painter, height int) ([]string, []tea.Image) {
	out, _, pictures := t.shown(p, height)
	if len(out) < height {
		out = append(make([]string, height-len(out)), out...)
	}
	return out, pictures
}

// shown returns the lines that the screen has room for, the first message of which it shows all, and the
// pictures, of which a part may be above or below those lines.
func (t *thread) shown(p *painter, height int) (out []string, first int, pictures []tea.Image) {
	under, first := t.under, t.last()+1
	for i := t.last(); i >= 0 && len(out) < height; i-- {
		lines, drawn := t.draw(p, i)
		for _, d := range drawn {
			d.Y += height - len(out) - len(lines) + under
			pictures = append(pictures, d)
		}
		lines = lines[:max(len(lines)-under, 0)]
		under = 0
		if len(out)+len(lines) <= height {
			first = i
		} else {
			lines = lines[len(lines)-(height-len(out)):]
		}
		out = append(slices.Clip(lines), out...)
	}
	return out, first, pictures
}

// at returns the message whose line is the one at y of height; 0: there is none.
func (t *thread) at(p *painter, height, y int) int64 {
	below, under := height-1-y, t.under
	for i := t.last(); i >= 0; i-- {
		n := len(t.lines(p, i)) - under
		if below < n {
			return t.messages[i].Seq
		}
		below, under = below-n, 0
	}
	return 0
}

// scroll moves by lines, up for positive numbers, and reports whether the window ends soon.
func (t *thread) scroll(p *painter, height, by int) (more bool) {
	if len(t.messages) == 0 {
		return false
	}
	i, under := t.last(), t.under+by
	for n := len(t.lines(p, i)); under >= n && i > 0; n = len(t.lines(p, i)) {
		under -= n
		i--
	}
	for under < 0 && i < len(t.messages)-1 {
		i++
		under += len(t.lines(p, i))
	}
	t.bottom, t.under = t.messages[i].Seq, max(under, 0)
	if out, _, _ := t.shown(p, height); len(out) < height {
		t.begin(p, height, 0) // the first message stands at the top, no lower
	}
	if i == len(t.messages)-1 && t.under == 0 && !t.newer {
		t.bottom = 0
	}
	_, first, _ := t.shown(p, height)
	return t.older && first < ahead || t.newer && i > len(t.messages)-ahead
}

// begin scrolls message i to the top of the screen, as far as possible.
func (t *thread) begin(p *painter, height, i int) {
	n := 0
	for ; ; i++ {
		if n += len(t.lines(p, i)); n >= height || i == len(t.messages)-1 {
			break
		}
	}
	t.bottom, t.under = t.messages[i].Seq, max(n-height, 0)
}

// choose moves the selection, up for positive numbers, and scrolls it into view.
func (t *thread) choose(p *painter, height, by int) (more bool) {
	if len(t.messages) == 0 {
		return false
	}
	i := t.index(t.chosen)
	if i < 0 {
		i = t.last() + 1
	}
	i = min(max(i-by, 0), len(t.messages)-1)
	t.chosen = t.messages[i].Seq
	return t.reveal(p, height)
}

// reveal scrolls the selected message into view.
func (t *thread) reveal(p *painter, height int) (more bool) {
	i := t.index(t.chosen)
	if i < 0 {
		return false
	}
	p.chosen = t.chosen
	if last := t.last(); i > last || i == last && t.under > 0 {
		t.bottom, t.under = t.chosen, 0
	}
	if _, first, _ := t.shown(p, height); i < first {
		t.begin(p, height, i)
	}
	return t.scroll(p, height, 0)
}

// message is the chosen one.
func (t *thread) message() (client.Message, bool) {
	if i := t.index(t.chosen); i >= 0 && t.chosen != 0 {
		return t.messages[i], true
	}
	return client.Message{}, false
}

// ownLast is the newest message of this account that can be edited.
func (t *thread) ownLast() (client.Message, bool) {
	for _, m := range slices.Backward(t.messages) {
		if m.Mine && !m.Deleted && m.Notice == nil && m.Text != "" {
			return m, true
		}
	}
	return client.Message{}, false
}

// answered returns the message that the reply m answers. The author is zero if m does not name one.
func answered(m client.Message) client.Ref {
	return client.Ref{Author: *cmp.Or(m.ReplyToAuthor, &ident.AccountID{}), ID: *m.ReplyTo}
}

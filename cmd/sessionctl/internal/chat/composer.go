package chat

import (
	"context"
	"errors"
	"strings"
	"time"

	"charm.land/bubbles/v2/key"
	"charm.land/bubbles/v2/textarea"
	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/text/plain"
)

const (
	// draftAfter is the pause in typing after which the draft is saved.
	draftAfter = time.Second
	// maxLines is the most lines that the text area holds.
	maxLines = 10_000
	// A typing indicator is sent every typingEvery, and shown for typingFor.
	typingEvery, typingFor = 8 * time.Second, 12 * time.Second
)

// composer is the input field for messages.
type composer struct {
	textarea.Model
	replyTo      *client.Message // the message being replied to
	edits        *client.Message // the message being edited
	unedited     string          // its text as the composer shows it, which has no tabs
	files        []string        // paths of attachments
	draft        string          // the draft, while an edit replaces it
	saved        string          // the draft in the store
	changes      int             // counts changes, to detect a pause
	typingSentAt time.Time       // time of the last typing indicator
}

// draftMsg arrives draftAfter after the change with this number.
type draftMsg int

func newComposer(k Keys) composer {
	in := textarea.New()
	in.Prompt, in.ShowLineNumbers, in.EndOfBufferCharacter = "", false, ' '
	in.CharLimit = 0 // it would cut text silently; pasting and sending check the size
	in.DynamicHeight, in.MinHeight, in.MaxHeight = true, 1, 1
	in.SetStyles(textarea.Styles{})
	in.SetVirtualCursor(false)
	for _, b := range k[inComposer].bindings {
		if b.does == actNewline {
			in.KeyMap.InsertNewline = key.NewBinding(key.WithKeys(b.keys...))
		}
	}
	return composer{Model: in}
}

// begin resets the composer to a conversation's draft.
func (c *composer) begin(draft string) {
	c.replyTo, c.edits, c.files, c.draft, c.saved = nil, nil, nil, "", draft
	c.SetValue(draft)
}

// text returns the draft, which excludes an edit.
func (c *composer) text() string {
	if c.edits != nil {
		return c.draft
	}
	return c.Value()
}

// edit starts editing a message.
func (c *composer) edit(m client.Message) {
	if c.edits == nil {
		c.draft = c.Value()
	}
	c.edits, c.replyTo = &m, nil
	c.SetValue(m.Text)
	c.unedited = strings.TrimRight(c.Value(), " \n")
}

// drop cancels an edit or a reply and removes the attachments. It reports whether there were any.
func (c *composer) drop() bool {
	switch {
	case c.edits != nil:
		c.SetValue(c.draft)
	case c.replyTo == nil && len(c.files) == 0:
		return false
	}
	c.edits, c.replyTo, c.files, c.draft = nil, nil, nil, ""
	return true
}

// saveDraft saves the open conversation's draft if it has changed.
func (m *Model) saveDraft() tea.Cmd {
	text, id := m.write.text(), m.thread.id
	if id == "" || text == m.write.saved {
		return nil
	}
	m.write.saved, m.drafts[id] = text, text
	return m.do("save draft", func(ctx context.Context) (outcome, error) {
		return outcome{}, m.svc.SetDraft(ctx, id, text)
	})
}

// compose handles a key in the composer.
func (m *Model) compose(msg tea.KeyPressMsg) tea.Cmd {
	empty := m.write.Value() == ""
	switch does := m.keys.in(inComposer, msg); {
	case does == actSend:
		return m.send()
	case does == actLast && empty && m.write.edits == nil:
		if last, ok := m.thread.ownLast(); ok && last.Poll == nil {
			m.write.edit(last)
		}
		return nil
	case does == actSelect:
		return m.enterMessages(1)
	}
	switch m.keys.in(inLists, msg) {
	case actPageUp:
		return m.scroll(m.threadHeight() - 1)
	case actPageDown:
		return m.scroll(1 - m.threadHeight())
	}
	return m.typed(msg)
}

// typed hands a key or pasted text to the composer.
func (m *Model) typed(msg tea.Msg) tea.Cmd {
	if key, ok := msg.(tea.KeyPressMsg); m.hidesComposer() && (!ok || key.Text != "/") {
		return nil
	}
	before := m.write.Value()
	var cmd tea.Cmd
	m.write.Model, cmd = m.write.Update(msg)
	if m.write.Value() == before {
		return cmd
	}
	m.write.changes++
	cmds := []tea.Cmd{cmd, m.after(draftAfter, draftMsg(m.write.changes))}
	if now := m.now(); now.Sub(m.write.typingSentAt) > typingEvery && m.online && m.write.Value() != "" {
		m.write.typingSentAt = now
		id, direct := m.thread.id, m.about.Type == "direct"
		cmds = append(cmds, func() tea.Msg { // neither is worth retrying
			if direct {
				_, _ = m.svc.Typing(m.ctx, sessionapi.TypingRequest{Peer: id})
			} else {
				_ = m.svc.PrepareSend(m.ctx)
			}
			return nil
		})
	}
	return tea.Batch(cmds...)
}

// send sends the composed message or edit, or runs it as a command.
func (m *Model) send() tea.Cmd {
	typed, id, w := strings.TrimRight(m.write.Value(), " \n"), m.thread.id, &m.write
	files, replyTo := w.files, w.replyTo
	undo := func(filesSent int) {
		if m.thread.id != id || w.Value() != "" || w.files != nil || w.edits != nil {
			return
		}
		w.files = files[filesSent:]
		if filesSent == 0 {
			w.replyTo = replyTo
			w.SetValue(typed)
		}
	}
	switch {
	case plain.Blank(typed) && (files == nil || w.edits != nil):
		w.Reset()
		return nil
	case w.edits != nil:
		return m.sendEdit(typed)
	}
	r := sessionapi.SendRequest{To: []string{id}, SendOptions: sessionapi.SendOptions{Text: typed, Files: files}}
	if m.execute != nil && files == nil {
		var args []string
		if args, r.Text = CommandIn(typed, id); args != nil {
			w.Reset()
			return tea.Batch(m.saveDraft(), m.runCommand(args, func() { undo(0) }))
		}
	}
	if replyTo != nil {
		r.Reply = replyTo.Ref().String()
	}
	r.Mention, r.Typed = m.mentions.take(), true
	w.drop()
	w.Reset()
	w.saved, w.typingSentAt, m.drafts[id] = "", time.Time{}, "" // sending deletes the draft
	m.thread.bottom, m.thread.under, m.thread.chosen, m.thread.fresh = 0, 0, 0, 0
	cmd := m.submit(r, undo)
	if m.thread.newer {
		return tea.Batch(cmd, m.thread.load(m, 0))
	}
	return cmd
}

// submit sends a message, and further ones for the files that do not fit into it. After a failure, undo restores only
// the part that was not queued, so that nothing is sent twice.
func (m *Model) submit(r sessionapi.SendRequest, undo func(filesSent int)) tea.Cmd {
	queued, filesSent := false, 0
	send := func(ctx context.Context) (outcome, error) {
		for !queued {
			part := r
			if filesSent > 0 {
				part = sessionapi.SendRequest{To: r.To}
			}
			part.Files = r.Files[filesSent:min(filesSent+client.MaxFiles, len(r.Files))]
			sent, err := m.svc.Send(ctx, part)
			if len(sent) > 0 {
				filesSent += len(part.Files)
				queued = filesSent == len(r.Files)
			}
			if err != nil || len(sent) == 0 {
				return outcome{}, err
			}
		}
		return outcome{}, nil
	}
	failed := func(error) {
		if !queued {
			undo(filesSent)
		}
	}
	if r.Files != nil { // reading them must not delay other messages
		return m.start("send", send, func(err error) {
			if reason, ok := errors.AsType[service.ConsentError](err); ok {
				m.askToSend(reason, send, failed)
			} else {
				failed(err)
			}
		})
	}
	return m.enqueue(job{"send", send, failed})
}

func (m *Model) sendEdit(text string) tea.Cmd {
	old := *m.write.edits
	m.write.drop()
	if m.write.unedited == text {
		return nil
	}
	return m.do("edit", call(m.svc.Edit, sessionapi.EditRequest{Message: old.Ref().String(), Text: text}))
}

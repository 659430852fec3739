package chat

import (
	"context"
	"errors"
	"io"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/ident"
)

// A task is an operation that a menu or a command starts. It runs outside the model.
type task func(context.Context) (outcome, error)

// outcome is what a task shows when it ends.
type outcome struct {
	text string // a few lines become a note, more become a page
	open string // a conversation to open; "": none
}

// call returns the task that calls op and shows nothing.
func call[R, T any](op func(context.Context, R) (T, error), r R) task {
	return func(ctx context.Context) (outcome, error) {
		_, err := op(ctx, r)
		return outcome{}, err
	}
}

// change returns the task that calls op and shows its summary.
func change[R, T any](op func(context.Context, R) (service.Change[T], error), r R) task {
	return func(ctx context.Context) (outcome, error) {
		c, err := op(ctx, r)
		return outcome{text: "✓ " + c.Summary}, err
	}
}

// report returns the task that calls op and shows what write makes of the result.
func report[R, T any](op func(context.Context, R) (T, error), r R,
	write func(io.Writer, render.Style, T)) task {
	return func(ctx context.Context) (outcome, error) {
		result, err := op(ctx, r)
		if err != nil {
			return outcome{}, err
		}
		var text strings.Builder
		write(&text, render.Style{}, result)
		return outcome{text: text.String()}, nil
	}
}

// opening is change for an operation that starts a conversation, which is then opened.
func opening[R, T any](op func(context.Context, R) (service.Change[T], error), r R,
	peer func(T) ident.Peer) task {
	return func(ctx context.Context) (outcome, error) {
		c, err := op(ctx, r)
		return outcome{text: "✓ " + c.Summary, open: peer(c.Value).String()}, err
	}
}

// taskMsg is the end of a task.
type taskMsg struct {
	title string
	outcome
	err  error
	undo func(error) // restores the composer after an error; can be nil
}

// start runs a task. The status line shows its title meanwhile.
func (m *Model) start(title string, t task, undo func(error)) tea.Cmd {
	m.working = title
	m.tasks++
	return func() tea.Msg {
		out, err := t(m.ctx)
		return taskMsg{title, out, err, undo}
	}
}

// taskDone shows the outcome of a task.
func (m *Model) taskDone(msg taskMsg) tea.Cmd {
	if m.tasks--; m.tasks == 0 {
		m.working = ""
	}
	text := strings.Trim(msg.text, "\n")
	switch {
	case msg.err != nil:
		m.fail(strings.ToLower(msg.title), msg.err)
		if msg.undo != nil {
			msg.undo(msg.err)
		}
		return nil
	case m.quitting:
		return m.quitIfIdle()
	case msg.open != "":
		m.inform(text)
		return m.open(msg.open, 0)
	case strings.Count(text, "\n") < 3:
		m.inform(text)
		if m.menu != nil {
			return m.menu.refill()
		}
		return nil
	}
	m.menu = nil
	m.inform("")
	var rows []row
	for _, line := range m.screen.text(text, min(m.width, readable)-2) {
		rows = append(rows, row{left: line})
	}
	return m.show(&menu{title: msg.title, wide: true, hint: "esc closes",
		fill: func(string) ([]row, error) { return rows, nil }})
}

// warningMsg is a warning of the service. It is shown when its operation ends.
type warningMsg string

// inform shows the result of an operation until the next key. With warnings, it stays until it is dismissed.
func (m *Model) inform(text string) {
	if text != "" || m.warnings != nil {
		m.note, m.noteFades = strings.Trim(text+"\n"+strings.Join(m.warnings, "\n"), "\n"), m.warnings == nil
	}
	m.warnings = nil
}

// warn shows a note until it is dismissed.
func (m *Model) warn(text string) {
	m.inform(text)
	m.noteFades = false
}

// fail shows an error. It also cancels quitting, so that the error is seen.
func (m *Model) fail(what string, err error) {
	if _, described := errors.AsType[*cli.Error](err); !described {
		err = cli.Fail(what, err)
	}
	m.warn(err.Error())
	m.quitting = m.signalled
}

// does is a row that runs a task and leaves the menu open.
func (m *Model) does(left, right string, t task) row {
	return row{left: left, right: right, choose: func() tea.Cmd { return m.start(left, t, nil) }}
}

// closes is a row that closes the menu and runs a task.
func (m *Model) closes(left, right string, t task) row {
	return row{left: left, right: right, choose: func() tea.Cmd {
		m.menu = nil
		return m.start(left, t, nil)
	}}
}

// asks is a row that prompts for a text and then runs a task with it.
func (m *Model) asks(left, right, prompt string, with func(typed string) task) row {
	return m.asksThen(left, right, prompt, func(typed string) func() tea.Cmd { return m.closes(left, "", with(typed)).choose })
}

// asksThen is like asks, but next returns the handler of Enter.
func (m *Model) asksThen(left, right, prompt string, next func(typed string) func() tea.Cmd) row {
	fill := func(typed string) ([]row, error) {
		if typed == "" {
			return []row{{left: "type it and press enter"}}, nil
		}
		return []row{{left: typed, right: "enter confirms", choose: next(typed)}}, nil
	}
	return row{left: left, right: right, choose: func() tea.Cmd {
		return m.show(&menu{title: left, ask: asking(prompt + ": "), hint: "esc cancels", fill: fill})
	}}
}

// confirms is a row that asks for confirmation before it runs a destructive task.
func (m *Model) confirms(left, right, question string, t task) row {
	return row{left: left, right: right, paint: paintWarning, choose: func() tea.Cmd {
		yes := row{left: "yes, " + strings.ToLower(left[:1]) + left[1:], choose: m.closes(left, "", t).choose}
		return m.show(&menu{title: question, fill: func(string) ([]row, error) {
			return []row{{left: "no", choose: m.back}, yes}, nil
		}})
	}}
}

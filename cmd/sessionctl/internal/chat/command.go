package chat

import (
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"
)

// What the messenger has no keys for is done by commands of sessionctl: menus put them together, and people
// type them behind a slash. So both have the same words, the same answers and the same errors.

// CommandIn returns the words of a line that is a command, or else the text that it is. A command begins with
// one /, and its first word has no other, as the name of a file would; two begin a text with one. A word that
// is a dot stands for the conversation.
func CommandIn(line, conversation string) (args []string, text string) {
	rest, slash := strings.CutPrefix(line, "/")
	first, _, _ := strings.Cut(rest, " ")
	switch {
	case strings.HasPrefix(rest, "/") && slash:
		return nil, rest
	case !slash || first == "" || strings.ContainsAny(first, "/\n"):
		return nil, line
	}
	args = words(rest)
	if i := slices.Index(args, "."); i > 0 && conversation != "" {
		args[i] = conversation
	}
	return args, ""
}

// words are those of a line; what stands between two quotes of either kind is one.
func words(line string) (out []string) {
	for line = strings.TrimLeft(line, " "); line != ""; line = strings.TrimLeft(line, " ") {
		word, rest, _ := strings.Cut(line, " ")
		if quote := line[:1]; quote == `"` || quote == "'" {
			if quoted, after, closed := strings.Cut(line[1:], quote); closed && (after == "" || after[0] == ' ') {
				word, rest = quoted, after
			}
		}
		out, line = append(out, word), rest
	}
	return out
}

// commandMsg is what a command has printed.
type commandMsg struct {
	title, printed string
	open           string // the conversation that it has begun; "": none
	failed         func() // nil: what it printed is shown also if all went well
}

// went reports whether a command says that it did what it was to do.
func went(printed string) bool { return strings.HasPrefix(printed, "✓") }

// perform plays a command beside the model. What it prints is shown when it ends.
func (m *Model) perform(args ...string) tea.Cmd {
	execute, title := m.execute, strings.Join(args[:min(len(args), 2)], " ")
	m.working = title
	return func() tea.Msg { return commandMsg{title: title, printed: execute(args...)} }
}

// commandDone shows what a command has printed: a few lines as a note, more in a menu.
func (m *Model) commandDone(msg commandMsg) tea.Cmd {
	m.working = ""
	text := strings.Trim(msg.printed, "\n")
	switch {
	case msg.open != "":
		m.note = text
		return m.open(msg.open, 0)
	case msg.failed != nil && went(text):
		return nil
	case msg.failed != nil:
		msg.failed()
	}
	if strings.Count(text, "\n") < 3 {
		if m.note = text; m.menu != nil {
			return m.menu.refill()
		}
		return nil
	}
	m.menu = nil
	var rows []row
	for _, line := range m.screen.text(text, min(m.width, readable)-2) {
		rows = append(rows, row{left: line})
	}
	return m.show(&menu{title: msg.title, wide: true, hint: "esc closes",
		fill: func(string) ([]row, error) { return rows, nil }})
}

// does is a row that plays a command.
func (m *Model) does(left, right string, args ...string) row {
	return row{left: left, right: right, choose: func() tea.Cmd { return m.perform(args...) }}
}

// closes is does for what ends what the menu is about.
func (m *Model) closes(left, right string, args ...string) row {
	return row{left: left, right: right, choose: func() tea.Cmd {
		m.menu = nil
		return m.perform(args...)
	}}
}

// asks is a row that asks for the last words of a command.
func (m *Model) asks(left, right, prompt string, args ...string) row {
	return m.asksFor(left, right, prompt, func(typed string) tea.Cmd {
		return m.perform(append(slices.Clip(args), typed)...)
	})
}

// begins is asks for what leads to a conversation, which is opened: the last word names it.
func (m *Model) begins(left, right, prompt string, args ...string) row {
	return m.asksFor(left, right, prompt, func(typed string) tea.Cmd {
		perform := m.perform(append(slices.Clip(args), typed)...)
		return func() tea.Msg {
			msg := perform().(commandMsg)
			if went(msg.printed) {
				msg.open, _ = m.acct.Find(typed) // "" if others are called so too: the list has it
			}
			return msg
		}
	})
}

func (m *Model) asksFor(title, right, prompt string, do func(typed string) tea.Cmd) row {
	fill := func(typed string) ([]row, error) {
		if typed == "" {
			return []row{{left: "type it and press enter"}}, nil
		}
		return []row{{left: typed, right: "enter does it", choose: func() tea.Cmd {
			m.menu = nil
			return do(typed)
		}}}, nil
	}
	return row{left: title, right: right, choose: func() tea.Cmd {
		return m.show(&menu{title: title, ask: asking(prompt + ": "), hint: "esc leaves it", fill: fill})
	}}
}

// warns is a row that asks back before it plays a command that loses something.
func (m *Model) warns(left, right, question string, args ...string) row {
	return row{left: left, right: right, paint: paintWarning, choose: func() tea.Cmd {
		yes := m.closes("yes, "+strings.ToLower(left[:1])+left[1:], "", append(slices.Clip(args), "--yes")...)
		return m.show(&menu{title: question, fill: func(string) ([]row, error) {
			return []row{{left: "no", choose: m.back}, yes}, nil
		}})
	}}
}

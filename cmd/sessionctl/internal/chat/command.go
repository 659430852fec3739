package chat

import (
	"context"
	"fmt"
	"slices"
	"strings"

	tea "charm.land/bubbletea/v2"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
)

// CommandIn returns the arguments of a slash command, or else the line's text. A line is a command if it
// begins with one slash and its first word has no other, which would make it a path. Two slashes begin a text
// with one. The argument "." stands for the conversation.
func CommandIn(line, conversation string) (args []string, text string) {
	rest, slash := strings.CutPrefix(line, "/")
	first, _, _ := strings.Cut(rest, " ")
	switch {
	case strings.HasPrefix(rest, "/") && slash && !strings.Contains(rest, "\n"): // pasted code keeps both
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

// words splits a line at spaces, except within single or double quotes.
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

// IsQuit reports whether a command ends chat.
func IsQuit(args []string) bool {
	return len(args) == 1 && slices.Contains([]string{"quit", "exit", "q"}, args[0])
}

// commandHelp lists the commands for the help page.
var commandHelp = [][2]string{
	{"/help", "this page; /help COMMAND explains a command"},
	{"/to PEER", "open a conversation"},
	{"/call", "calls: /call start ., /call answer, /call decline, /call hangup"},
	{"/poll", `/poll create . "When?" Fri Sat; enter on a selected poll votes`},
	{"/quit", "exit"},
	{"/COMMAND", "run a sessionctl command; . is this conversation, as in /log . -n 5"},
	{"//TEXT", "send a text that begins with /"},
}

// runCommand runs a line that begins with a slash. If it fails, undo puts the line back.
func (m *Model) runCommand(args []string, undo func()) tea.Cmd {
	m.note = "" // it would be mistaken for the result
	switch {
	case IsQuit(args):
		return m.quit()
	case len(args) == 1 && args[0] == "help":
		return m.show(m.commandHelpMenu())
	case args[0] == "to" && len(args) > 1:
		return m.start("to", func(ctx context.Context) (outcome, error) {
			peer, err := m.svc.FindPeer(ctx, strings.Join(args[1:], " "))
			if err != nil {
				return outcome{}, err
			}
			return outcome{open: peer.String()}, nil
		}, func(error) { undo() })
	}
	ctx := m.commandContext(args)
	return m.start(strings.Join(args[:min(len(args), 2)], " "), func(context.Context) (outcome, error) {
		output, exit := m.execute(ctx, args)
		if exit == cli.ExitOK {
			return outcome{text: output}, nil
		}
		return outcome{}, &cli.Error{What: strings.TrimSpace(strings.TrimPrefix(output, "error: ")), Exit: exit}
	}, func(err error) {
		// With other exit codes the command may have taken effect, as a queued message has.
		if exit := cli.Describe(err).Exit; exit == cli.ExitUsage || exit == cli.ExitNotFound {
			undo()
		}
	})
}

// commandPrompt asks for a command where there is no composer to type it in.
func (m *Model) commandPrompt() *menu {
	prompt := &menu{title: "Run a command", ask: asking("/"), hint: "esc cancels"}
	conversation := m.thread.id
	prompt.fill = func(typed string) ([]row, error) {
		args, _ := CommandIn("/"+typed, conversation)
		if args == nil {
			return []row{{left: "for example: device list, or help"}}, nil
		}
		return []row{{left: "/" + typed, right: "enter runs it", choose: func() tea.Cmd {
			m.menu = nil
			return m.runCommand(args, func() { m.menu = prompt })
		}}}, nil
	}
	return prompt
}

// commandHelpMenu is the help page with the commands in front.
func (m *Model) commandHelpMenu() *menu {
	width := min(m.width, readable)
	rows := []row{{left: "Commands", head: true}}
	for _, c := range commandHelp {
		for _, line := range render.Wrap(c[1], max(width-14, 10)) {
			rows, c[0] = append(rows, row{left: fmt.Sprintf(" %-9s  %s", c[0], line)}), ""
		}
	}
	rows = append(append(rows, row{}), m.keys.rows(width)...)
	return &menu{title: "Help", wide: true, hint: "esc closes",
		fill: func(string) ([]row, error) { return rows, nil }}
}

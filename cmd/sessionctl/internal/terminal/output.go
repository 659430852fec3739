package terminal

import (
	"fmt"
	"io"
	"strings"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/process"
	"github.com/starling-swarm/starling/cmd/sessionctl/internal/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/sessionapi"
)

// Terminal is where a command talks: to a person, or with JSON to a script. Answers go to Out, everything
// else to Err.
type Terminal struct {
	In       io.Reader
	Out, Err io.Writer
	Process  process.Process // opens the files that the user names

	JSON         bool // print documents and nothing for people
	Quiet        bool // print only answers and warnings
	NoInput      bool // never ask
	Yes          bool // questions are answered with yes
	CannotPrompt bool // whoever would be asked sits elsewhere
}

// Answer writes doc as JSON of the given kind with --json, and calls human otherwise. It returns an error if
// any of it could not be written: nothing counts as shown then.
func (t *Terminal) Answer(kind string, doc any, human func(w io.Writer, st render.Style)) error {
	if t.JSON {
		return cli.WriteJSON(cli.NewOutput(t.Out), kind, doc)
	}
	out := cli.NewOutput(t.Out)
	human(out, render.StyleFor(out))
	return out.Err()
}

// Say prints a line of information for people on stderr; --quiet and --json leave it out.
func (t *Terminal) Say(format string, args ...any) {
	if !t.Quiet && !t.JSON {
		fmt.Fprintf(t.Err, format+"\n", args...)
	}
}

// Warn prints a line on stderr that people should see even with --quiet; with --json it is a document of kind
// note.
func (t *Terminal) Warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if t.JSON {
		_ = cli.WriteJSON(t.Err, "note", sessionapi.Note{Text: text})
		return
	}
	// Continued lines are indented: what is quoted in a note must not pass for another line of the program's.
	fmt.Fprintln(t.Err, "note: "+strings.ReplaceAll(text, "\n", "\n    "))
}

// Next hints at the verb that usually follows; on terminals only.
func (t *Terminal) Next(format string, args ...any) {
	if render.IsTerminal(t.Err) {
		t.Say("%s", render.StyleFor(t.Err).Dim("next: "+fmt.Sprintf(format, args...)))
	}
}

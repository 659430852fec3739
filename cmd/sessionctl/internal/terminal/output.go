package terminal

import (
	"fmt"
	"io"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
)

// Terminal holds a command's streams and output options. Results go to Out, and everything else to Err.
type Terminal struct {
	In       io.Reader
	Out, Err io.Writer
	Process  process.Process // opens the files that the user names

	JSON         bool // print JSON documents only
	Quiet        bool // print only results and warnings
	NoInput      bool // never prompt
	Yes          bool // answer yes to all questions
	CannotPrompt bool // there is a user, but no way to prompt them

	Warnings []string // printed so far; recorded only with JSON
}

// Answer prints a result: doc as JSON of the given kind with --json, and otherwise whatever human writes. It
// returns an error unless everything was written.
func (t *Terminal) Answer(kind string, doc any, human func(w io.Writer, st render.Style)) error {
	if t.JSON {
		return cli.WriteJSON(cli.NewOutput(t.Out), kind, doc)
	}
	out := cli.NewOutput(t.Out)
	human(out, render.StyleFor(out))
	return out.Err()
}

// Say prints information on stderr, unless --quiet or --json is set.
func (t *Terminal) Say(format string, args ...any) {
	if !t.Quiet && !t.JSON {
		fmt.Fprintf(t.Err, format+"\n", args...)
	}
}

// Warn prints a warning on stderr, even with --quiet. With --json it is a document of kind note.
func (t *Terminal) Warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if t.JSON {
		t.Warnings = append(t.Warnings, text)
		_ = cli.WriteJSON(t.Err, "note", sessionapi.Note{Text: text})
		return
	}
	// Continuation lines are indented, so that quoted text cannot imitate the program's output.
	fmt.Fprintln(t.Err, "note: "+strings.ReplaceAll(text, "\n", "\n    "))
}

// Next suggests a follow-up command, on terminals only.
func (t *Terminal) Next(format string, args ...any) {
	if render.IsTerminal(t.Err) {
		t.Say("%s", render.StyleFor(t.Err).Dim("next: "+fmt.Sprintf(format, args...)))
	}
}

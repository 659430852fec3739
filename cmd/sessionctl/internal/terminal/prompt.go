package terminal

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// Confirm asks the user to type word before data is lost, unless Yes is set. Errors: a usage error if there
// is no terminal; cancelled (exit code 11) for any other answer.
func (t *Terminal) Confirm(question, word string) error {
	if t.Yes {
		return nil
	}
	if t.NoInput || !render.IsTerminal(t.In) {
		e := cli.Usage("this command deletes data and cannot prompt here: add --yes to confirm")
		e.Needs = []string{"--yes"}
		return e
	}
	fmt.Fprintf(t.Err, "%s: ", question)
	line, err := bufio.NewReader(io.LimitReader(t.In, 256)).ReadString('\n')
	if err != nil || strings.TrimSpace(line) != word {
		return &cli.Error{What: "nothing was deleted", Code: "USE-101", Exit: cli.ExitCancelled}
	}
	return nil
}

// Permit is like Agree, but without a terminal it needs Yes. It precedes a step that erases data for good or discloses
// something. Errors: those of Agree; a usage error.
func (t *Terminal) Permit(question string) error {
	if !t.Yes && (t.JSON || t.NoInput || !render.IsTerminal(t.In)) {
		e := cli.Usage("%s Add --yes to confirm", question)
		e.Needs = []string{"--yes"}
		return e
	}
	return t.Agree(question)
}

// Agree asks a yes-or-no question that the command's arguments have already answered. With Yes, or without a terminal,
// running the command counts as agreement. Errors: cancelled (exit code 11) unless the answer is yes.
func (t *Terminal) Agree(question string) error {
	if t.Yes || t.JSON || t.NoInput || !t.CannotPrompt && !render.IsTerminal(t.In) {
		return nil
	}
	if t.CannotPrompt {
		return cli.Usage("%s Add --yes to confirm", question)
	}
	fmt.Fprint(t.Err, question+" [y/N] ")
	lines := bufio.NewScanner(t.In)
	if lines.Scan() {
		switch strings.ToLower(strings.TrimSpace(lines.Text())) {
		case "y", "yes":
			return nil
		}
	}
	return &cli.Error{What: "not done", Cause: fault.New(fault.Invalid, "agree", "not confirmed"),
		Exit: cli.ExitCancelled}
}

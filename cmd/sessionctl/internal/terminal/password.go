package terminal

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
)

// ReadPassword reads a password from a file or, without echo, from the terminal. Errors: a usage error that
// names flag if there is no terminal; Invalid for an unreadable file or an empty password.
func (t *Terminal) ReadPassword(question, file, flag string) (string, error) {
	if file != "" {
		return process.ReadSecret(t.Process, file)
	}
	if t.NoInput || !render.IsTerminal(t.In) {
		e := cli.Usage("%s is needed: %s FILE", strings.ToLower(question), flag)
		e.Needs = []string{flag, "password.txt"}
		return "", e
	}
	fmt.Fprint(t.Err, question+": ")
	b, err := t.Process.ReadPassword()
	fmt.Fprintln(t.Err)
	if err == nil && len(b) == 0 {
		err = fault.New(fault.Invalid, "read password", "nothing was typed")
	}
	return string(b), err
}

// NewPassword is like ReadPassword, but prompts twice.
func (t *Terminal) NewPassword(question, file, flag string) (string, error) {
	first, err := t.ReadPassword(question, file, flag)
	if err != nil || file != "" {
		return first, err
	}
	again, err := t.ReadPassword("Once more", "", flag)
	if err == nil && again != first {
		err = fault.New(fault.Invalid, "read password", "they differ")
	}
	return first, err
}

package terminal

import (
	"fmt"
	"strings"

	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/text/input"
)

// ReadPassword reads an existing password from a file or, without echo, from the terminal. Errors: a usage error that
// names flag if there is no terminal; Invalid for an unreadable file or an empty password.
func (t *Terminal) ReadPassword(question, file, flag string) (string, error) {
	if file != "" {
		return t.readPasswordFile(file)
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

// readPasswordFile also accepts a file that is no text. Releases up to 0.7 protected data with such files, and one of
// random bytes cannot be saved in another encoding.
func (t *Terminal) readPasswordFile(file string) (string, error) {
	b, err := process.ReadSecretBytes(t.Process, file)
	if err != nil {
		return "", err
	}
	if _, err := input.Text(b); err != nil {
		t.Warn("%s is not UTF-8 text, so it opens only what release 0.7 or earlier protected with it: "+
			"keep it unchanged for that, and set a new password from a file in UTF-8", render.Printable(file))
	}
	return string(b), nil
}

// NewPassword is like ReadPassword, but prompts twice, and refuses a file that is no text.
func (t *Terminal) NewPassword(question, file, flag string) (string, error) {
	if file != "" {
		return process.ReadSecret(t.Process, file)
	}
	first, err := t.ReadPassword(question, "", flag)
	if err != nil {
		return first, err
	}
	again, err := t.ReadPassword("Once more", "", flag)
	if err == nil && again != first {
		err = fault.New(fault.Invalid, "read password", "they differ")
	}
	return first, err
}

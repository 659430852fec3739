package main

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/cli"
)

// keyboard is input that comes from a terminal.
type keyboard struct{ io.Reader }

func (keyboard) RemoteTerminal() (columns, lines int, colour, ok bool) { return 80, 24, false, true }

func TestLinkingAsksOnlyAtATerminal(t *testing.T) {
	home := t.TempDir() // without a profile, a command that goes on fails
	for _, verb := range []string{"link", "approve"} {
		for name, c := range map[string]struct {
			in           io.Reader
			flags        []string
			asks, goesOn bool
		}{
			"Enter":  {keyboard{strings.NewReader("\n")}, nil, true, false},
			"yes":    {keyboard{strings.NewReader("y\n")}, nil, true, true},
			"--yes":  {keyboard{strings.NewReader("")}, []string{"--yes"}, false, true},
			"--json": {keyboard{strings.NewReader("")}, []string{"--json"}, false, true},
			"script": {strings.NewReader(""), nil, false, true},
		} {
			var errs bytes.Buffer
			code := run(t.Context(), append(c.flags, "--home", home, "device", verb, "7K2M-9QXD"), c.in, io.Discard, &errs)
			if strings.Contains(errs.String(), "full access") != c.asks || (code != cli.ExitCancelled) != c.goesOn {
				t.Errorf("%s, %s: got exit code %d and %q, want asks=%v, goesOn=%v", verb, name, code, &errs, c.asks, c.goesOn)
			}
		}
	}
}

package main

import (
	"bytes"
	"flag"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
)

var update = flag.Bool("update", false, "write docs/reference/api.md anew")

// TestCommandsAndMethodsMatch checks that each command that uses an open profile is a method, and that each
// method has a command whose flags are parameters.
func TestCommandsAndMethodsMatch(t *testing.T) {
	root := newApp(nil, io.Discard, io.Discard).rootCommand()
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	commands := map[string]*cobra.Command{"__complete": nil, "__completeNoDesc": nil}
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		commands[commandName(c)] = c
		for _, sub := range c.Commands() {
			walk(sub)
		}
		// Commands that take the phrase or the password are not offered to programs.
		takesSecret := strings.HasPrefix(commandName(c), "recovery ") || commandName(c) == "backup continue" ||
			slices.Contains(keyCommands, commandName(c))
		if isForwardable(c) && !isEndless(c) && !takesSecret && !c.Hidden && methodOf(c) == nil {
			t.Errorf("%s is not a method", commandName(c))
		}
		if c.Short == "" {
			t.Errorf("%s has no summary", commandName(c))
		}
	}
	walk(root)
	for _, name := range slices.Concat(localCommands, endlessCommands, harmlessCommands) {
		if _, ok := commands[name]; !ok {
			t.Errorf("%s is not a command", name)
		}
	}
	onlyTyped := []string{"follow", "lost", "words-file", "qr"}
	for _, m := range service.Methods() {
		c := commands[strings.ReplaceAll(m.Name, ".", " ")]
		if c == nil {
			t.Errorf("%s has no command", m.Name)
			continue
		}
		if _, err := m.ResultSchema().Resolve(nil); err != nil {
			t.Errorf("%s: the schema of the result: %v", m.Name, err)
		}
		c.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
			name := strings.ReplaceAll(f.Name, "-", "_")
			if !slices.Contains(onlyTyped, f.Name) && !slices.ContainsFunc(m.Params,
				func(p service.Param) bool { return p.Name == name || p.Name == name+"s" }) {
				t.Errorf("%s has no parameter for --%s", m.Name, f.Name)
			}
		})
	}
}

func TestReferenceOfMethodsIsCurrent(t *testing.T) {
	const file = "../../docs/reference/api.md"
	var want bytes.Buffer
	service.WriteReference(&want)
	if *update {
		if err := os.WriteFile(file, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want.Bytes()) {
		t.Errorf("%s is not what sessionctl schema prints (%v): go test ./cmd/sessionctl -run Reference -update",
			file, err)
	}
}

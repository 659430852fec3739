package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/cmd/sessionctl/internal/daemon"
)

var update = flag.Bool("update", false, "write docs/api.md anew")

// TestEveryVerbIsAMethod wants each verb in the table of methods, or among those that are none for a reason.
func TestEveryVerbIsAMethod(t *testing.T) {
	all := methods()
	none := slices.Concat(localCommands, endlessCommands)
	known := map[string]bool{"__complete": true, "__completeNoDesc": true}
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		known[verb(c)] = true
		for _, sub := range c.Commands() {
			walk(sub)
		}
		noun, _, _ := strings.Cut(verb(c), " ")
		isMethod := slices.ContainsFunc(all,
			func(m daemon.Method) bool { return m.Name == strings.ReplaceAll(verb(c), " ", ".") })
		if c.RunE != nil && !c.HasSubCommands() && !isMethod && !slices.Contains(none, noun) &&
			!slices.Contains(none, verb(c)) {
			t.Errorf("%s is no method", verb(c))
		}
	}
	root := newApp(nil, io.Discard, io.Discard).rootCommand()
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()
	walk(root)
	for _, name := range none {
		if !known[name] {
			t.Errorf("%s is no verb any more", name)
		}
	}
}

// TestMethodsAreTypedAsVerbs gives every method a value for each parameter: the verb must take them all.
func TestMethodsAreTypedAsVerbs(t *testing.T) {
	for _, m := range methods() {
		params := map[string]any{}
		for _, p := range m.Params {
			if _, twice := params[p.Name]; twice {
				t.Errorf("%s has two parameters %s", m.Name, p.Name)
			}
			params[p.Name] = map[string]any{"string": "1s", "integer": 1, "boolean": false}[p.Type]
		}
		if s := m.Result(); s == nil {
			t.Errorf("%s: nothing says what it answers", m.Name)
		} else if _, err := s.Resolve(nil); err != nil {
			t.Errorf("%s: the schema of the result: %v", m.Name, err)
		}
		b, err := json.Marshal(params)
		if err != nil {
			t.Fatal(err)
		}
		args, _, err := m.Line(b)
		if err != nil {
			t.Errorf("%s: %v", m.Name, err)
			continue
		}
		root := newApp(nil, io.Discard, io.Discard).rootCommand()
		cmd, rest, err := root.Find(args)
		if err == nil {
			err = cmd.ParseFlags(rest)
		}
		if err == nil {
			err = cmd.ValidateArgs(cmd.Flags().Args())
		}
		if err != nil {
			t.Errorf("%s: %v", m.Name, err)
		}
	}
}

func TestReferenceOfMethodsIsCurrent(t *testing.T) {
	const file = "../../docs/api.md"
	var want bytes.Buffer
	daemon.WriteReference(&want, methods())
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

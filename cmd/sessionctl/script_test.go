package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/pflag"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestMain(m *testing.M) {
	workFactor = 10
	testscript.Main(tests{m}, map[string]func(){"sessionctl": command})
}

// tests runs the tests and then stops what they share.
type tests struct{ *testing.M }

func (t tests) Run() int {
	defer stopShared()
	testenv.SideBySide(4)
	return t.M.Run()
}

// TestOffline runs the scripts that need no cluster.
func TestOffline(t *testing.T) {
	testenv.NoRace(t)
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/offline",
		RequireExplicitExec: true,
		Setup:               setup,
		Cmds:                commands,
	})
}

func setup(env *testscript.Env) error {
	env.Setenv("SESSIONCTL_HOME", env.WorkDir+"/home")
	env.Setenv("XDG_DATA_HOME", env.WorkDir+"/xdg")
	env.Setenv("SESSIONCTL_CLUSTER", "")
	env.Vars = append(env.Vars, testenv.Brief()...)
	samples, err := filepath.Abs("../../internal/media/testdata")
	env.Setenv("SAMPLES", samples)
	return errors.Join(err, os.WriteFile(filepath.Join(env.WorkDir, "photo.png"), photo(), 0o600),
		os.WriteFile(filepath.Join(env.WorkDir, "voice.ogg"), voice(), 0o600))
}

// commands of the scripts:
//
//	run sessionctl ...   exec within the process of the tests: no stdin, and only a command that a daemon
//	                     can run finds files in the directory of the script
//	exit N COMMAND...    COMMAND ends with exit code N, and what it says to try are commands
//	held PROFILE         waits until a command in the background has the profile
//	typed                what the last command said to try works as it stands
//	field VAR PATH [stderr]  VAR = the field PATH (a.b.0.c) of the last line of JSON on stdout (or stderr)
//	                     that has it
//	nofield PATH         that line has no such field, or null
//	fields COUNT LIST... the COUNT lines of JSON each have exactly the named fields besides v and kind;
//	                     "x?" may be absent
var commands = map[string]func(ts *testscript.TestScript, neg bool, args []string){
	"run":     cmdRun,
	"exit":    cmdExit,
	"held":    cmdHeld,
	"typed":   cmdTyped,
	"field":   cmdField,
	"nofield": cmdNoField,
	"fields":  cmdFields,
}

func cmdExit(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exit N COMMAND...")
	}
	got, stderr := exitOf(ts, args[1:])
	if fmt.Sprint(got) != args[0] {
		ts.Fatalf("got exit code %d, want %s", got, args[0])
	}
	for l := range strings.Lines(stderr) {
		if try, ok := strings.CutPrefix(l, "try: "); ok && got != 0 {
			ts.Check(isCommand(try))
		}
	}
}

// isCommand returns why a line that says what to type is no command of sessionctl; nil also for those of
// other programs.
func isCommand(line string) error {
	if _, to, piped := strings.Cut(line, " | "); piped {
		line = to
	}
	words, err := exec.Command("sh", "-c", "printf '%s\\n' "+line).Output()
	if err != nil {
		return fmt.Errorf("%q: %w", line, err)
	}
	name, args, _ := strings.Cut(strings.TrimSuffix(string(words), "\n"), "\n")
	if filepath.Base(name) != "sessionctl" {
		return nil
	}
	root := newApp(nil, cli.NewOutput(io.Discard), cli.NewOutput(io.Discard)).rootCommand()
	root.InitDefaultHelpCmd()
	cmd, rest, err := root.Find(strings.Split(args, "\n"))
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if err == nil {
		err = cmd.ValidateArgs(cmd.Flags().Args())
	}
	if err != nil && !errors.Is(err, pflag.ErrHelp) {
		return fmt.Errorf("%q is said to be a command: %w", line, err)
	}
	return nil
}

func cmdHeld(ts *testscript.TestScript, _ bool, args []string) {
	dir := filepath.Join(ts.Getenv("SESSIONCTL_HOME"), "profiles", args[0])
	for began := time.Now(); !client.InUse(dir); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			ts.Fatalf("no command has profile %s", args[0])
		}
	}
}

func cmdTyped(ts *testscript.TestScript, neg bool, args []string) {
	tried := 0
	for l := range strings.SplitSeq(ts.ReadFile("stderr"), "\n") {
		if try, ok := strings.CutPrefix(l, "try: "); ok {
			tried++
			ts.Check(ts.Exec("sh", "-c", try))
		}
	}
	if neg || len(args) > 0 || tried == 0 {
		ts.Fatalf("nothing is said to try")
	}
}

func lines(ts *testscript.TestScript, name string) []map[string]any {
	var docs []map[string]any
	for l := range strings.SplitSeq(strings.TrimSpace(ts.ReadFile(name)), "\n") {
		var doc map[string]any
		if err := json.Unmarshal([]byte(l), &doc); err != nil {
			ts.Fatalf("%s: %v in %q", name, err, l)
		}
		docs = append(docs, doc)
	}
	return docs
}

// lookup follows a path of keys and indexes; nil if it leads nowhere.
func lookup(v any, path string) any {
	for key := range strings.SplitSeq(path, ".") {
		switch at := v.(type) {
		case map[string]any:
			v = at[key]
		case []any:
			var i int
			if _, err := fmt.Sscan(key, &i); err != nil || i >= len(at) {
				return nil
			}
			v = at[i]
		default:
			return nil
		}
	}
	return v
}

func cmdField(ts *testscript.TestScript, neg bool, args []string) {
	docs := lines(ts, append(args, "stdout")[2])
	v := lookup(docs[len(docs)-1], args[1])
	for i := len(docs) - 1; i >= 0 && v == nil && len(args) > 2; i-- {
		v = lookup(docs[i], args[1])
	}
	if neg || v == nil {
		ts.Fatalf("no field %s in %v", args[1], docs[len(docs)-1])
	}
	if s, ok := v.(string); ok {
		ts.Setenv(args[0], s)
		return
	}
	b, _ := json.Marshal(v)
	ts.Setenv(args[0], string(b))
}

func cmdNoField(ts *testscript.TestScript, neg bool, args []string) {
	docs := lines(ts, "stdout")
	if v := lookup(docs[len(docs)-1], args[0]); neg || v != nil {
		ts.Fatalf("field %s is %v, want none", args[0], v)
	}
}

func cmdFields(ts *testscript.TestScript, neg bool, args []string) {
	docs := lines(ts, "stdout")
	if fmt.Sprint(len(docs)) != args[0] {
		ts.Fatalf("got %d lines of JSON, want %s", len(docs), args[0])
	}
	for _, doc := range docs {
		rest := map[string]bool{}
		for k := range doc {
			rest[k] = true
		}
		for _, f := range append([]string{"v", "kind"}, args[1:]...) {
			name, optional := strings.CutSuffix(f, "?")
			if !rest[name] && !optional {
				ts.Fatalf("field %s is missing in %v", name, doc)
			}
			delete(rest, name)
		}
		if len(rest) > 0 {
			ts.Fatalf("fields %v are not in the contract", rest)
		}
	}
}

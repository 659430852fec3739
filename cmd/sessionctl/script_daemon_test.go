package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/internal/cli"
)

// throughDaemon says in the environment of a script that its commands run in a daemon.
const throughDaemon = "TEST_BESIDE_DAEMON"

// command is the program as scripts start it.
func command() {
	if os.Getenv(throughDaemon) == "" {
		main()
	}
	ctx, unhear := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer unhear()
	os.Exit(script{getenv: os.Getenv}.run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// cmdRun is exec without a process, whose start takes twice as long as most commands.
func cmdRun(ts *testscript.TestScript, neg bool, args []string) {
	cmdExit(ts, neg, append([]string{"0", "run"}, args...))
}

// exitOf returns the exit code and the stderr of a command of a script, which may begin with run.
func exitOf(ts *testscript.TestScript, args []string) (code int, stderr string) {
	if len(args) > 1 && args[0] == "run" && args[1] == "sessionctl" {
		var errs strings.Builder
		code = script{ts.MkAbs("."), ts.Getenv}.run(context.Background(), args[2:], strings.NewReader(""),
			ts.Stdout(), io.MultiWriter(ts.Stderr(), &errs))
		return code, errs.String()
	}
	err := ts.Exec(args[0], args[1:]...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code, err = exit.ExitCode(), nil
	}
	ts.Check(err)
	return code, ts.ReadFile("stderr")
}

// script is where a command runs.
type script struct {
	dir    string
	getenv func(string) string
}

func (s script) newApp(stdin io.Reader, stdout, stderr io.Writer) *app {
	a := newApp(stdin, cli.NewOutput(stdout), cli.NewOutput(stderr))
	a.Dir, a.getenv = s.dir, s.getenv
	return a
}

// run returns the exit code of a command. In daemon mode, each command has its own daemon for as long as it
// runs, and what it says must be what the schema of its method describes.
func (s script) run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if s.getenv(throughDaemon) == "" {
		return s.newApp(stdin, stdout, stderr).run(ctx, args)
	}
	defer s.startDaemon(args)()
	var out bytes.Buffer
	code := s.newApp(stdin, io.MultiWriter(stdout, &out), stderr).run(ctx, args)
	if m := jsonMethod(args); code == 0 && m != nil {
		if err := fits(m, out.Bytes()); err != nil {
			fmt.Fprintf(stderr, "%s is not as its schema says: %v\n%s", m.Name, err, out.Bytes())
			return 99
		}
	}
	return code
}

// startDaemon keeps the profile that a command is about, if a daemon would run the command and none is
// there.
func (s script) startDaemon(args []string) (stop func()) {
	a := s.newApp(strings.NewReader(""), io.Discard, io.Discard)
	cmd, rest, err := a.rootCommand().Find(args)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	ctx := context.Background()
	if err != nil || a.applyDefaults() != nil || !isForwardable(cmd) || !isEndless(cmd) &&
		client.InUse(a.ProfileDir()) {
		return func() {}
	}
	a.Timeout = 0
	_, leave, err := a.startDaemon(ctx, true, 0)
	if err != nil {
		a.Close()
		return func() {}
	}
	return func() {
		a.Linger(ctx, a.Client) // as a command without a daemon does: the next one may be long in coming
		leave()
		a.Close()
	}
}

// jsonMethod returns the method of a command line that prints JSON, or nil.
func jsonMethod(args []string) *service.Method {
	cmd, rest, err := newApp(nil, io.Discard, io.Discard).rootCommand().Find(args)
	if err != nil || !slices.Contains(args, "--json") || cmd.ParseFlags(rest) != nil || !isForwardable(cmd) {
		return nil
	}
	return methodOf(cmd)
}

// fits checks the documents that a command printed against the schema of its method's result.
func fits(m *service.Method, out []byte) error {
	lines := bytes.Split(bytes.TrimSpace(out), []byte("\n"))
	text := bytes.Join(lines, []byte(","))
	if m.ReturnsArray() || len(lines) > 1 {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	var result any
	schema, err := m.ResultSchema().Resolve(nil)
	if err = cmp.Or(err, json.Unmarshal(text, &result)); err != nil {
		return err
	}
	return schema.Validate(result)
}

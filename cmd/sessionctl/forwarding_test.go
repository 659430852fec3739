package main

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// listenAsAlice returns once her listen has printed a message of Bob. stop ends it, and returns its exit
// code.
func listenAsAlice(t *testing.T, term *shell, alice string) (stop func() int) {
	ctx, cancel := context.WithCancel(t.Context())
	came, ended := make(chan string, 64), make(chan int, 1)
	go func() {
		ended <- run(ctx, term.args([]string{"-p", "alice", "listen"}), strings.NewReader(""),
			writerFunc(func(b []byte) (int, error) { came <- string(b); return len(b), nil }), io.Discard)
	}()
	term.do("-p", "bob", "send", alice, "hello")
	awaitFrom(t, "the message", came, ended)
	return func() int {
		cancel()
		return await(t, "the end of listen", ended)
	}
}

func TestCommandsWorkWhileListenRuns(t *testing.T) {
	term := newShell(t)
	alice := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	bob := term.do("-p", "bob", "init", "--name", "Bob")["account_id"].(string)
	stop := listenAsAlice(t, term, alice)

	if m := term.do("-p", "alice", "log"); m["text"] != "hello" {
		t.Errorf("log: got %v, want the message", m)
	}
	if convs := term.do("-p", "alice", "conv", "list")["conversations"].([]any); len(convs) != 1 {
		t.Errorf("conv list: got %v, want one", convs)
	}
	if code, out, errs := term.try("-p", "alice", "contact", "show", "nobody"); code != 8 || out != "" ||
		!strings.Contains(errs, `"exit":8`) {
		t.Errorf("contact show nobody: got exit code %d, %q and %q, want 8 and why", code, out, errs)
	}
	for _, change := range [][]string{{"send", bob, "hi"}, {"contact", "nick", bob, "bobby"}, {"read", "bobby"},
		{"react", "last", "👍"}, {"group", "create", "tea", "bobby"}, {"block", "bobby", "--yes"}} {
		term.do(append([]string{"-p", "alice"}, change...)...)
	}
	if m := term.do("-p", "bob", "receive"); m["text"] != "hi" {
		t.Errorf("Bob got %v, want the answer", m)
	}
	if code := stop(); code != 0 {
		t.Errorf("listen after Ctrl-C: got exit code %d, want 0", code)
	}
	term.do("-p", "alice", "log")
}

// readerFunc is an io.Reader.
type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// A command finds nobody to ask. While it reads its text, listen takes the profile.
func TestWaitingCommandIsForwardedToANewListen(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	alice := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	bob := term.do("-p", "bob", "init", "--name", "Bob")["account_id"].(string)
	var stop func() int
	overtake := readerFunc(func([]byte) (int, error) {
		stop = listenAsAlice(t, term, alice)
		return 0, io.EOF
	})
	var errs strings.Builder
	text := io.MultiReader(overtake, strings.NewReader("from a pipe"))
	send := term.args([]string{"-p", "alice", "send", bob, "-"})
	if code := run(t.Context(), send, text, io.Discard, &errs); code != 0 {
		t.Errorf("send: got exit code %d, want 0: %s", code, &errs)
	} else if m := term.do("-p", "bob", "receive"); m["text"] != "from a pipe" {
		t.Errorf("Bob got %v, want the text", m)
	}
	stop()
}

// A process that is stopped keeps its socket, and never reads from it.
func TestCommandsEndBesideAStoppedHolder(t *testing.T) {
	testenv.Long(t)
	term := newShell(t)
	term.do("init")
	stopped, err := net.Listen("unix", (&session.Session{Home: term.home, Profile: "default"}).Socket())
	if err != nil {
		t.Fatal(err)
	}
	defer stopped.Close()
	for _, args := range [][]string{{"send", "me", "hi"}, {"conv", "list"}, {"rpc", "conv.list"}} {
		if code, _, errs := term.try(append(args, "--timeout", "100ms")...); code != cli.ExitTimeout || !strings.Contains(errs, "nothing was done") {
			t.Errorf("%v: got exit code %d and %s, want a timeout", args, code, errs)
		}
	}
}

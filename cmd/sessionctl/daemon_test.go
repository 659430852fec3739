package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// daemon runs a profile's daemon until stop, or until somebody else ends it.
func (term *shell) daemon(profile string) (stop func()) {
	term.t.Helper()
	return term.daemonSaying(profile, io.Discard)
}

func (term *shell) daemonSaying(profile string, stderr io.Writer) (stop func()) {
	term.t.Helper()
	ctx, cancel := context.WithCancel(term.t.Context())
	ready, ended := make(chan string, 1), make(chan int, 1)
	go func() {
		ended <- run(ctx, term.args([]string{"-p", profile, "daemon", "run"}), strings.NewReader(""),
			writerFunc(func(b []byte) (int, error) { ready <- string(b); return len(b), nil }), stderr)
	}()
	awaitFrom(term.t, "the start of the daemon", ready, ended)
	return func() {
		cancel()
		if code := await(term.t, "the end of the daemon", ended); code != 0 {
			term.t.Errorf("daemon run: got exit code %d, want 0", code)
		}
	}
}

func (term *shell) rpc(method, params string) map[string]any {
	term.t.Helper()
	return term.do("-p", "alice", "rpc", method, params)
}

func TestGlobalFlagsBesideADaemonHaveTheirEffectOrAreRefused(t *testing.T) {
	testenv.NoRace(t)
	term := newShell(t)
	term.do("-p", "alice", "init", "--name", "Alice")
	defer term.daemon("alice")()
	for want, flags := range map[string][]string{
		"neither a context nor a file": {"--cluster", "missing.json"},
		"holds the profile":            {"--verbose"},
		"proxy":                        {"--proxy", "socks5://127.0.0.1:1"},
	} {
		for _, command := range [][]string{{"conv", "list"}, {"rpc", "conv.list"}} {
			code, stdout, stderr := term.try(slices.Concat([]string{"-p", "alice"}, command, flags)...)
			if code == 0 || !strings.Contains(stdout+stderr, want) {
				t.Errorf("%s %s: got exit code %d and %s%s, want %q", command[0], flags[0], code, stdout, stderr, want)
			}
		}
	}
}

// TestCommandsPrintTheSameThroughADaemon wants the same bytes with and without one.
func TestCommandsPrintTheSameThroughADaemon(t *testing.T) {
	testenv.NoRace(t)
	term := newShell(t)
	alice := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	bob := term.do("-p", "bob", "init", "--name", "Bob")["account_id"].(string)
	term.do("-p", "alice", "contact", "add", bob, "--nick", "bobby")
	term.do("-p", "bob", "send", alice, "hello")
	term.do("-p", "alice", "receive")
	commands := [][]string{{"log"}, {"conv", "list"}, {"contact", "list"}, {"account", "show"},
		{"contact", "show", "nobody"}, {"send", "bobby"}, {"no", "such"}}
	said := func() (out []string) {
		for _, c := range commands {
			code, stdout, stderr := term.try(append([]string{"-p", "alice"}, c...)...)
			out = append(out, fmt.Sprintln(code, stdout, stderr))
		}
		return out
	}
	alone := said()
	stop := term.daemon("alice")
	defer stop()
	for i, with := range said() {
		if with != alone[i] {
			t.Errorf("%v: got %s with a daemon, %s without", commands[i], with, alone[i])
		}
	}
}

// TestNextCommandShowsTheDaemonsAlerts has Bob invited while nobody is there, and while he waits for
// mail.
func TestNextCommandShowsTheDaemonsAlerts(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	said := make(chan string, 8)
	defer term.daemonSaying("bob", writerFunc(func(b []byte) (int, error) {
		if strings.Contains(string(b), "invited you") {
			said <- string(b)
		}
		return len(b), nil
	}))()
	term.do("-p", "alice", "group", "create", "Lunch", "bob")
	await(t, "the note of the daemon", said)
	if _, _, errs := term.try("-p", "bob", "conv", "list"); errs != "" {
		t.Errorf("a script is told %s, want nothing: it reads events", errs)
	}
	bob := term.sit(100, 24, "-p", "bob", "conv", "list")
	bob.sees("note: alice invited you to #Lunch")
	bob = term.sit(100, 24, "-p", "bob", "listen")
	term.do("-p", "alice", "group", "create", "Dinner", "bob")
	bob.sees("note: alice invited you to #Dinner")
	if strings.Contains(bob.look(), "note: alice invited you to #Lunch") {
		t.Errorf("he is told twice:\n%s", bob.look())
	}
}

func TestDaemonLogsNoNamesBesideAPassword(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	mockKeyring(t)
	term.do("-p", "bob", "password", "set", "--keyring")
	said := make(chan string, 8)
	defer term.daemonSaying("bob", writerFunc(func(b []byte) (int, error) {
		said <- string(b)
		return len(b), nil
	}))()
	term.do("-p", "alice", "group", "create", "Lunch", "bob")
	if got := await(t, "the note of the daemon", said); strings.Contains(got, "Lunch") || strings.Contains(got, "alice") {
		t.Errorf("got %q in the log, want no names", got)
	}
	term.sit(100, 24, "-p", "bob", "daemon", "status").sees("alice invit")
}

func TestDaemonSendsAnIDOnce(t *testing.T) {
	term := newShell(t)
	term.do("-p", "alice", "init", "--name", "Alice")
	bob := term.do("-p", "bob", "init", "--name", "Bob")["account_id"].(string)
	stop := term.daemon("alice")
	params := fmt.Sprintf(`{"to": [%q], "text": "-", "id": "00112233-4455-6677-8899-aabbccddeeff"}`, bob)
	first := term.rpc("send", params)
	if first["status"] != "queued" && first["status"] != "stored" {
		t.Errorf("got %v, want an answer once it is queued", first)
	}
	stop()
	stop = term.daemon("alice")
	defer stop()
	if again := term.rpc("send", params); again["id"] != first["id"] {
		t.Errorf("got %v, want the message %v of before", again, first["id"])
	}
	term.rpc("send", fmt.Sprintf(`{"to": %q, "text": "two", "wait": "stored"}`, bob))
	if m := term.do("-p", "bob", "receive", "--max", "2"); m["text"] != "two" {
		t.Errorf("got %v behind the first message, want the second", m["text"])
	}
	if code, _, errs := term.try("-p", "alice", "rpc", "send", `{"to": "nobody", "text": "x"}`); code != 8 {
		t.Errorf("send to nobody: got exit code %d and %s, want 8", code, errs)
	}
}

func TestDaemonStops(t *testing.T) {
	term := newShell(t)
	term.do("-p", "alice", "init", "--name", "Alice")
	if code, _, _ := term.try("-p", "alice", "daemon", "status"); code != 8 {
		t.Errorf("status without a daemon: got exit code %d, want 8", code)
	}
	stop := term.daemon("alice")
	status := term.do("-p", "alice", "daemon", "status")
	if info, err := os.Stat(status["socket"].(string)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("socket: got %v, %v, want one for its owner alone", info, err)
	}
	// The daemon must outlast a caller that is slow to print the response.
	slow := writerFunc(func(b []byte) (int, error) { time.Sleep(300 * time.Millisecond); return len(b), nil })
	if code := run(t.Context(), term.args([]string{"-p", "alice", "daemon", "stop"}), strings.NewReader(""), slow,
		t.Output()); code != 0 {
		t.Errorf("daemon stop: got exit code %d, want 0", code)
	}
	for deadline := time.Now().Add(patience); client.InUse(term.home + "/profiles/alice"); {
		if time.Now().After(deadline) {
			t.Fatal("the daemon goes on")
		}
		time.Sleep(10 * time.Millisecond)
	}
	stop()
}

func TestExportAndSyncedSearchFetchFirst(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	alice := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	bob := term.do("-p", "bob", "init", "--name", "Bob")["account_id"].(string)
	term.do("-p", "alice", "contact", "add", bob)
	term.do("-p", "bob", "send", alice, "tapir")
	if got := term.do("-p", "alice", "conv", "export", bob, "--out", t.TempDir()); got["messages"] != 1.0 {
		t.Errorf("conv export: got %v, want the waiting message", got)
	}
	term.do("-p", "bob", "send", alice, "okapi")
	var out strings.Builder
	run(t.Context(), term.args([]string{"-p", "alice", "daemon", "run", "--stdio"}),
		strings.NewReader(`{"jsonrpc":"2.0","id":1,"method":"search","params":{"words":"okapi","sync":true}}`),
		&out, t.Output())
	if !strings.Contains(out.String(), "okapi") {
		t.Errorf("search: got %s, want the waiting message", &out)
	}
}

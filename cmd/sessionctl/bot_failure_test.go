package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFailingBotShowsItsAttemptsAndEndsThem(t *testing.T) {
	term, bot, _ := botOn(t)
	defer term.daemon("bot")()
	fixed := filepath.Join(t.TempDir(), "fixed")
	handler := "test -e " + fixed + ` || sleep 86400; echo "$SESSIONCTL_PROFILE in $SESSIONCTL_HOME"`
	running := term.begin("-p", "bot", "--timeout", "2s", "bot", "run", "--exec", handler)
	term.awaitConsumer(running, "bot")
	term.do("-p", "alice", "send", bot, "deploy")
	status := func() string {
		_, out, _ := term.try("-p", "bot", "daemon", "status")
		return out
	}
	term.waitUntil(running, "the status shows an attempt", func() bool { return strings.Contains(status(), "time limit of 2s") })
	if err := os.WriteFile(fixed, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if m := term.do("-p", "alice", "receive", "--timeout", "3m"); m["text"] != "bot in "+term.home {
		t.Errorf("got %v, want the bot's profile and home", m)
	}
	term.waitUntil(running, "the status shows no attempt", func() bool { return !strings.Contains(status(), "failing") })
}

func TestHandlerWithTooMuchOutputRunsOnce(t *testing.T) {
	term, bot, _ := botOn(t)
	runs := filepath.Join(t.TempDir(), "runs")
	running := term.begin("-p", "bot", "bot", "run", "--exec", "echo run >>"+runs+"; yes | head -c 100000")
	term.awaitConsumer(running, "bot")
	term.do("-p", "alice", "send", bot, "deploy")
	term.waitUntil(running, "the message is set aside", func() bool {
		_, out, _ := term.try("-p", "bot", "events", "aside", "bot")
		return strings.Contains(out, "longer than")
	})
	if got, err := os.ReadFile(runs); err != nil || string(got) != "run\n" {
		t.Errorf("got %q, %v; want one run", got, err)
	}
}

func TestEnvironmentSelectsTheProfile(t *testing.T) {
	term, bot, alice := botOn(t)
	withVariable := func(args ...string) string {
		var out bytes.Buffer
		a := newApp(strings.NewReader(""), &out, &out)
		a.getenv = func(name string) string { return map[string]string{"SESSIONCTL_PROFILE": "bot"}[name] }
		a.run(t.Context(), append([]string{args[0], "--home", term.home}, args[1:]...))
		return out.String()
	}
	label := term.do("-p", "bot", "device", "list")["devices"].([]any)[0].(map[string]any)["label"].(string)
	for want, args := range map[string][]string{
		bot:               {"account", "show"},
		alice:             {"account", "show", "-p", "alice"},
		"-p default init": {"account", "show", "-p", "default"},
		label + "\n":      {"__complete", "device", "rename", ""},
	} {
		if got := withVariable(args...); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", args, got, want)
		}
	}
	if got := withVariable("__complete", "device", "revoke", ""); strings.Contains(got, label) {
		t.Errorf("device revoke: got %q, want only other devices", got)
	}
}

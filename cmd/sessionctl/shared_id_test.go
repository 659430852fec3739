package main

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestReusedIDLeavesTheOriginalUsable(t *testing.T) {
	testenv.Extended(t)
	term, mallory, alice := botOn(t)
	as := func(profile string, args ...string) map[string]any {
		t.Helper()
		return term.do(append([]string{"-p", profile}, args...)...)
	}
	fileOf := func(name string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	as("alice", "group", "create", "team", mallory)
	as("bot", "sync", "pull")
	as("alice", "sync", "pull")
	as("bot", "group", "join", "team", "--wait", "joined", "--timeout", "3m")
	id := as("alice", "send", "team", "original", "-f", fileOf("original.txt"))["id"].(string)
	as("bot", "receive", "--timeout", "3m")
	as("bot", "send", "team", "copy", "--id", id, "-f", fileOf("copy.txt"))
	short := as("alice", "receive", "--timeout", "3m")["short"].(string)

	for _, c := range []struct {
		field, want, profile string
		args                 []string
	}{
		{"text", "copy", "alice", []string{"message", "show", short}},
		{"text", "copy", "alice", []string{"message", "show", id + "@bot"}},
		{"text", "original", "bot", []string{"message", "show", id}},
		{"text", "original", "alice", []string{"group", "pin", id[:8]}},
		{"name", "original.txt", "bot", []string{"attachment", "get", id + ".1", "--out", t.TempDir()}},
		{"name", "copy.txt", "alice", []string{"attachment", "get", short + ".1", "--out", t.TempDir()}},
		{"from", alice, "alice", []string{"edit", id, "edited"}},
		{"from", mallory, "bot", []string{"edit", id, "edited"}},
		{"id", id, "bot", []string{"wait", "message", id, "--for", "stored"}},
	} {
		if got := as(c.profile, c.args...)[c.field]; got != c.want {
			t.Errorf("%s: %v: got %s %q, want %q", c.profile, c.args, c.field, got, c.want)
		}
	}

	var stderr bytes.Buffer
	code := run(t.Context(), term.args([]string{"-p", "bot", "delete", id}), strings.NewReader(""),
		io.Discard, &stderr)
	if code != 2 || !strings.Contains(stderr.String(), id+"@"+alice) {
		t.Errorf("delete of another author's shared ID: got exit code %d and %q, want 2 and the authors",
			code, &stderr)
	}
	if got := as("alice", "delete", id, "--for-everyone"); got["from"] != alice || got["deleted"] != true {
		t.Errorf("the author deletes the original: got %v", got)
	}
	if got := as("alice", "delete", id+"@"+mallory, "--for-everyone"); got["from"] != mallory {
		t.Errorf("an admin deletes the copy: got %v", got)
	}
}

func TestBotAnswersEveryAuthorOfAnID(t *testing.T) {
	testenv.Long(t)
	term, bot, alice := botOn(t)
	carol := term.do("-p", "carol", "init", "--name", "Carol")["account_id"].(string)
	term.do("-p", "bot", "--timeout", "2m", "contact", "add", carol)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Webhook-Id"))
	}))
	defer srv.Close()
	term.awaitConsumer(term.begin("-p", "bot", "bot", "run", "--webhook", srv.URL, "--secret-file", secret), "bot")
	const id = "0123456789abcdef0123456789abcdef"
	for profile, account := range map[string]string{"alice": alice, "carol": carol} {
		term.do("-p", profile, "send", bot, "hello", "--id", id)
		got := term.do("-p", profile, "receive", "--timeout", "1m")
		if got["text"] != id+"@"+account || got["reply_to"] != id || got["reply_to_from"] != account {
			t.Errorf("%s: got %v, want a reply with the Webhook-Id of its own message", profile, got)
		}
	}
}

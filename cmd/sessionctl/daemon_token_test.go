package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
)

// request calls the daemon over HTTP and returns its answer, nil for another status than 200.
func request(t *testing.T, url, token, method, params string) map[string]any {
	t.Helper()
	body := fmt.Sprintf(`{"jsonrpc": "2.0", "id": 1, "method": %q, "params": %s}`, method, params)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var answer map[string]any
	if resp.StatusCode == http.StatusOK {
		if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
			t.Fatal(err)
		}
	}
	return answer
}

func TestTokensEnforceTheirScopes(t *testing.T) {
	term := newShell(t)
	alice := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	bob := term.do("-p", "bob", "init", "--name", "Bob")["account_id"].(string)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	said, ended := make(chan string, 4), make(chan int, 1)
	go func() {
		args := []string{"--home", term.home, "-p", "alice", "daemon", "run", "--http", "127.0.0.1:0"}
		ended <- run(ctx, args, strings.NewReader(""), io.Discard,
			writerFunc(func(b []byte) (int, error) { said <- string(b); return len(b), nil }))
	}()
	url := strings.Fields(awaitFrom(t, "the address", said, ended))[0]
	token := func(args ...string) string {
		return term.do(append([]string{"-p", "alice", "daemon", "token", "create"}, args...)...)["token"].(string)
	}
	reads, bound := token("reads"), token("bound", "--scope", "send", "--conversation", bob)
	send := func(to string) string { return fmt.Sprintf(`{"to": %q, "text": "hello"}`, to) }
	sends := token("sends", "--scope", "send")
	poll := func(to string) string {
		return fmt.Sprintf(`{"peer": %q, "question": "When?", "options": ["a", "b"]}`, to)
	}
	for _, tc := range []struct {
		token, method, params string
		works                 bool
	}{
		{reads, "conv.list", "{}", true},
		{reads, "send", send(bob), false},
		{reads, "device.list", "{}", false},
		{reads, "no.such", "{}", false},
		{bound, "send", send(bob), true},
		{bound, "send", send(alice), false},
		{bound, "send", fmt.Sprintf(`{"to": [%q, %q], "text": "hello"}`, bob, alice), false},
		{bound, "send", fmt.Sprintf(`{"to": %q, "text": "hello", "files": ["/etc/passwd"]}`, bob), false},
		{bound, "poll.create", poll(alice), false},
		{sends, "poll.create", poll(bob), true},
		{reads, "poll.vote", `{"message": "last", "options": [2]}`, false},
		{sends, "poll.vote", `{"message": "last", "options": [2]}`, true},
		{reads, "poll.show", `{"message": "last"}`, true},
		{reads, "poll.close", `{"message": "last"}`, false},
		{sends, "poll.close", `{"message": "last"}`, true},
		{bound, "conv.list", "{}", false},
		{bound, "log", fmt.Sprintf(`{"peer": %q, "around": "last"}`, bob), false},
		{reads, "events.read", `{"consumer": "bound"}`, false},
		{"", "conv.list", "{}", false},
		{reads + "x", "conv.list", "{}", false},
	} {
		answer := request(t, url, tc.token, tc.method, tc.params)
		if works := answer["result"] != nil; works != tc.works {
			t.Errorf("%s %s: got %v, want works %t", tc.method, tc.params, answer, tc.works)
		}
	}
	term.do("-p", "alice", "group", "create", "team")
	link := term.do("-p", "alice", "group", "link", "team")["link"].(string)
	for method, params := range map[string]string{"group.list": "{}", "group.show": `{"group": "team"}`} {
		if got := fmt.Sprint(request(t, url, reads, method, params)); !strings.Contains(got, "serial") ||
			strings.Contains(got, link) {
			t.Errorf("%s: got %s, want the link without its secret", method, got)
		}
	}
	if got := fmt.Sprint(term.do("-p", "alice", "group", "show", "team")); !strings.Contains(got, link) {
		t.Errorf("group show: got %s, want the link for the owner", got)
	}
	term.do("-p", "alice", "events", "read", "hook", "--max", "1")
	term.do("-p", "alice", "events", "attempt", "hook", "1000", "--cause", "post to /SECRET")
	if got := fmt.Sprint(request(t, url, reads, "daemon.status", "{}")); !strings.Contains(got, "pid") || strings.Contains(got, "SECRET") {
		t.Errorf("daemon.status: got %s, want it without the failures of consumers", got)
	}
	if got := fmt.Sprint(request(t, url, token("admin", "--scope", "admin"), "daemon.status", "{}")); !strings.Contains(got, "SECRET") {
		t.Errorf("daemon.status: got %s, want the failure for an admin", got)
	}
	b, err := os.ReadFile(term.home + "/profiles/alice/tokens")
	if err != nil || bytes.Contains(b, []byte(reads)) {
		t.Errorf("got %s, %v, want hashes alone", b, err)
	}

	// A stream gives what happens, and what it has given before is over.
	request(t, url, bound, "events.read", "{}")
	term.do("-p", "alice", "send", "me", "a note")
	term.do("-p", "bob", "send", alice, "hi")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"events", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+bound)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), "a note") {
			t.Errorf("got %s, which is of another conversation", lines.Text())
		}
		if strings.Contains(lines.Text(), `"text":"hi"`) {
			break
		}
	}
	term.do("-p", "alice", "daemon", "token", "revoke", "reads")
	if answer := request(t, url, reads, "conv.list", "{}"); answer != nil {
		t.Errorf("a revoked token got %v", answer)
	}
	cancel()
	await(t, "the end of the daemon", ended)
}

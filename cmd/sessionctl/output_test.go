package main

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// unseen runs a command whose answer cannot be written, and returns its exit code and what it says on stderr.
func (term *shell) unseen(cause error, args ...string) (code int, stderr string) {
	term.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var errs bytes.Buffer
	full := writerFunc(func([]byte) (int, error) { return 0, cause })
	code = run(ctx, term.args(args), strings.NewReader(""), full, &errs)
	return code, errs.String()
}

func TestUnwrittenOutputIsNotMarkedAsShown(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	code, errs := term.unseen(syscall.ENOSPC, "-p", "alice", "init", "--name", "Alice")
	if code != 1 || !strings.Contains(errs, "the account was not kept") {
		t.Errorf("init: got exit code %d and %s, want 1 and that there is no account", code, errs)
	}
	if _, err := os.Stat(filepath.Join(term.home, "profiles", "alice")); !os.IsNotExist(err) {
		t.Errorf("the profile whose phrase nobody saw: got %v, want that it is gone", err)
	}
	alice := term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	term.do("-p", "bob", "init", "--name", "Bob")

	code, errs = term.unseen(syscall.ENOSPC, "-p", "bob", "send", alice, "hello")
	if code != 1 || !strings.Contains(errs, "sent, but the result could not be written") {
		t.Errorf("send: got exit code %d and %s, want 1 and that it was sent", code, errs)
	}
	for _, verb := range [][]string{{"receive"}, {"log"}, {"listen", "--ack", "--since", "0"},
		{"contact", "list"}} {
		if code, errs := term.unseen(syscall.EPIPE, append([]string{"-p", "alice"}, verb...)...); code != 1 ||
			errs != "" {
			t.Errorf("%s into a closed pipe: got exit code %d and %q, want 1 and nothing", verb, code, errs)
		}
	}
	if m := term.do("-p", "alice", "receive"); m["text"] != "hello" {
		t.Errorf("receive after one that nobody saw: got %v, want the message", m)
	}
}

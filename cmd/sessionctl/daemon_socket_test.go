//go:build unix

package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestCallsSurviveAClosedConnection(t *testing.T) {
	term := newShell(t)
	term.do("-p", "alice", "init")
	defer term.daemon("alice")()
	send := func(text string) *net.UnixConn {
		conn, err := net.Dial("unix", filepath.Join(term.home, "profiles", "alice", "socket"))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, `{"jsonrpc":"2.0","id":1,"method":"send","params":{"to":"me","text":%q}}`+"\n", text)
		return conn.(*net.UnixConn)
	}
	for range 10 {
		conn := send("half closed")
		_ = conn.CloseWrite()
		if got, err := io.ReadAll(conn); err != nil || !bytes.Contains(got, []byte(`"kind":"message.sent"`)) {
			t.Errorf("after closing the writing side: got %q, %v; want the result", got, err)
		}
		_, _ = conn.Close(), send("closed").Close()
	}
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		if _, log, _ := term.try("-p", "alice", "log"); strings.Count(log, "closed") == 20 {
			break
		} else if time.Now().After(deadline) {
			t.Fatalf("got %s, want 20 messages", log)
		}
	}
}

func TestDaemonRefusesASocketPathThatIsTooLong(t *testing.T) {
	term := newShell(t)
	term.home = filepath.Join(term.home, strings.Repeat("x", 100))
	term.do("-p", "alice", "init")
	if code, out, errs := term.try("-p", "alice", "daemon", "run"); code != cli.ExitFailed || out != "" ||
		!strings.Contains(errs, "shorter --home") {
		t.Errorf("got exit code %d, %q and %q; want 1 and the cause", code, out, errs)
	}
	if code, _, errs := term.try("-p", "alice", "daemon", "run", "--stdio"); code != 0 ||
		!strings.Contains(errs, "shorter --home") {
		t.Errorf("with --stdio: got exit code %d and %q, want 0 and a warning", code, errs)
	}
}

func TestUnwrittenMessageStaysUnreceivedThroughADaemon(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	defer term.daemon("alice")()
	term.do("-p", "bob", "send", "alice", "hello")
	if code, errs := term.unseen(syscall.EPIPE, "-p", "alice", "receive", "--timeout", "3m"); code != 1 ||
		errs != "" {
		t.Errorf("receive into a closed pipe: got exit code %d and %q, want 1 and silence", code, errs)
	}
	if m := term.do("-p", "alice", "receive"); m["text"] != "hello" {
		t.Errorf("got %v, want the message", m)
	}
}

func TestForwardedCommandsUseTheTerminal(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	term.do("-p", "alice", "group", "create", "team")
	defer term.daemon("alice")()
	s := term.sit(100, 24, "-p", "alice", "group", "disband", "team")
	s.sees(`Type "team" to continue`)
	s.press("team", enter)
	s.sees("#team is disbanded")
	term.sit(100, 24, "-p", "alice").sees("no unread messages")

	heic := filepath.Join(t.TempDir(), "a.heic")
	if err := os.WriteFile(heic, []byte("\x00\x00\x00\x18ftypheic\x00\x00\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	s = term.sit(100, 40, "-p", "alice", "chat", "bob")
	s.sees("online as alice")
	s.press(bracketed(heic))
	s.sees("+ “a.heic”")
	s.press(enter)
	s.sees("cannot be removed", "do not send")
	s.press("j", enter)
	s.sees("“a.heic”  16 B")
	s.press(enter, "/help send", enter)
	s.sees("durable outbox")
	s.press("\x1b")
	s.until("the conversation", func(screen string) bool { return !strings.Contains(screen, "durable outbox") })
	s.press("/quit", enter)
	if code := await(t, "the end of chat", s.ended); code != 0 {
		t.Errorf("/quit: got exit code %d", code)
	}
	s.ended <- 0
	if _, log, _ := term.try("-p", "alice", "log", "bob"); strings.Count(log, "a.heic") != 1 {
		t.Errorf("got %s, want the file once", log)
	}
}

func TestAnswerHooksDoNotAnswerEachOther(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	for _, who := range []string{"alice", "bob"} {
		term.do("-p", who, "hook", "add", "echo", "--answer", "--exec", "echo from "+who)
		defer term.daemon(who)()
	}
	// Hooks keep the order of a conversation, so an answer to Bob's hook would come before that to "last".
	term.do("-p", "alice", "send", "bob", "first")
	if m := term.do("-p", "alice", "receive", "--timeout", "3m"); m["automatic"] != true {
		t.Errorf("got %v, want an automatic reply", m)
	}
	last := term.do("-p", "bob", "send", "alice", "last")
	m := term.do("-p", "bob", "receive", "--strangers", "--expect", "from alice", "--timeout", "3m")
	if m["reply_to"] != last["id"] {
		t.Errorf("got %v, want the first reply of Alice's hook to be to %v", m, last["id"])
	}
}

func TestHookAnswersAMessageThatIsGone(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	term.introduce("alice", "bob")
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	term.do("-p", "bob", "hook", "add", "slow", "--answer", "--exec", "cat "+fifo)
	defer term.daemon("bob")()
	term.do("-p", "alice", "send", "bob", "hello")
	reply, err := os.OpenFile(fifo, os.O_WRONLY, 0) // returns once the hook runs
	if err != nil {
		t.Fatal(err)
	}
	term.do("-p", "bob", "conv", "clear", "alice")
	fmt.Fprintln(reply, "late")
	_ = reply.Close()
	if m := term.do("-p", "alice", "receive", "--timeout", "3m"); m["text"] != "late" || m["reply_to"] != nil {
		t.Errorf("got %v, want the reply without a quote", m)
	}
}

func TestWebhookRedirectIsAFailure(t *testing.T) {
	var requests atomic.Int32
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if status, err := strconv.Atoi(r.URL.Path[1:]); err == nil {
			http.Redirect(w, r, "/moved", status)
		}
	}))
	defer srv.Close()
	for i, status := range []string{"301", "302", "307", "308"} {
		err := newApp(nil, io.Discard, io.Discard).postWebhook(t.Context(),
			sessionapi.KeptHook{Webhook: srv.URL + "/" + status}, []byte("{}"), io.Discard)
		if err == nil || requests.Load() != int32(i+1) {
			t.Errorf("status %s: got %v after %d requests, want an error after %d", status, err, requests.Load(), i+1)
		}
	}
}

//go:build unix

package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// botOn makes the accounts bot and alice, who know each other.
func botOn(t *testing.T) (term *shell, bot, alice string) {
	term = newShell(t)
	bot = term.do("-p", "bot", "init", "--name", "Bot")["account_id"].(string)
	alice = term.do("-p", "alice", "init", "--name", "Alice")["account_id"].(string)
	term.do("-p", "bot", "--timeout", "2m", "contact", "add", alice) // a busy machine answers late
	term.do("-p", "alice", "--timeout", "2m", "contact", "add", bot)
	return term, bot, alice
}

// asks sends a text to the bot and wants an answer.
func (term *shell) asks(bot, text, want string) {
	term.t.Helper()
	term.do("-p", "alice", "send", bot, text)
	if m := term.do("-p", "alice", "receive", "--timeout", "3m"); m["text"] != want || m["reply_to"] == nil {
		term.t.Errorf("%s: got %v, want the answer %q", text, m, want)
	}
}

// A runner is a command or a process in the background.
type runner interface {
	// MustRun fails the test if it has ended.
	MustRun(testing.TB)
}

// background is a command in a goroutine.
type background struct {
	args  []string
	ended chan int
}

func (b background) MustRun(t testing.TB) {
	t.Helper()
	if len(b.ended) > 0 {
		t.Fatalf("%v has ended", b.args)
	}
}

// begin runs a command until the end of the test.
func (term *shell) begin(args ...string) runner {
	ctx, stop := context.WithCancel(term.t.Context())
	ended := make(chan int, 1)
	go func() { ended <- run(ctx, term.args(args), strings.NewReader(""), io.Discard, os.Stderr) }()
	term.t.Cleanup(func() {
		stop()
		if code := <-ended; code != 0 {
			term.t.Errorf("%v: got exit code %d, want 0", args, code)
		}
	})
	return background{args, ended}
}

// program runs another program until the end of the test.
func program(t *testing.T, stdout io.Writer, name string, args ...string) runner {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stdout, cmd.Stderr = stdout, os.Stderr
	p := testenv.Start(t, cmd)
	t.Cleanup(func() { _ = p.Wait() })
	return p
}

// firstLine runs another program until the end of the test, and returns its first line.
func firstLine(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = out.Close() })
	program(t, in, name, args...)
	_ = in.Close() // so that the output ends with the program
	first, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return strings.TrimSpace(first)
}

// waitUntil polls until r has brought about a condition.
func (term *shell) waitUntil(r runner, what string, holds func() bool) {
	term.t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(50 * time.Millisecond) {
		r.MustRun(term.t)
		if time.Now().After(deadline) {
			term.t.Fatalf("waited %v until %s", patience, what)
		}
	}
}

// awaitConsumer waits until the bot's profile has the consumer of r: it gets what comes from then on.
func (term *shell) awaitConsumer(r runner, name string) {
	term.t.Helper()
	term.waitUntil(r, "there is the consumer "+name, func() bool {
		_, out, _ := term.try("-p", "bot", "events", "list")
		return strings.Contains(out, `"name":"`+name+`"`)
	})
}

// awaitProfile waits until r has opened a profile.
func (term *shell) awaitProfile(r runner, profile string) {
	term.t.Helper()
	term.waitUntil(r, profile+" is open", func() bool { return client.InUse(filepath.Join(term.home, "profiles", profile)) })
}

func TestExamples(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	term, bot, alice := botOn(t)
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("there is no python3")
	}
	profile := filepath.Join(term.home, "profiles", "bot")
	t.Cleanup(term.daemon("bot"))
	term.awaitConsumer(term.begin("-p", "bot", "bot", "run", "--exec", "../../examples/shout.sh"), "bot")
	term.awaitConsumer(program(t, nil, python, "../../examples/echo.py", profile+"/socket"), "echo.py")
	picture := filepath.Join(t.TempDir(), "photo.png")
	if err := os.WriteFile(picture, photo(), 0o600); err != nil {
		t.Fatal(err)
	}
	// The bots must skip a message without text and the reply of another bot.
	term.do("-p", "alice", "send", bot, "-f", picture)
	term.do("-p", "alice", "send", bot, "from a bot", "--automatic")
	term.do("-p", "alice", "send", bot, "hello")
	got := map[any]bool{}
	for range 2 {
		m := term.do("-p", "alice", "receive", "--timeout", "3m")
		got[m["text"]] = m["automatic"] == true
	}
	if !got["hello"] || !got["HELLO"] {
		t.Errorf("got %v, want an answer of the bot in Python and one of that in shell", got)
	}

	port := firstLine(t, python, "../../examples/alerts.py", profile+"/socket", alice, "0")
	port = port[strings.LastIndex(port, " ")+1:]
	for range 2 { // as Alertmanager does until it is answered
		resp, err := http.Post("http://127.0.0.1:"+port, "application/json", strings.NewReader(
			`{"alerts": [{"status": "firing", "fingerprint": "1", "labels": {"alertname": "DiskFull"}}]}`))
		if err != nil || resp.StatusCode != http.StatusNoContent {
			t.Fatalf("post an alert: %v, %v", resp, err)
		}
		resp.Body.Close()
	}
	if m := term.do("-p", "alice", "receive", "--timeout", "3m"); m["text"] != "firing: DiskFull" {
		t.Errorf("got %v, want the alert", m)
	}

	echo := filepath.Join(t.TempDir(), "echo")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", echo, "../../examples/echo")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the bot in Go: %v\n%s", err, out)
	}
	id := term.do("-p", "echo", "init", "--name", "Echo")["account_id"].(string)
	term.do("-p", "echo", "contact", "add", alice)
	term.awaitProfile(program(t, nil, echo, filepath.Join(term.home, "profiles", "echo")), "echo")
	term.asks(id, "and you?", "and you?")
}

func TestWebhookIsSignedAndAnswers(t *testing.T) {
	term, bot, _ := botOn(t)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("whsec_c2VjcmV0"), 0o600); err != nil {
		t.Fatal(err)
	}
	failed := false
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		want := signature([]byte("secret"), r.Header.Get("Webhook-Id"), r.Header.Get("Webhook-Timestamp"), body)
		if r.Header.Get("Webhook-Signature") != want || !failed {
			failed = true // the first time, whatever it is
			http.Error(w, "no", http.StatusInternalServerError)
			return
		}
		_, _ = io.WriteString(w, "posted\n")
	}))
	defer srv.Close()
	term.awaitConsumer(term.begin("-p", "bot", "bot", "run", "--webhook", srv.URL, "--secret-file", secret), "bot")
	term.asks(bot, "hello", "posted")
}

func TestHooksRunWithTheDaemon(t *testing.T) {
	term, bot, _ := botOn(t)
	out := filepath.Join(t.TempDir(), "out")
	hook := func(args ...string) map[string]any {
		return term.do(append([]string{"-p", "bot", "hook"}, args...)...)
	}
	hook("add", "archive", "--all", "--exec", "cat >> "+out)
	stop := term.daemon("bot")
	hook("add", "shout", "--answer", "--exec", "../../examples/shout.sh")
	if code, _, _ := term.try("-p", "bot", "hook", "add", "shout", "--exec", "cat"); code != cli.ExitFailed {
		t.Errorf("a second hook of the same name: got exit code %d", code)
	}
	term.asks(bot, "hello", "HELLO")
	hook("rm", "shout")
	stop()
	term.do("-p", "bot", "send", "me", "a note")
	defer term.daemon("bot")()
	said := ""
	for deadline := time.Now().Add(patience); !strings.Contains(said,
		"a note"); time.Sleep(10 * time.Millisecond) {
		if b, _ := os.ReadFile(out); time.Now().After(deadline) {
			t.Fatalf("the archive has %s, want the note that came without a daemon", b)
		} else {
			said = string(b)
		}
	}
	if !strings.Contains(said, `"text":"hello"`) || !strings.Contains(said, `"kind":"message.sent"`) {
		t.Errorf("got %s, want all events", said)
	}
	if all := hook("list")["hooks"].([]any); len(all) != 1 || all[0].(map[string]any)["name"] != "archive" {
		t.Errorf("got %v, want the archive alone", all)
	}
}

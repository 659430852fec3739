package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// patience bounds every wait of these tests; none of them asserts a time.
const patience = 5 * time.Minute

// clusterScripts returns the paths of the scripts that talk to a cluster: those of everyday commands, and the others.
func clusterScripts(t *testing.T) (everyday, further []string) {
	paths, err := filepath.Glob("testdata/cluster/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		switch strings.TrimSuffix(filepath.Base(path), ".txtar") {
		case "first", "devices", "documents", "files", "forwarding", "groups", "calls", "json":
			everyday = append(everyday, path)
		default:
			further = append(further, path)
		}
	}
	return everyday, further
}

func TestOnCluster(t *testing.T) {
	everyday, _ := clusterScripts(t)
	runScripts(t, everyday, "", nil)
}

func TestOnClusterFurtherScripts(t *testing.T) {
	testenv.Extended(t)
	_, further := clusterScripts(t)
	runScripts(t, further, "", nil)
}

// TestScriptsPassThroughADaemon runs all scripts with a daemon that runs the commands.
func TestScriptsPassThroughADaemon(t *testing.T) {
	testenv.Extended(t)
	runScripts(t, slices.Concat(clusterScripts(t)), "yes", []string{"first", "files", "json"})
}

// scriptsAboutNodes check the paths, replicas and nodes that commands report.
var scriptsAboutNodes = []string{"first", "json"}

// runScripts runs the scripts on the shared clusters. If inGate is not nil, all other scripts are long.
func runScripts(t *testing.T, paths []string, beside string, inGate []string) {
	testenv.NoRace(t)
	swarmtest.Full(t)
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Files:               paths,
		RequireExplicitExec: true,
		Cmds:                commands,
		Condition: func(name string) (bool, error) { // [alone]: no daemon runs the commands
			if name != "alone" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return beside == "", nil
		},
		Setup: func(env *testscript.Env) error {
			t := env.T().(testing.TB)
			if inGate != nil {
				testenv.LongExcept(t, inGate...)
			}
			cluster := fiveNodes
			if !slices.Contains(scriptsAboutNodes, filepath.Base(t.Name())) {
				cluster = clusterForClients(t)
			}
			if err := setup(env); err != nil {
				return err
			}
			env.Setenv("SESSIONCTL_CLUSTER", cluster.clusterFile(t))
			env.Setenv(throughDaemon, beside)
			return nil
		},
	})
}

// shell is a place to type commands: a home with profiles, on a shared cluster.
type shell struct {
	t    *testing.T
	home string
	file string
}

func newShell(t *testing.T) *shell {
	return &shell{t: t, file: clusterForClients(t).join(t), home: t.TempDir()}
}

// try runs a command and returns its exit code and outputs.
func (term *shell) try(args ...string) (code int, stdout, stderr string) {
	term.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var out, errs bytes.Buffer
	code = run(ctx, term.args(args), strings.NewReader(""), &out, &errs)
	return code, out.String(), errs.String()
}

func (term *shell) args(args []string) []string {
	return append([]string{"--json", "--home", term.home, "--cluster", term.file}, args...)
}

// do runs a command that must succeed and returns its last JSON document.
func (term *shell) do(args ...string) map[string]any {
	term.t.Helper()
	code, out, errs := term.try(args...)
	if code != 0 {
		term.t.Fatalf("sessionctl %s: got exit code %d, want 0; stderr: %s", strings.Join(args, " "), code,
			errs)
	}
	docs := strings.Split(strings.TrimSpace(out), "\n")
	var doc map[string]any
	if err := json.Unmarshal([]byte(docs[len(docs)-1]), &doc); err != nil {
		term.t.Fatalf("sessionctl %s: %v in %q", strings.Join(args, " "), err, out)
	}
	return doc
}

// restoring is a restore that runs in the background.
type restoring struct {
	code chan string // what the new device shows
	done chan map[string]any
	exit int
}

func (term *shell) restore(ctx context.Context, phrase string, args ...string) *restoring {
	r := &restoring{code: make(chan string, 1), done: make(chan map[string]any, 1)}
	reader, writer := io.Pipe()
	go func() {
		for lines := bufio.NewScanner(reader); lines.Scan(); {
			var doc struct{ Kind, Code string }
			if json.Unmarshal(lines.Bytes(), &doc) == nil && doc.Kind == "restore.pending" {
				r.code <- doc.Code
			}
		}
		close(r.code) // a command that has ended shows none
	}()
	go func() {
		var out bytes.Buffer
		r.exit = run(ctx, term.args(append(args, "restore", "--words-file", "-")), strings.NewReader(phrase),
			&out,
			writer)
		writer.Close()
		var doc map[string]any
		_ = json.Unmarshal(out.Bytes(), &doc)
		r.done <- doc
	}()
	return r
}

func await[T any](t *testing.T, what string, c <-chan T) T {
	t.Helper()
	return awaitFrom(t, what, c, nil)
}

// awaitFrom is await for the output of a command, whose exit code comes on ended. It fails if the command ends without it.
func awaitFrom[T any](t *testing.T, what string, c <-chan T, ended chan int) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case code := <-ended:
		ended <- code
		select {
		case v := <-c: // the last output may still be on its way through a pipe
			return v
		case <-time.After(lastOutput):
			t.Fatalf("%s did not happen: the command has ended with exit code %d", what, code)
		}
	case <-time.After(patience):
		t.Fatalf("%s did not happen", what)
	}
	panic("unreachable")
}

const lastOutput = 2 * time.Second

func TestRestoreWithApprovalBringsContactsAndNewMail(t *testing.T) {
	term := newShell(t)
	alice := term.do("-p", "phone", "init", "--name", "Alice")
	bob := term.do("-p", "bob", "init", "--name", "Bob")
	term.do("-p", "phone", "contact", "add", bob["account_id"].(string), "--nick", "bobby")

	r := term.restore(t.Context(), alice["recovery_phrase"].(string), "-p", "laptop")
	code := await(t, "the code", r.code)
	pending := term.do("-p", "phone", "device", "list")["pending"].([]any)
	if len(pending) != 1 || pending[0].(map[string]any)["code"] != code {
		t.Fatalf("pending: got %v, want one with code %s", pending, code)
	}
	if exit, _, _ := term.try("-p", "phone", "device", "approve", "ZZZZZZZZ"); exit != 8 {
		t.Errorf("approve of a wrong code: got exit code %d, want 8", exit)
	}
	term.do("-p", "phone", "device", "approve", code[:4]+"-"+strings.ToLower(code[4:]))
	restored := await(t, "the end of restore", r.done)
	if restored["account_id"] != alice["account_id"] || restored["recovered"] != false {
		t.Fatalf("restore: got %v, want account %v, not recovered", restored, alice["account_id"])
	}
	contacts := term.do("-p", "laptop", "contact", "list")["contacts"].([]any)
	if len(contacts) != 1 || contacts[0].(map[string]any)["nick"] != "bobby" {
		t.Errorf("contacts on the new device: got %v, want bobby", contacts)
	}
	term.do("-p", "bob", "send", alice["account_id"].(string), "to all your devices")
	for _, p := range []string{"phone", "laptop"} {
		if m := term.do("-p", p, "receive", "--timeout", "3m"); m["text"] != "to all your devices" {
			t.Errorf("%s: got %v, want Bob's message", p, m)
		}
	}
	if devices := term.do("-p", "phone", "device", "list")["devices"].([]any); len(devices) != 2 {
		t.Errorf("devices: got %d, want 2", len(devices))
	}
}

func TestRestoreNoWaitRecoversVisibly(t *testing.T) {
	term := newShell(t)
	alice := term.do("-p", "phone", "init", "--name", "Alice")
	bob := term.do("-p", "bob", "init", "--name", "Bob")
	term.do("-p", "phone", "send", bob["account_id"].(string), "before")
	term.do("-p", "bob", "receive")
	term.do("-p", "bob", "contact", "add", alice["account_id"].(string))

	words := filepath.Join(t.TempDir(), "words")
	if err := os.WriteFile(words, []byte(alice["recovery_phrase"].(string)), 0o600); err != nil {
		t.Fatal(err)
	}
	restored := term.do("-p", "new", "restore", "--words-file", words, "--no-wait", "--name", "Alice")
	if restored["account_id"] != alice["account_id"] || restored["recovered"] != true {
		t.Fatalf("restore: got %v, want account %v, recovered", restored, alice["account_id"])
	}
	term.do("-p", "bob", "send", alice["account_id"].(string), "who is there?")
	if m := term.do("-p", "new", "receive", "--timeout", "3m"); m["text"] != "who is there?" {
		t.Errorf("recovered device: got %v, want Bob's message", m)
	}
	recovered := 0
	for _, e := range term.do("-p", "new", "device", "list")["events"].([]any) {
		if e := e.(map[string]any); e["kind"] == "recovered" && e["by"] == nil {
			recovered++
		}
	}
	if recovered != 1 {
		t.Errorf("events of the recovered device: got %d recoveries by nobody, want 1", recovered)
	}
}

func TestCommandsOfOneProfileTakeTurns(t *testing.T) {
	testenv.Extended(t)
	term := newShell(t)
	alice := term.do("-p", "alice", "init")["account_id"].(string)
	var all sync.WaitGroup
	for i := range 4 {
		all.Go(func() { term.do("-p", "alice", "--timeout", "3m", "send", alice, fmt.Sprint(i)) })
	}
	all.Wait()
	c, err := client.Open(client.Config{Dir: filepath.Join(term.home, "profiles", "alice")})
	if err != nil {
		t.Fatalf("open profile: %v", err)
	}
	code, _, errs := term.try("-p", "alice", "--timeout", "100ms", "account", "show")
	if code != 9 || !strings.Contains(errs, `"exit":9`) {
		t.Errorf("got exit code %d and %s, want 9", code, errs)
	}
	if err := c.Close(); err != nil {
		t.Fatalf("close profile: %v", err)
	}
	term.do("-p", "alice", "account", "show")
}

// writerFunc is an io.Writer.
type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func TestListenShowsMessagesAsTheyCome(t *testing.T) {
	term := newShell(t)
	alice := term.do("-p", "alice", "init", "--name", "Alice")
	term.do("-p", "bob", "init", "--name", "Bob")
	ctx, stop := context.WithCancel(t.Context())
	reader, writer := io.Pipe()
	ended := make(chan int, 1)
	// Ctrl-C comes while the second message is printed: it is handed out all the same.
	out := writerFunc(func(b []byte) (int, error) {
		if bytes.Contains(b, []byte("two")) {
			stop()
		}
		return writer.Write(b)
	})
	go func() {
		ended <- run(ctx, term.args([]string{"-p", "alice", "listen", "--ack"}), strings.NewReader(""), out,
			io.Discard)
		writer.Close()
	}()
	texts := make(chan string, 4)
	go func() {
		for lines := bufio.NewScanner(reader); lines.Scan(); {
			var doc struct{ Text string }
			if json.Unmarshal(lines.Bytes(), &doc) == nil {
				texts <- doc.Text
			}
		}
	}()
	for _, text := range []string{"one", "two"} {
		term.do("-p", "bob", "send", alice["account_id"].(string), text)
		if got := awaitFrom(t, "message "+text, texts, ended); got != text {
			t.Errorf("got %q, want %q", got, text)
		}
	}
	if code := await(t, "the end of listen", ended); code != 0 {
		t.Errorf("listen after Ctrl-C: got exit code %d, want 0", code)
	}
	if code, _, _ := term.try("-p", "alice", "receive", "--timeout", "3s"); code != 6 {
		t.Errorf("receive after listen --ack: got exit code %d, want 6", code)
	}
}

func TestClusterFollowsLink(t *testing.T) {
	term := newShell(t)
	cf, err := (&session.Session{Home: ""}).LoadCluster(t.Context(), term.file)
	if err != nil {
		t.Fatal(err)
	}
	term.file = cf.Link().String()
	if doc := term.do("wait", "cluster"); doc["cluster_id"] != cf.ID.String() {
		t.Errorf("got cluster %v, want %s", doc["cluster_id"], cf.ID)
	}
	term.do("context", "add", "linked", cf.Link().String())
	term.file = "linked"
	term.do("wait", "cluster")
}

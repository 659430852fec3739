package browser

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/scratch"
	"github.com/starling-swarm/starling/internal/testkit/hostile"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
)

// patience bounds every wait. Nothing is expected to take that long.
const patience = 45 * time.Second

var shared struct {
	once       sync.Once
	err        error
	dir        *scratch.Dir
	sessionctl string
	cluster    *node.Embedded
	ends       hostile.Ends
}

func TestMain(m *testing.M) {
	code := m.Run()
	if shared.cluster != nil {
		_ = shared.cluster.Close()
	}
	if shared.dir != nil {
		shared.dir.Remove()
	}
	os.Exit(code)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setUp builds sessionctl and starts the cluster, once.
func setUp(t testing.TB) {
	t.Helper()
	swarmtest.Full(t)
	shared.once.Do(func() {
		if shared.dir, shared.err = scratch.Make("ui"); shared.err != nil {
			return
		}
		shared.sessionctl = filepath.Join(shared.dir.Path, "sessionctl")
		if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", shared.sessionctl,
			"../../cmd/sessionctl").CombinedOutput(); err != nil {
			shared.err = fmt.Errorf("build: %w\n%s", err, out)
			return
		}
		shared.cluster, shared.err = node.StartEmbedded(context.Background(),
			node.EmbeddedConfig{Name: "club",
				Dir: filepath.Join(shared.dir.Path, "cluster"), NoOps: true, Storage: shared.ends.Storage})
		if shared.err == nil {
			shared.err = shared.cluster.WaitReady(context.Background())
		}
	})
	must(t, shared.err)
}

// A user is a profile in a home of its own.
type user struct {
	t          testing.TB
	home       string
	id, phrase string
	env        []string // of its commands; nil: this process's
	program    string   // "": this tree's sessionctl
}

// newDevice returns a profile without an account.
func newDevice(t testing.TB) *user {
	t.Helper()
	setUp(t)
	if *webMode { // before the profile caches a directory without the endpoint
		sharedWeb.once.Do(func() { sharedWeb.cfg = serveApp(t, shared.cluster) })
	}
	home, err := os.MkdirTemp(shared.dir.Path, "h")
	must(t, err)
	return &user{t: t, home: home}
}

func newUser(t testing.TB, name string) *user {
	t.Helper()
	u := newDevice(t)
	made := u.json("--cluster", filepath.Join(shared.cluster.Dir(), "cluster.json"), "init", "--name", name)
	u.id, u.phrase = made["account_id"].(string), made["recovery_phrase"].(string)
	return u
}

// linkNew returns a further device of u's account. flags are those of the approving command.
func (u *user) linkNew(label string, flags ...string) *user {
	u.t.Helper()
	other := newDevice(u.t)
	other.id, other.phrase = u.id, u.phrase
	joining := other.command("--cluster", shared.cluster.ClusterFile().Link().String(), "--json", "device", "link", "--label", label)
	shown, err := joining.StderrPipe()
	must(u.t, err)
	must(u.t, joining.Start())
	invitation := (&process{lines: bufio.NewReader(shown)}).next(u.t)["invite"].(string)
	u.run(append([]string{"device", "link", invitation, "--yes"}, flags...)...)
	must(u.t, joining.Wait())
	return other
}

func (u *user) deviceID() string { return u.json("account", "show")["device_id"].(string) }

// friends returns two users who are each other's contacts.
func friends(t testing.TB) (alice, bob *user) {
	t.Helper()
	alice, bob = newUser(t, "Alice"), newUser(t, "Bob")
	alice.run("contact", "add", bob.id)
	bob.run("contact", "add", alice.id)
	alice.run("send", bob.id, "hi")
	bob.run("send", alice.id, "hello")
	return alice, bob
}

func (u *user) command(args ...string) *exec.Cmd {
	cmd := exec.Command(cmp.Or(u.program, shared.sessionctl), append([]string{"--home", u.home}, args...)...)
	cmd.Env = u.env
	return cmd
}

// run runs sessionctl and returns its output.
func (u *user) run(args ...string) string {
	u.t.Helper()
	var stderr bytes.Buffer
	cmd := u.command(args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		u.t.Fatalf("sessionctl %q: %v\n%s", args, err, &stderr)
	}
	return string(out)
}

func (u *user) json(args ...string) (doc map[string]any) {
	u.t.Helper()
	must(u.t, json.NewDecoder(bytes.NewBufferString(u.run(append(args, "--json")...))).Decode(&doc))
	return doc
}

// eventually repeats a command until its output contains want.
func (u *user) eventually(want string, args ...string) {
	u.t.Helper()
	var out string
	if !poll(func() bool { out = u.run(args...); return bytes.Contains([]byte(out), []byte(want)) }) {
		u.t.Fatalf("sessionctl %q: got %s, want %q", args, out, want)
	}
}

func poll(done func() bool) bool {
	for began := time.Now(); time.Since(began) < patience; time.Sleep(25 * time.Millisecond) {
		if done() {
			return true
		}
	}
	return false
}

// A process is a long-running sessionctl.
type process struct {
	*exec.Cmd
	lines *bufio.Reader
	stop  func()
}

// containedFailure matches the report of a failure that the client has survived.
var containedFailure = regexp.MustCompile(`template not rendered|internal error \(`)

func (u *user) start(args ...string) *process {
	u.t.Helper()
	var stderr bytes.Buffer
	p := &process{Cmd: u.command(args...)}
	p.Stderr = &stderr
	out, err := p.StdoutPipe()
	must(u.t, err)
	must(u.t, p.Start())
	p.lines = bufio.NewReader(out)
	p.stop = sync.OnceFunc(func() {
		_ = p.Process.Signal(os.Interrupt)
		kill := time.AfterFunc(patience, func() { _ = p.Process.Kill() })
		defer kill.Stop()
		if err := p.Wait(); err != nil || containedFailure.Match(stderr.Bytes()) {
			u.t.Errorf("sessionctl %q: %v\n%s", args, err, &stderr)
		}
	})
	u.t.Cleanup(p.stop)
	return p
}

// next returns the next JSON line.
func (p *process) next(t testing.TB) (doc map[string]any) {
	t.Helper()
	line, err := p.lines.ReadBytes('\n')
	must(t, err)
	must(t, json.Unmarshal(line, &doc))
	return doc
}

// serve starts the graphical client and returns its launch address.
func (u *user) serve() (*process, string) {
	u.t.Helper()
	p := u.start("ui", "--no-open", "--json")
	return p, p.next(u.t)["url"].(string)
}

// open shows the user's page in a new browser: that of sessionctl ui, or with -web that of the web app.
func (u *user) open(options ...chromedp.ExecAllocatorOption) *page {
	u.t.Helper()
	needBrowser(u.t)
	if *webMode {
		return u.openWeb(options...)
	}
	return u.openDesktop(options...)
}

func (u *user) openDesktop(options ...chromedp.ExecAllocatorOption) *page {
	u.t.Helper()
	server, url := u.serve()
	p := newBrowser(u.t, options...).open(url)
	p.server = server
	return p
}

package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var engines = []string{"Chromium", "Firefox", "WebKit"}

// An engine is any browser with the app open, hosted apart from the cluster by a plain file server. The test operates
// it through cmd/internal/app/web/testdata/drive.js.
type engine struct {
	t       testing.TB
	name    string
	app     release
	url     string
	profile string
	process *testenv.Process
	steps   chan []byte
	results chan [2]string // the step's number, and its result
	count   int
}

func newEngine(t testing.TB, name string) *engine {
	e := &engine{t: t, name: name, app: copyApp(t), profile: t.TempDir(), steps: make(chan []byte),
		results: make(chan [2]string, 16)}
	e.app.edit("index.html", "</head>", `<script type="module" src="/testdata/drive.js"></script></head>`)
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(e.app.dir)))
	mux.HandleFunc("/drive/next", func(w http.ResponseWriter, r *http.Request) {
		select {
		case step := <-e.steps:
			_, _ = w.Write(step)
		case <-r.Context().Done():
		}
	})
	mux.HandleFunc("/drive/result", func(_ http.ResponseWriter, r *http.Request) {
		result, _ := io.ReadAll(r.Body)
		e.results <- [2]string{r.URL.Query().Get("id"), string(result)}
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	t.Cleanup(e.kill)
	e.url = server.URL
	return e
}

// inMemory gives WebKitGTK the file access that Safari has and it lacks, on files that end with the worker.
func (e *engine) inMemory() {
	e.app.edit("app/worker.js", "const root = await openStorage();", "const root = new MemoryDirectory(false);")
	e.app.edit("app/worker.js", "import ", "import {MemoryDirectory} from '../testdata/memory.js';\nimport ")
	e.app.edit("app/support.js", "(function() {", `navigator.storage || (navigator.storage = {});
		Object.assign(navigator.storage, {async getDirectory() {}, async persist() {}, async persisted() {}});
		(function() {`)
}

// firefoxOffline sends everything but loopback traffic to a closed port.
const firefoxOffline = `user_pref("network.dns.disabled", true); user_pref("network.proxy.type", 1);
user_pref("network.proxy.socks", "127.0.0.1"); user_pref("network.proxy.socks_port", 1);
user_pref("network.proxy.socks_remote_dns", true); user_pref("network.proxy.failover_direct", false);
user_pref("network.proxy.allow_bypass", false); user_pref("browser.sessionstore.resume_from_crash", false);
user_pref("datareporting.policy.dataSubmissionEnabled", false); user_pref("toolkit.startup.max_resumed_crashes", -1);
user_pref("browser.preonboarding.enabled", false); user_pref("termsofuse.bypassNotification", true);`

// firefoxImpatient ends an idle service worker after 6 s instead of 30, so that a large transfer outlasts it.
const firefoxImpatient = `
user_pref("dom.serviceWorkers.idle_timeout", 6000);`

// start opens the app at a path.
func (e *engine) start(path string) {
	var command []string
	switch e.name {
	case "Chromium":
		command = []string{needBrowser(e.t), "--headless", "--no-sandbox", "--disable-gpu", "--no-proxy-server",
			"--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
			"--user-data-dir=" + e.profile}
	case "Firefox":
		must(e.t, os.WriteFile(filepath.Join(e.profile, "user.js"), []byte(firefoxOffline+firefoxImpatient), 0o600))
		command = []string{"firefox-esr", "--headless", "--no-remote", "--profile", e.profile}
	case "WebKit":
		found, _ := filepath.Glob("/usr/lib/*/webkit2gtk-4.[01]/MiniBrowser")
		if len(found) == 0 {
			e.t.Skip("WebKitGTK is not installed")
		}
		command = []string{"xvfb-run", "--auto-servernum", found[0]}
	}
	if _, err := exec.LookPath(command[0]); err != nil {
		e.t.Skip(command[0] + " is not installed")
	}
	cmd := exec.Command(command[0], append(command[1:], e.url+path)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + e.profile, "TMPDIR=" + shared.dir.Path}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	e.process = testenv.Start(e.t, cmd)
}

// group returns the fields of /proc/PID/stat, from the state on, for the browser's live processes.
func (e *engine) group() map[string][]string {
	all := map[string][]string{}
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		stat, _ := os.ReadFile(path) // the process may have ended
		fields := strings.Fields(string(stat[strings.LastIndex(string(stat), ")")+1:]))
		if len(fields) > 2 && fields[0] != "Z" && fields[2] == strconv.Itoa(e.process.Pid()) {
			all[filepath.Dir(path)] = fields
		}
	}
	return all
}

// kill ends all processes of the browser at once.
func (e *engine) kill() {
	if e.process == nil {
		return
	}
	_ = syscall.Kill(-e.process.Pid(), syscall.SIGKILL)
	_ = e.process.Wait()
	poll(func() bool { return len(e.group()) == 0 })
	e.process = nil
}

// try runs a step and returns its result as JSON, or "" if the page does not answer in time.
func (e *engine) try(limit time.Duration, step ...string) string {
	ctx, cancel := context.WithTimeout(e.t.Context(), limit)
	defer cancel()
	e.count++
	message, err := json.Marshal(map[string]any{"id": e.count, "step": step})
	must(e.t, err)
	for steps := e.steps; ; {
		select {
		case steps <- message:
			steps = nil
		case r := <-e.results:
			if r[0] == strconv.Itoa(e.count) {
				return r[1]
			}
		case <-ctx.Done():
			return ""
		}
	}
}

// enginePatience bounds steps that compile the app, or move much data through it.
const enginePatience = 8 * patience

// until repeats a step until it succeeds.
func (e *engine) until(step ...string) {
	e.t.Helper()
	for began := time.Now(); e.try(patience, step...) != "true"; time.Sleep(50 * time.Millisecond) {
		e.process.MustRun(e.t)
		if time.Since(began) > enginePatience {
			e.t.Fatalf("%q never succeeded; the page shows %s", step, e.try(patience, "text"))
		}
	}
}

func (e *engine) press(names ...string) {
	e.t.Helper()
	for _, name := range names {
		e.until("press", name)
	}
}

// signUp creates an account from an invitation of u, and waits until they are contacts.
func (e *engine) signUp(u *user, name string) {
	e.t.Helper()
	e.start(fmt.Sprint("/#", u.json("invite", "create")["link"]))
	e.press("Continue in this browser")
	e.until("fill", "[name=name]", name)
	e.press("Create account", "Remind me later")
	u.eventually(name, "contact", "list")
}

func TestWebAppRunsInEveryEngineFromAnotherHost(t *testing.T) {
	testenv.Long(t)
	for _, name := range engines {
		t.Run(name, func(t *testing.T) {
			e := newEngine(t, name)
			bob := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true}).user("Bob")
			if name == "WebKit" {
				e.start("/")
				e.until("sees", "Your invitation has not been used")
				e.kill()
				e.profile = t.TempDir()
				e.inMemory()
			}
			e.signUp(bob, "Alice")
			bob.run("send", "Alice", "Hello Alice", "-f", picture(t, "view.png", 900, 500))
			e.press("Hello Alice")
			e.until("picture")
			e.until("fill", "#text", "Hello Bob")
			e.press("Send")
			bob.eventually("Hello Bob", "log", "Alice")
			if name == "WebKit" {
				return
			}
			e.kill()
			bob.run("send", "Alice", "After the kill")
			e.start("/")
			e.press("After the kill")
			e.until("sees", "Hello Bob")

			const large = 100_000_000
			e.offerFile(bob, large)
			e.downloadFile(large)
			e.uploadFile()
		})
	}
}

// offerFile has u send Alice a file, shows it in their conversation, and has the page choose the same file.
func (e *engine) offerFile(u *user, size int) {
	e.t.Helper()
	e.app.put("large.bin", []byte(strings.Repeat("0123456789", size/10)))
	u.run("send", "Alice", "-f", filepath.Join(e.app.dir, "large.bin"), "--timeout", "10m")
	e.press("large.bin")
	e.until("has", ".msg")
	for e.try(patience, "press", "Go to the newest message") == "true" { // it opens at the first unread one
		time.Sleep(time.Second)
	}
	e.until("has", "a.doc")
	e.until("choose", "/large.bin")
}

func (e *engine) downloadFile(size int) {
	e.t.Helper()
	if got := e.try(enginePatience, "download"); got != strconv.Itoa(size) {
		e.t.Fatalf("download: got %q, want %d bytes", got, size)
	}
}

// uploadFile sends the file of offerFile back, and waits until the cluster has it.
func (e *engine) uploadFile() {
	e.t.Helper()
	if got := e.try(enginePatience, "upload"); got != `""` {
		e.t.Fatalf("upload: got %q, want no error", got)
	}
	e.until("has", `.mine :is([aria-label="Sent"], [aria-label="Delivered"])`)
}

package browser

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/test/upgrade"
)

var (
	recordIn        = flag.String("record", "", "record `DIR`/fixture with the programs in DIR/bin and the app in DIR/web")
	recordedRelease = flag.String("release", "", "the `COMMIT` that -record records")
)

// A phone's profile holds the addresses of its node, so a fixture has fixed ports. testenv.Ports gives out higher ones.
const (
	fixtureNodePort = "9700"
	fixtureWebPort  = "9704"
	fixtureOrigin   = "http://127.0.0.1:" + fixtureWebPort
)

// TestRecordPhoneFixture is the part of test/upgrade/make-phone-fixture.sh that needs a browser. The tests that open the
// fixture, here and in test/upgrade, expect the people and texts below.
func TestRecordPhoneFixture(t *testing.T) {
	testenv.Long(t)
	if *recordIn == "" {
		t.Skip("test/upgrade/make-phone-fixture.sh runs it")
	}
	needBrowser(t)
	setUp(t)
	dir := filepath.Join(*recordIn, "fixture")
	bob, stopNode := startRecordedCluster(t, dir)
	files := map[string]string{
		"view.png":    picture(t, "view.png", 300, 200),
		"numbers.txt": write(t, "numbers.txt", []byte(strings.Repeat("0123456789\n", 100))),
		"unsent.txt":  write(t, "unsent.txt", []byte("the app was closed before the client had this\n")),
	}
	must(t, os.Mkdir(filepath.Join(dir, "files"), 0o700))
	for name, path := range files {
		body, err := os.ReadFile(path)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, "files", name), body, 0o600))
	}

	phone := newPhone(t, android)
	p := phone.visit(bob.json("invite", "create")["web_link"].(string))
	if *recordedRelease == upgrade.FourthRelease {
		p.signUpInFourthRelease("Alice")
	} else {
		p.signUp("Alice")
		p.press("Not now")
	}
	bob.eventually("Alice", "contact", "list")
	bob.run("group", "create", "Walkers", "Alice")
	bob.run("send", "Walkers", "in the group")
	bob.run("send", "Alice", "a picture", "-f", files["view.png"])
	p.sees("in the group", "a picture")
	p.press("Bob")
	p.until(`document.querySelector('.picture img')?.naturalWidth === 300`)
	p.press("Attach", "Attach files")
	p.attach(files["numbers.txt"])
	p.write("a file")
	bob.eventually("numbers.txt", "attachment", "list", "Alice")
	p.do(chromedp.Navigate("about:blank"))

	bob.run("send", "Alice", "waiting")
	stopNode()
	p.do(chromedp.Navigate(fixtureOrigin))
	p.awaits("a file")
	p.press("Bob")
	p.write("queued")
	p.until(`document.querySelector('#main').innerText.includes('queued')`)
	if *recordedRelease != upgrade.FourthRelease { // it does not keep such a message
		eval[bool](p, holdUploads)
		p.press("Attach", "Attach files")
		p.attach(files["unsent.txt"])
		p.write("unsent")
		p.until("window.held")
	}
	// A phone ends the app without notice.
	must(t, chromedp.Cancel(p.ctx))
	phone.saveStorage(fixtureOrigin, filepath.Join(dir, "phone"))
}

// startRecordedCluster runs the recorded release's node in dir, and creates Bob's account there.
func startRecordedCluster(t *testing.T, dir string) (bob *user, stop func()) {
	swarmd := filepath.Join(*recordIn, "bin", "swarmd")
	nodeDir := filepath.Join(dir, "cluster", "node-1")
	node := testenv.Start(t, exec.Command(swarmd, "create", "--cluster", "fixture", "--name", "first",
		"--host", "127.0.0.1", "--port", fixtureNodePort, "--out", nodeDir))
	t.Cleanup(func() { _ = node.Stop(os.Kill) })
	command := func(args ...string) *exec.Cmd {
		return exec.Command(swarmd, append(args, "--config", filepath.Join(nodeDir, "swarmd.yaml"))...)
	}
	operator := func(args ...string) string {
		t.Helper()
		var stderr strings.Builder
		cmd := command(args...)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			must(t, fmt.Errorf("swarmd %q: %w\n%s", args, err, &stderr))
		}
		return string(out)
	}
	if !poll(func() bool { node.MustRun(t); return command("health", "--ready").Run() == nil }) {
		t.Fatal("the node is not ready")
	}
	operator("web", "enable", "--host", "127.0.0.1", "--port", fixtureWebPort, "--app-dir", filepath.Join(*recordIn, "web"))
	operator("limit", "set", "user-invites=3")

	bob = &user{t: t, home: filepath.Join(dir, "home"), program: filepath.Join(*recordIn, "bin", "sessionctl")}
	bob.run("init", "--name", "Bob", "--yes", "--invite", strings.Fields(operator("invite", "create"))[0])
	return bob, func() { must(t, node.Stop(os.Interrupt)) }
}

// signUpInFourthRelease is signUp for the first screens of release 0.4.
func (p *page) signUpInFourthRelease(name string) {
	p.t.Helper()
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser", "Create an account")
	p.fill("Your name", name)
	p.press("Create account")
	p.awaits("Save your recovery phrase")
	p.press("Remind me later", "Skip")
}

package browser

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/test/upgrade"
)

// The browser runs on the real clock, by which a fixture's waiting and queued messages expire. test/upgrade checks those in
// fake time.
func TestWebAppOpensTheStorageOfReleases(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	setUp(t)
	for _, name := range upgrade.PhoneFixtures() {
		t.Run(filepath.Base(name), func(t *testing.T) { checkPhoneFixture(t, upgrade.Unpack(t, name)) })
	}
}

func checkPhoneFixture(t *testing.T, dir string) {
	wantFile := func(name string, got []byte) {
		t.Helper()
		want, err := os.ReadFile(filepath.Join(dir, "files", name))
		must(t, err)
		if !bytes.Equal(got, want) {
			t.Errorf("%s: got %d bytes that are not the file's %d", name, len(got), len(want))
		}
	}
	phone := newPhone(t, android)
	stored := phone.loadStorage(fixtureOrigin, filepath.Join(dir, "phone"))
	runFixtureNode(t, dir)
	bob := &user{t: t, home: filepath.Join(dir, "home")}

	p := phone.visit(fixtureOrigin + "/")
	p.awaitsTrue(`document.body.dataset.screen === 'main' && !('updating' in document.body.dataset)`)
	if len(stored.Caches["unsent"]) > 0 {
		bob.eventually("unsent.txt", "attachment", "list", "Alice")
		saved := t.TempDir()
		bob.run("attachment", "save-all", "Alice", "--out", saved)
		got, err := os.ReadFile(filepath.Join(saved, "unsent.txt"))
		must(t, err)
		wantFile("unsent.txt", got)
	}

	p.press("Bob")
	p.until(`document.querySelector('.picture img')?.naturalWidth === 300`)
	history := strings.Join(p.history(), "\n")
	for _, text := range []string{"a picture", "a file", "queued"} {
		if got := strings.Count(history, text); got != 1 {
			t.Errorf("the phone shows %q %d times, want once: %q", text, got, history)
		}
	}
	wantFile("numbers.txt", p.saved("StaticText", "numbers.txt"))
	p.write("upgraded")
	bob.eventually("upgraded", "log", "Alice")

	p.back()
	p.press("Walkers")
	p.sees("in the group")
	bob.run("send", "Walkers", "upgraded in the group")
	p.sees("upgraded in the group")
	p.write("an answer in the group")
	bob.eventually("an answer in the group", "log", "Walkers")
}

// runFixtureNode runs a fixture's node, with this tree's web app, until the test ends.
func runFixtureNode(t *testing.T, dir string) {
	loaded, err := node.Load(node.Layers{File: filepath.Join(dir, "cluster", "node-1", "swarmd.yaml")})
	must(t, err)
	cfg := loaded.Config
	cfg.AdminSocket = ""
	cfg.Listen.Ops = ""
	cfg.Web.AppDir = appDir(t)
	n, err := node.New(cfg, node.Options{})
	must(t, err)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-ended) })
	must(t, n.WaitReady(t.Context()))
}

package browser

import (
	"bufio"
	"flag"
	"io"
	"slices"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/transport/ports"
)

var webMode = flag.Bool("web", false, "open each user's page in the web app instead of sessionctl ui")

// desktopOnly skips a test of something that the web app does not have.
func desktopOnly(t testing.TB, feature string) {
	t.Helper()
	if *webMode {
		t.Skip("the web app has no " + feature)
	}
}

var sharedWeb struct {
	once sync.Once
	cfg  webgate.Config
}

// serveApp makes a cluster's first node serve the web app.
func serveApp(t testing.TB, cluster *node.Embedded) webgate.Config {
	port, err := ports.Take(1) // until the process ends
	must(t, err)
	cfg := webgate.Config{Host: "127.0.0.1", Port: port, AppDir: appDir(t)}
	must(t, cluster.SetWeb(t.Context(), 0, cfg))
	return cfg
}

// ownCluster starts a cluster for one test, in which pages open in both modes.
func ownCluster(t *testing.T, cfg node.EmbeddedConfig) *swarmtest.Cluster {
	cluster := swarmtest.Start(t, cfg)
	if *webMode {
		serveApp(t, cluster.Embedded)
	}
	return cluster
}

// openWeb opens the web app in a new browser. If the user has an account, the browser becomes another device of it.
func (u *user) openWeb(options ...chromedp.ExecAllocatorOption) *page {
	u.t.Helper()
	b := newBrowser(u.t, slices.Concat(frugal, options)...)
	if u.id != "" {
		return u.linkTo(b.open)
	}
	p := b.open(sharedWeb.cfg.URL() + "/")
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	return p
}

// linkTo links the browser that open starts to the user's account, from the command line.
func (u *user) linkTo(open func(link string) *page) (p *page) {
	u.t.Helper()
	u.pair(func(link string) {
		p = open(link)
		p.awaits("Add Starling to your home screen")
		p.press("Continue in this browser", "I made this link: add this device")
	})
	p.until(`document.body.dataset.screen === 'main'`)
	return p
}

// pair shows a device link, and waits until the device to which follow gives it has joined.
func (u *user) pair(follow func(link string)) {
	u.t.Helper()
	pairing := u.command("device", "link", "--qr", "--yes", "--json")
	shown, err := pairing.StderrPipe()
	must(u.t, err)
	must(u.t, pairing.Start())
	u.t.Cleanup(func() { _ = pairing.Process.Kill() }) // it has ended, unless the test has failed
	lines := bufio.NewReader(shown)
	first := (&process{lines: lines}).next(u.t)
	link, ok := first["web_link"].(string)
	if !ok {
		u.t.Fatalf("device link: got %v, want a web link", first)
	}
	follow(link)
	rest, _ := io.ReadAll(lines)
	if err := pairing.Wait(); err != nil {
		u.t.Fatalf("device link: %v\n%s", err, rest)
	}
}

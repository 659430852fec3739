package browser

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/proxy/proxytest"
)

// tab opens an address without the checks of open, which expect a single origin.
func (b *browser) tab(url string) *page {
	b.t.Helper()
	ctx, cancel := chromedp.NewContext(b.ctx)
	b.t.Cleanup(cancel)
	p := &page{b, ctx}
	p.do(chromedp.Navigate(url))
	return p
}

func TestServiceWorkerOfAnEarlierProgramGetsNoLaunchCode(t *testing.T) {
	desktopOnly(t, "local server")
	testenv.Long(t)
	needBrowser(t)
	const welcome = `document.body?.innerText.includes('Welcome, Alice')`
	alice, b := newUser(t, "Alice"), newBrowser(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	earlier := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/worker.js" {
			w.Header().Set("Content-Type", "text/javascript")
			_, _ = io.WriteString(w, `onfetch = (e) => e.respondWith(new Response('captured ' + e.request.url));`)
		}
	})}
	go earlier.Serve(l)
	loopback := "http://" + l.Addr().String() + "/"
	eval[bool](b.tab(loopback), `navigator.serviceWorker.register('/worker.js')
		.then(() => navigator.serviceWorker.ready).then(() => true)`)
	must(t, earlier.Close())
	if got := b.tab(loopback).markup(); !strings.Contains(got, "captured") {
		t.Fatalf("got %.100q, want the page of the service worker", got)
	}

	_, port, _ := net.SplitHostPort(l.Addr().String())
	launch := func() (*process, string) {
		ui := alice.start("ui", "--no-open", "--json", "--port", port)
		return ui, ui.next(t)["browser_url"].(string)
	}
	ui, url := launch()
	b.tab(url).until(welcome)
	if squatter, err := net.Listen("tcp", "[::1]:"+port); err == nil {
		squatter.Close()
		t.Error("another program can take the page's port on ::1")
	}
	origin, _, _ := strings.Cut(url, "#")
	ui.stop()
	ui, url = launch()
	if !strings.HasPrefix(url, origin) {
		t.Errorf("got %s, want the origin %s again, which has the browser's permissions", url, origin)
	}
	b.tab(url).until(welcome)

	// The server evicts the worker when the browser checks it for updates, and then sends the tab on.
	if !poll(func() bool { return !strings.Contains(b.tab(loopback+"static/logo.svg").markup(), "captured") }) {
		t.Fatal("the service worker was not evicted")
	}
	p := b.tab(loopback)
	if !poll(func() bool { return p.isAt(origin) }) {
		t.Fatalf("a tab at %s does not reach %s", loopback, origin)
	}
	p.until(welcome)
	ui.stop()
	_, url = launch()
	if strings.HasPrefix(url, origin) {
		t.Errorf("the origin %s is used again after any program could learn it", origin)
	}
}

func (p *page) markup() string { return eval[string](p, "document.documentElement.outerHTML") }

// isAt reports whether the tab has loaded an address. It may be navigating.
func (p *page) isAt(url string) bool {
	at, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](`document.readyState === 'complete' ? location.href : ''`))
	return err == nil && at == url
}

func TestFirstScreenTakesAProxy(t *testing.T) {
	desktopOnly(t, "proxy")
	testenv.Long(t)
	needBrowser(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	server := proxytest.Serve(l, "user:secret", new(net.Dialer).DialContext)
	defer server.Close()
	device := newDevice(t)
	p := device.open()
	p.click("DisclosureTriangle", "Use a proxy or Tor")
	p.fill("Invitation link", shared.cluster.ClusterFile().Link().String())
	p.fill("Proxy", "socks5://user:wrong@"+l.Addr().String())
	p.press("Continue")
	p.sees("authentication failed")
	p.screen("start-proxy")
	p.fill("Proxy", "socks5://user:secret@"+l.Addr().String())
	p.joinCluster()
	if len(server.Targets()) == 0 {
		t.Error("the first contact bypassed the proxy")
	}
	p.click("DisclosureTriangle", "Through socks5://user:xxxxx@"+l.Addr().String())
	p.screen("choose-proxy")
	p.fill("Your name", "Alice")
	p.press("Create account", "Remind me later", "Settings", "Network")
	p.sees("Connected to club", "socks5://user:xxxxx@", "who talks to whom")
	p.screen("network-proxy")
	p.press("Proxy")
	p.fill("Proxy", "off")
	p.press("Save")
	p.sees("None")
	device.eventually("off", "settings", "get", "proxy")
}

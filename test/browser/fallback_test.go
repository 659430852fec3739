package browser

import (
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// launches makes the user's commands record the addresses that they would open in a browser, and returns them.
func (u *user) launches() func() []string {
	if runtime.GOOS == "windows" {
		u.t.Skip("the recorder is a shell script")
	}
	script, record := filepath.Join(u.home, "record"), filepath.Join(u.home, "addresses")
	must(u.t, os.WriteFile(script, []byte("#!/bin/sh\necho \"$1\" >>'"+record+"'\n"), 0o700))
	u.env = []string{"HOME=" + u.home, "BROWSER=" + script}
	return func() []string {
		b, _ := os.ReadFile(record)
		return strings.Fields(string(b))
	}
}

func TestBrowserThatCannotResolveTheNameGetsAFreshPort(t *testing.T) {
	desktopOnly(t, "local server")
	testenv.Long(t)
	needBrowser(t)
	const welcome = `document.body?.innerText.includes('Welcome, Alice')`
	alice := newUser(t, "Alice")
	opened := alice.launches()
	nth := func(n int) string {
		t.Helper()
		if !poll(func() bool { return len(opened()) >= n }) {
			t.Fatalf("got %d windows, want %d", len(opened()), n)
		}
		return opened()[n-1]
	}
	ui := alice.start("ui", "--json")
	usual, err := url.Parse(ui.next(t)["url"].(string))
	must(t, err)
	newBrowser(t).tab(nth(1)).until(welcome)
	time.Sleep(7 * time.Second)
	if n := len(opened()); n != 1 {
		t.Fatalf("got %d windows although the name works, want 1", n)
	}
	ui.stop()

	alice.start("ui", "--json").next(t)
	b := newBrowser(t, chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	eval[bool](b.tab("about:blank"), "location.href = '"+nth(2)+"', true")
	p := b.tab(nth(3))
	p.until(welcome)
	host := eval[string](p, "location.host")
	if !strings.HasPrefix(host, "127.0.0.1:") || host == usual.Host {
		t.Errorf("got the page at %s, want 127.0.0.1 and another port than in %s", host, usual.Host)
	}

	// The next window does not try the name again.
	again := alice.command("ui")
	must(t, again.Start())
	p = b.tab(nth(4))
	p.until(welcome)
	must(t, again.Wait())
	if got := eval[string](p, "location.host"); got != host {
		t.Errorf("got the next window at %s, want %s", got, host)
	}
}

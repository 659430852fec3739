package browser

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webapp"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var builtApp = flag.String("app", "", "test the web app in `DIR` instead of building it")

var app struct {
	once sync.Once
	dir  string
	err  error
}

// appDir builds the web app, once.
func appDir(t testing.TB) string {
	t.Helper()
	setUp(t)
	app.once.Do(func() {
		if app.dir = *builtApp; app.dir == "" {
			app.dir = filepath.Join(shared.dir.Path, "web")
			_, app.err = webapp.Build(context.Background(), webapp.BuildOptions{Out: app.dir, Uncompressed: true})
		}
	})
	must(t, app.err)
	return app.dir
}

// A site is a cluster that serves the web app. Its last node has the app, and the one before it only an endpoint.
type site struct {
	*node.Embedded
	t       testing.TB
	serving int
	web     webgate.Config // of the serving node
}

func newSite(t testing.TB, cfg node.EmbeddedConfig) *site {
	t.Helper()
	dir := appDir(t)
	cfg.Name, cfg.NoOps = "club", true
	cluster, err := node.StartEmbedded(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() { must(t, cluster.Close()) })
	must(t, cluster.SetLimit(t.Context(), "user-invites", 3))
	port := testenv.Ports(t, 2)
	s := &site{cluster, t, cfg.Nodes - 1, webgate.Config{Host: "127.0.0.1", Port: port, AppDir: dir}}
	must(t, s.SetWeb(t.Context(), s.serving, s.web))
	if cfg.Nodes > 1 {
		must(t, s.SetWeb(t.Context(), s.serving-1, webgate.Config{Host: "127.0.0.1", Port: port + 1, NoApp: true}))
	}
	return s
}

// invitation returns a new invitation as a web link.
func (s *site) invitation() string {
	link, err := s.Invite(s.t.Context(), "friend")
	must(s.t, err)
	return directory.WebLink(s.web.URL(), link)
}

// user creates an account with the installed program, from a web link.
func (s *site) user(name string) *user { return invitedUser(s.t, name, s.invitation()) }

const (
	android = "Mozilla/5.0 (Linux; Android 15; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0 Mobile Safari/537.36"
	iPhone  = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 Version/18.5 Safari/604.1"
)

// frugal saves most of a short test's processor time, which the browser would spend on optimizing the app and on
// drawing animations.
var frugal = []chromedp.ExecAllocatorOption{chromedp.Flag("js-flags", "--no-wasm-dynamic-tiering --no-wasm-tier-up"),
	chromedp.Flag("force-prefers-reduced-motion", true)}

// newPhone returns a browser with a touch screen.
func newPhone(t testing.TB, agent string, more ...chromedp.ExecAllocatorOption) *browser {
	return newBrowser(t, append(slices.Concat(frugal, more), chromedp.UserAgent(agent), chromedp.Flag("blink-settings",
		"primaryHoverType=1,availableHoverTypes=1,primaryPointerType=2,availablePointerTypes=2"))...)
}

// visit opens a link on a phone's screen.
func (b *browser) visit(link string) *page {
	b.t.Helper()
	p := b.open(link)
	p.resize(390, 780)
	return p
}

func (p *page) resize(width, height int64) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, height, chromedp.EmulateMobile, chromedp.EmulateTouch))
}

// awaits is like sees for a page that may reload meanwhile, and that may have to compile the app first.
func (p *page) awaits(text string) {
	p.t.Helper()
	quoted, err := json.Marshal(text)
	must(p.t, err)
	p.awaitsTrue("document.body.innerText.includes(" + string(quoted) + ")")
}

// awaitsTrue is awaits for a JavaScript condition.
func (p *page) awaitsTrue(condition string) {
	p.t.Helper()
	holds := func() bool {
		got, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](condition))
		return err == nil && got
	}
	for range 3 {
		if poll(holds) {
			return
		}
	}
	p.fail("never true: %s", condition)
}

// reload starts the app again and waits for a text.
func (p *page) reload(text string) {
	p.t.Helper()
	p.do(chromedp.Reload())
	p.awaits(text)
}

// signUp goes from a visited invitation to the list of chats.
func (p *page) signUp(name string) {
	p.t.Helper()
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.fill("Your name", name)
	p.press("Create account")
	p.awaits("Save your recovery phrase")
	p.press("Remind me later")
}

// invites returns a phone whose user has accepted an invitation of u, with their conversation open.
func (u *user) invites(b *browser, name string) *page {
	u.t.Helper()
	p := b.visit(u.json("invite", "create")["web_link"].(string))
	p.signUp(name)
	u.eventually(name, "contact", "list")
	u.run("send", name, "Welcome aboard")
	p.click("StaticText", "Welcome aboard")
	p.find("textbox", "Message")
	return p
}

// write sends a message with the button, as on a phone.
func (p *page) write(text string) {
	p.t.Helper()
	p.fill("Message", text)
	p.press("Send")
}

// smallTargets lists the visible controls that are too small for a finger or reach beyond the screen. Those inside a
// message can be smaller, because the whole message is a target too.
const smallTargets = `[...(document.querySelector('dialog[open]') || document).querySelectorAll('button, a.icon')]
	.filter((e) => e.checkVisibility({visibilityProperty: true}) && !e.closest('.msg, .staged'))
	.filter((e) => { const r = e.getBoundingClientRect();
		return Math.min(r.width, r.height) < 43.5 || r.right > innerWidth + 1 && !e.closest('.quick'); })
	.map((e) => e.outerHTML.slice(0, 120))`

const shownBanners = `[...document.querySelectorAll('#banners .banner, #update')]
	.filter((e) => e.checkVisibility({visibilityProperty: true})).map((e) => e.innerText)`

// phoneScreen checks that a screen suits the narrowest phone. With -shots, it also saves it in two widths.
func (p *page) phoneScreen(name string) {
	p.t.Helper()
	for _, v := range []struct {
		width, height int64
		theme         string
	}{{430, 860, "dark"}, {360, 720, "light"}} {
		call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: v.theme}, {Name: "prefers-reduced-motion", Value: "reduce"}}})
		p.resize(v.width, v.height)
		eval[bool](p, "new Promise((resolve) => requestAnimationFrame(() => resolve(true)))")
		p.shot(fmt.Sprintf("phone-%s-%d", name, v.width))
	}
	if width := eval[int](p, "document.documentElement.scrollWidth"); width > 360 {
		p.t.Errorf("screen %s is %d pixels wide, want 360", name, width)
	}
	if got := eval[[]string](p, shownBanners); len(got) > 1 {
		p.t.Errorf("screen %s has the banners %q, want at most one", name, got)
	}
	for _, control := range eval[[]string](p, smallTargets) {
		p.t.Errorf("screen %s: too small for a finger, or cut off: %s", name, control)
	}
}

// phoneAndFriend returns a site of one node, Bob with the installed program, and Alice's phone in their conversation.
func phoneAndFriend(t *testing.T) (*site, *user, *page) {
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	bob := s.user("Bob")
	return s, bob, bob.invites(newPhone(t, android), "Alice")
}

// expectedError matches what the browser itself logs when the web app tries a node that a test has stopped, or a copy of
// the program that a test has removed.
var expectedError = regexp.MustCompile(`^WebSocket connection to '\S+` + directory.WebSocketPath + `' failed|ERR_CACHE_MISS`)

package browser

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// visitWith opens a link in a browser that a script has changed.
func (b *browser) visitWith(link, script string) *page {
	b.script = script
	return b.visit(link)
}

func TestInvitationIsNotSpentWhereTheAccountWouldBeLost(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	link := s.invitation() // for one account

	p := newPhone(t, android).visitWith(link, "delete window.WebAssembly")
	p.sees("This browser cannot run Starling", "Missing: WebAssembly")
	p.phoneScreen("unsupported")
	p = newPhone(t, android).visitWith(link,
		"navigator.storage.getDirectory = () => Promise.reject(new DOMException('', 'SecurityError'))")
	p.sees("This is a private tab")
	p.phoneScreen("private")

	// Chromium gives a private tab all features, so the first screen warns of it.
	b := newPhone(t, android)
	private, closePrivate := chromedp.NewContext(b.ctx, chromedp.WithNewBrowserContext())
	defer closePrivate()
	p = &page{b, private}
	p.do(chromedp.Navigate(link))
	p.awaits("a private tab always does")
	p.seesNo("Create account")

	// An iPhone's installed app has storage of its own, so the link is carried there by hand.
	p = newPhone(t, iPhone).visit(link)
	p.sees("First add Starling to your Home Screen", "The host could change this app")
	p.phoneScreen("iphone")
	p.linksToSource()
	eval[bool](p, `navigator.clipboard.writeText = async (text) => window.copied = text; true`)
	p.tap("button", "Copy the link")
	p.until("window.copied")
	copied := eval[string](p, "copied")
	p = newPhone(t, iPhone).visitWith(s.web.URL()+"/",
		"navigator.standalone = true; navigator.clipboard.readText = async () => '"+copied+"'")
	p.awaits("Paste the link")
	p.phoneScreen("paste")
	p.linksToSource()
	p.press("Paste the link")
	p.fill("Your name", "Alice")
	p.press("Create account")
	p.awaits("Save your recovery phrase")
	words := eval[[]string](p, `[...document.querySelectorAll('#start li')].map((word) => word.textContent)`)
	p.press("I have written them down")
	p.sees("Check your copy")
	for _, n := range eval[[]int](p, `[...document.querySelectorAll('#start label')].map((l) => +l.textContent.match(/\d+/))`) {
		p.fill(fmt.Sprint("Word number ", n), words[n-1])
	}
	p.press("Continue")
	p.sees("No chats yet")
	if strings.Contains(p.text(), "it is your only device") {
		t.Error("the storage banner is shown before the offer of notifications, which replaces it")
	}
	p.press("Not now")
	p.sees("it is your only device")
	p.phoneScreen("evictable")
	p.press("Dismiss")
	p.seesNo("it is your only device")
	p.press("Settings", "Network")
	p.linksToSource()
}

// linksToSource checks that the screen leads to the app's source and to the licence texts of its modules.
func (p *page) linksToSource() {
	p.t.Helper()
	p.find("link", "Source code")
	p.find("link", "Licenses")
	texts := eval[string](p, `fetch([...document.links].find((a) => a.text === 'Licenses' && a.offsetParent).href)
		.then((response) => response.text())`)
	for _, want := range []string{"GNU AFFERO GENERAL PUBLIC LICENSE", "filippo.io/age", "google.golang.org/grpc"} {
		if !strings.Contains(texts, want) {
			p.t.Errorf("the licence texts lack %q", want)
		}
	}
}

func TestPhoneIsLinkedByScanningAndFollowsLinks(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 5})
	// Two guards must outlast the crash, because a guard that is a replica can be reached only through another.
	must(t, s.SetWeb(t.Context(), 0, webgate.Config{Host: "127.0.0.1", Port: testenv.Ports(t, 1), NoApp: true}))
	alice, bob, carol := s.user("Alice"), s.user("Bob"), s.user("Carol")
	alice.run("contact", "add", bob.json("account", "show")["web_link"].(string))
	bob.run("contact", "add", alice.id)
	alice.run("send", bob.id, "From before the phone")

	computer := alice.openDesktop()
	computer.press("Settings", "Devices", "Link a phone")
	computer.sees("Waiting for the new device")
	computer.screen("link-phone")
	p := newPhone(t, android).visit(eval[string](computer, `document.querySelector('dialog code').textContent`))
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.sees("This link is not an invitation")
	p.phoneScreen("offer")
	computer.sees("Waiting for the new device")
	p.press("I made this link: add this device")
	p.sees("Confirm on your other device")
	p.phoneScreen("pair")
	computer.sees(eval[string](p, `document.querySelector('.code').textContent`), "Android phone (browser)")
	computer.screen("confirm-phone")
	computer.press("Link device")
	p.sees("From before the phone")
	p.seesNo("it is your only device")
	alice.run("device", "rename", "Android phone (browser)", "Pocket")
	alice.eventually("Pocket (browser)", "device", "list")

	// The app starts and works through the other endpoints while the node that served it is down.
	must(t, s.Crash(s.serving))
	p.reload("From before the phone")
	bob.run("send", alice.id, "Still there?")
	p.click("StaticText", "Still there?")
	p.write("Yes")
	bob.eventually("Yes", "log", alice.id)
	must(t, s.Restart(t.Context(), s.serving))

	open := func(link string) { eval[bool](p, "location.href = '"+link+"', true") }
	open(carol.json("account", "show")["web_link"].(string))
	p.press("Open chat")
	p.write("Hello Carol")
	carol.eventually("Hello Carol", "request", "list")
	bob.run("group", "create", "Walkers", "--public")
	open(regexp.MustCompile(`"web_link":"([^"]+)"`).FindStringSubmatch(bob.run("group", "link", "Walkers", "--json"))[1])
	p.sees("Join this group?")
	p.phoneScreen("join")
	p.press("Join")
	p.write("Hello walkers")
	bob.eventually("Hello walkers", "log", "Walkers")
}

func TestDeviceLinkSentAsAnInvitationIsDeclined(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1})
	computer := s.user("Mallory").openDesktop()
	computer.press("Settings", "Devices", "Link a phone")
	computer.sees("Waiting for the new device")
	p := newPhone(t, android).visit(eval[string](computer, `document.querySelector('dialog code').textContent`))
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.sees("They can then read everything")
	p.keys(kb.Enter) // the button that has the focus declines
	p.find("textbox", "Invitation link")
	p.until(`localStorage.getItem('starling-link') === null`)
	computer.sees("Waiting for the new device")
}

func TestCommandLineLinksAPhoneInAPrivateCluster(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	alice := s.user("Alice")
	alice.run("send", alice.id, "A note from before")
	alice.start("daemon", "run", "--json").next(t) // as the desktop app does all day
	alice.linkTo(newPhone(t, android).visit).sees("A note from before")
}

func TestComputersProfileMovesToAPhone(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	alice, exported := s.user("Alice"), filepath.Join(t.TempDir(), "alice.age")
	alice.run("send", alice.id, "A note from before")
	alice.run("profile", "export", exported, "--passphrase-file", write(t, "passphrase", []byte("battery staple")))
	p := newPhone(t, android).visit(s.web.URL() + "/")
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.importProfile(exported)
	p.sees("A note from before")
	p.press("Settings", "Devices")
	p.sees("Android phone (browser)")
}

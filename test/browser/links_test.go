package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestLinkPreviewIsFetchedByTheSenderAlone(t *testing.T) {
	testenv.Long(t)
	desktopOnly(t, "link previews")
	needBrowser(t)
	alice, bob := friends(t)
	thumbnail := picture(t, "map.png", 300, 300)
	var fetched atomic.Int32
	// Previews refuse loopback addresses, so the site is reached as a proxy.
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/map.png" {
			http.ServeFile(w, r, thumbnail)
			return
		}
		if r.Host == "walks.test" { // the browsers inherit the proxy too
			fetched.Add(1)
		}
		fmt.Fprint(w, `<!doctype html><title>Lake walk &lt;b&gt;12 km&lt;/b&gt;</title>
			<meta name="description" content="An easy loop with a café halfway.">
			<meta property="og:image" content="/map.png">`)
	}))
	defer site.Close()
	t.Setenv("HTTP_PROXY", site.URL)
	t.Setenv("NO_PROXY", "localhost")

	p := alice.open()
	p.press("Bob")
	p.say("Previews are off: http://walks.test/first")
	p.sees("Previews are off")
	p.press("Settings", "Privacy")
	p.click("switch", "Link previews")
	p.press("Bob")
	p.say("Saturday? http://walks.test/lake")
	p.sees("Lake walk <b>12 km</b>", "a café halfway")

	other := bob.open()
	other.press("Alice")
	other.sees("Lake walk <b>12 km</b>")
	other.until(`document.querySelector('.preview img')?.naturalWidth > 0`)
	other.screen("link-preview")
	other.press("Lake walk")
	other.sees("It leads to walks.test")
	other.screen("link-dialog")
	if n := fetched.Load(); n != 1 {
		t.Errorf("the site served %d pages, want 1", n)
	}
}

func TestInvitationMadeInTheBrowserAdmitsAFriend(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	alice := newDevice(t)
	club := ownCluster(t, node.EmbeddedConfig{Name: "club", Nodes: 1, InviteOnly: true})
	first, err := club.Invite(t.Context(), "Alice")
	must(t, err)
	alice.id = alice.json("init", "--name", "Alice", "--invite", first)["account_id"].(string)
	p := alice.open()
	p.screen("small-cluster")
	p.press("Settings", "Invite")
	p.sees("only for people who have an account")
	p.screen("invite-refused")
	p.press("Cancel")

	must(t, club.SetLimit(t.Context(), "user-invites", 1))
	p.press("Network", "How the host lists you")
	p.sees("You may invite friends")
	p.screen("standing")
	p.press("Close", "Profile")
	alice.json("group", "create", "Choir")
	p.press("Invite")
	p.sees("Also into these groups")
	p.screen("invite-groups")
	p.click("checkbox", "Choir")
	p.press("Create link")
	p.find("image", "QR code")
	p.screen("invite")
	link := eval[string](p, `document.querySelector('dialog').innerText.match(/starling:invite\S+/)[0]`)

	friend := newDevice(t).open()
	friend.fill("Invitation link", link)
	friend.press("Continue")
	friend.sees("invites you to", "Choir")
	friend.screen("invited")
	friend.fill("Your name", "Bob")
	friend.press("Create account")
	friend.sees("Save your recovery phrase")
	alice.eventually("Bob", "contact", "list")
	alice.eventually("Bob", "group", "show", "Choir")
}

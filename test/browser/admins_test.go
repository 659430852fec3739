package browser

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// club returns the founder of a group of five, and one of its members.
func club(t *testing.T) (alice, bob *user) {
	alice, bob = friends(t)
	members := []*user{bob, newUser(t, "Carol"), newUser(t, "Dave"), newUser(t, "Eve")}
	alice.run("group", "create", "Club")
	for _, u := range members {
		if u != bob {
			u.run("contact", "add", alice.id)
		}
		alice.run("group", "add", "Club", u.id)
		u.run("sync", "pull")
		u.eventually("you are a member", "group", "show", "Club")
	}
	return alice, bob
}

// narrowScreen is screen for a page that must keep its width.
func (p *page) narrowScreen(name string) {
	p.t.Helper()
	p.settle()
	p.checkNames(name)
	p.audit(name, "clipped")
	p.shot(name)
}

func TestSecondAdminIsChosenAndGetsTheRoleBack(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	alice, bob := club(t)
	p := alice.open()
	p.do(chromedp.EmulateViewport(360, 740))
	p.press("Club")
	p.sees("You are the only admin")
	p.narrowScreen("admins-ask")
	p.press("Choose…", "Make admin")
	p.sees("Choose a member")
	p.click("radio", "Bob")
	p.narrowScreen("admins-choose")
	p.press("Make admin")
	p.seesNo("You are the only admin")
	bob.eventually("you are an admin", "group", "show", "Club")

	words := filepath.Join(t.TempDir(), "words")
	must(t, os.WriteFile(words, []byte(bob.phrase), 0o600))
	phone := newDevice(t)
	phone.run("--cluster", shared.cluster.ClusterFile().Link().String(), "restore", "--no-wait", "--words-file", words)
	phone.start("listen")
	p.press("Approve")
	p.sees("is back as an ordinary member")
	p.narrowScreen("admins-returned")
	p.press("Make admin")
	p.until(`!document.querySelector('.banner [data-do="group.promote"]')`)
}

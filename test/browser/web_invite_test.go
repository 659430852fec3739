package browser

import (
	"testing"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestNewcomerIsToldWhatALinkLacksAndTakesTheNext(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	alice := s.user("Alice")
	alice.run("group", "create", "Choir")
	p := newPhone(t, android).visit(alice.json("group", "link", "Choir")["web_link"].(string))
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.sees("only by invitation", "This link cannot create an account")
	p.phoneScreen("invite-missing")
	p.press("Try anyway")
	p.fill("Your name", "Bob")

	link := alice.json("invite", "create", "--group", "Choir")["web_link"].(string)
	eval[bool](p, "location.href = '"+link+"'; true")
	p.sees("Alice", "invites you to", "Choir")
	p.fill("Your name", "Bob")
	p.press("Create account")
	p.awaits("Save your recovery phrase")
	p.press("Remind me later")
	p.click("StaticText", "Choir")
	p.sees("Alice", "or another admin opens Starling")
	p.phoneScreen("invite-waiting")
	alice.eventually("Bob", "group", "show", "Choir")
	p.find("textbox", "Message")
}

func TestRestoredAccountIsAskedAboutItsInvitation(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	alice, bob := s.user("Alice"), s.user("Bob")
	alice.run("group", "create", "Choir")
	p := newPhone(t, android).visit(alice.json("invite", "create", "--group", "Choir")["web_link"].(string))
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser", "Restore from a recovery phrase")
	p.fill("Recovery phrase", bob.phrase)
	p.click("checkbox", "I have no other device left")
	p.press("Restore")
	p.awaits("Use this link?")
	p.press("Use link")
	alice.eventually("Bob", "group", "show", "Choir")
}

func TestInvitationFromBeforeTheWebEndpointWorksInTheApp(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	cluster, err := node.StartEmbedded(t.Context(), node.EmbeddedConfig{Name: "club", Nodes: 1, InviteOnly: true, NoOps: true})
	must(t, err)
	defer func() { must(t, cluster.Close()) }()
	own, err := cluster.Invite(t.Context(), "founder")
	must(t, err)
	web := webgate.Config{Host: "127.0.0.1", Port: testenv.Ports(t, 1), AppDir: appDir(t)}
	must(t, cluster.SetWeb(t.Context(), 0, web))

	p := newPhone(t, android).visit(directory.WebLink(web.URL(), own))
	p.awaits("Add Starling to your home screen")
	p.press("Continue in this browser")
	p.fill("Your name", "Clara")
	p.press("Create account")
	p.awaits("Save your recovery phrase")
}

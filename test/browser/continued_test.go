package browser

import (
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestPhoneOutlivesItsServer(t *testing.T) {
	testenv.Long(t)
	f, old, bob := newAlice(t)
	f.acceptOffer(old)
	bob.run("group", "create", "family", "Alice")
	old.sees("family")
	bob.eventually("2 members", "group", "show", "family")

	must(t, f.site.Stop(0))
	old.reload("Welcome aboard")
	old.press("Settings", "Network")
	file, err := client.ParseClusterFile(old.saved("link", "Save the server file"))
	must(t, err)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true, Continue: file, PushNetwork: f.service.Network()})
	invitation := s.invitation()

	tapped := newPhone(t, android)
	moved := tapped.visit(invitation)
	moved.awaits("Add Starling to your home screen")
	moved.press("Continue in this browser")
	moved.sees("Already using Starling?")
	moved.seesNo("Create an account")
	moved.phoneScreen("already-using")

	old.press("Use a new server link")
	old.fill("Server link", eval[string](moved, `document.querySelector('#start [data-copy]').dataset.copy`))
	old.press("Continue")
	old.sees("Your server last answered on", "cannot move back")
	old.phoneScreen("new-host")
	old.press("Use link")
	old.sees("Starling is now at", "could replace this app")
	old.phoneScreen("must-move")
	old.press("Cancel", "Back to settings", "Close settings")
	old.click("StaticText", "family")
	old.sees("Waiting for an admin to move")
	old.phoneScreen("stranded")
	bob.run("net", "accept", s.invitation(), "--yes")
	bob.run("send", "family", "All here again")
	old.sees("All here again")
	old.seesNo("Waiting for an admin to move")

	f.closeApp(old)
	for len(f.messages) > 0 {
		<-f.messages
	}
	bob.run("send", "Alice", "From the new host")
	next(f.outside, "push message", f.messages)

	old = f.openApp()
	old.awaits("could replace this app")
	old.phoneScreen("move-banner")
	old.press("Details", "Move now")
	old.sees("Open the new address")
	eval[bool](moved, "location.href = "+eval[string](old, `JSON.stringify(document.querySelector('dialog a').href)`)+", true")
	moved.press("I made this link: add this device")
	moved.sees("Confirm on your other device")
	old.press("Link device")
	moved.sees("From the new host", "All here again")
}

// newHost visits the screens of a cluster that another host continues.
func (tr *tour) newHost() {
	alice, bob := newUser(tr.t, "Алиса"), newUser(tr.t, "Борис")
	alice.run("contact", "add", bob.id)
	group := bob.json("group", "create", "Семья", alice.id)["group_id"].(string)
	alice.run("group", "join", group)
	host, err := node.StartEmbedded(tr.t.Context(), node.EmbeddedConfig{Nodes: 1, NoOps: true, Continue: shared.cluster.ClusterFile()})
	must(tr.t, err)
	tr.t.Cleanup(func() { must(tr.t, host.Close()) })
	link := host.ClusterFile().Link().String()

	p := tr.open(newDevice(tr.t))
	tr.step(p, "cluster")
	p.ask("start.cluster", "link", link)
	tr.step(p, "moved")

	p = tr.open(alice)
	p.until(`document.querySelector('#list .row')`)
	p.ask("cluster.paste", "link", link)
	tr.closeDialog(p, "new-host")
	p.ask("cluster.use", "link", link, "admin", "true")
	p.ask("open", "peer", group)
	tr.check(p, "group-stranded", "#notice .banner")
}

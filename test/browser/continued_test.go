package browser

import (
	"testing"
	"time"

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
	moved.seesNo("Create account")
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

// continueCluster starts a host that continues the shared cluster, and returns its link.
func (tr *tour) continueCluster() string {
	host, err := node.StartEmbedded(tr.t.Context(), node.EmbeddedConfig{Nodes: 1, NoOps: true, Continue: shared.cluster.ClusterFile()})
	must(tr.t, err)
	tr.t.Cleanup(func() { must(tr.t, host.Close()) })
	return host.ClusterFile().Link().String()
}

// newHost visits the screens of a laptop that comes to a continued cluster first, and has missed a change of keys.
func (tr *tour) newHost() {
	phone, bob := newUser(tr.t, "Алиса"), newUser(tr.t, "Борис")
	phone.run("contact", "add", bob.id)
	bob.run("contact", "add", phone.id)
	group := bob.json("group", "create", "Семья", phone.id)["group_id"].(string)
	phone.eventually("Семья", "group", "list")
	bob.eventually("2 members", "group", "show", group)
	phone.run("device", "rename", phone.deviceID(), longLabel)
	laptop := phone.linkNew("Ноутбук")
	laptop.eventually("2 members", "group", "show", group)
	link := tr.continueCluster()

	p := tr.open(newDevice(tr.t))
	tr.step(p, "cluster")
	p.ask("start.cluster", "link", link)
	tr.step(p, "moved")

	laptop.run("net", "accept", link, "--yes")
	p = tr.open(laptop)
	p.until(`document.querySelector('#list .row')`)
	p.ask("open", "peer", group)
	tr.check(p, "group-stranded", "#notice .banner")
	p.ask("page", "name", "devices")
	tr.check(p, "devices-not-moved", `[data-name="revoke"]`)
	p.ask("page")
	phone.linkNew("Планшет") // on the old cluster
	phone.run("send", bob.id, "Привет")
	bob.eventually("Привет", "log", phone.id)
	bob.run("net", "accept", link, "--yes")
	server, _ := bob.serve()
	p.until(`document.querySelector('.banner [data-name="reinstate"]')`)
	p.ask("open", "peer", bob.id)
	p.ask("send", "peer", bob.id, "text", longText)
	tr.banner(p, "behind", `.banner [data-name="reinstate"]`)
	tr.dialog(p, "reinstate")
	p.ask("relink", "phrase", laptop.phrase)
	bob.eventually(longText, "log", phone.id)
	server.stop()
}

// moveGroup moves a group without one of its members, to whom a message then waits on a phone. It returns a function that visits the
// laptop's screens. The app offers to send such a message after a minute, so the rest of the tour comes first.
func (tr *tour) moveGroup() (visit func()) {
	phone, bob, late := newUser(tr.t, "Алиса"), newUser(tr.t, "Борис"), newUser(tr.t, longName)
	for _, other := range []*user{bob, late} {
		phone.run("contact", "add", other.id)
		other.run("contact", "add", phone.id)
	}
	group := phone.json("group", "create", "Семья", bob.id, late.id)["group_id"].(string)
	bob.run("sync", "pull")
	late.run("sync", "pull")
	phone.eventually("3 members", "group", "show", group)
	laptop := phone.linkNew("Ноутбук")
	link := tr.continueCluster()
	for _, u := range []*user{bob, phone} {
		u.run("net", "accept", link, "--yes")
	}
	phone.eventually("moving", "group", "show", group)
	bob.run("sync", "pull")
	server, _ := phone.serve()
	phone.run("send", late.id, longText, "--wait", "queued")
	queued := time.Now()

	p := tr.open(laptop)
	p.until(`document.querySelector('#list .row')`)
	p.ask("cluster.paste", "link", link)
	tr.closeDialog(p, "new-host")
	p.ask("cluster.use", "link", link, "admin", "true")
	laptop.eventually(longText, "log", late.id)
	server.stop()
	return func() {
		time.Sleep(time.Minute - time.Since(queued))
		p.ask("open", "peer", group)
		tr.check(p, "group-moved", "#rows")
		p.ask("panel", "name", "details")
		tr.check(p, "members-not-moved", "#details .panel")
		p.ask("panel")
		p.ask("open", "peer", late.id)
		tr.check(p, "queued-elsewhere", `.problem [data-do="resend"]`)
		eval[bool](p, `document.querySelector('.problem [data-do="resend"]').click(), true`)
		p.until(`!document.querySelector('.problem')`)
	}
}

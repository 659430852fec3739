package browser

import (
	"crypto/rand"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/unixms"
)

// adminInvites returns an invitation that the admin has made with a verb.
func adminInvites(t testing.TB, cluster *node.Embedded, verb admission.Verb, label string, uses int) string {
	link, change, err := admission.NewLink(rand.Reader, cluster.ClusterFile().Link(), label, uint16(uses), unixms.Of(time.Now().Add(time.Hour)))
	must(t, err)
	change.Verb = verb
	must(t, cluster.ChangeRoster(t.Context(), change))
	return link.Text()
}

// invitedUser creates an account with the installed program.
func invitedUser(t testing.TB, name, invitation string) *user {
	u := newDevice(t)
	made := u.json("init", "--name", name, "--invite", invitation, "--yes")
	u.id, u.phrase = made["account_id"].(string), made["recovery_phrase"].(string)
	return u
}

func TestHostRunsTheClubFromHerPhone(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 4})
	must(t, s.SetLimit(t.Context(), "invite-only", 1))
	swarmtest.Crowd(t, adminInvites(t, s.Embedded, admission.Invite, "<b>crowd</b>", 2000), 2000, new(net.Dialer).DialContext)
	p := newPhone(t, android).visit(s.invitation())
	p.resize(360, 740)
	p.signUp("Alice")
	p.press("Settings")
	p.find("button", "Network")
	p.seesNo("Server")
	p.back()
	r, err := s.Roster(t.Context())
	must(t, err)
	alice := r.Users[slices.IndexFunc(r.Users, func(u admission.User) bool { return u.Label == "friend" })]
	must(t, s.ChangeRoster(t.Context(), admission.AppointUser(alice, true, unixms.Of(time.Now()))))

	p.ask("group.create", "name", "Choir")
	p.click("StaticText", "Choir")
	// A guard that is no signer learns of the appointment some seconds later.
	if !poll(func() bool {
		// This waits for the answer, because a form that opened later would replace the one that is filled in.
		eval[string](p, `import('/static/socket.js').then((s) => s.request('invite', {peer: s.tab.state.peer}))`)
		return eval[bool](p, `Boolean(document.querySelector('dialog [name="ask"]'))`)
	}) {
		p.fail("the form is not a steward's")
	}
	p.fill("Number of people", "3")
	p.fill("Label (the host sees it too)", "flyer")
	p.phoneScreen("steward-invite")
	p.press("Create link")
	p.sees("Whoever uses it", "Used: 0 of 3")
	flyer := eval[string](p, `document.querySelector('dialog [data-copy]').dataset.copy`)
	p.press("Close")
	newcomer := newPhone(t, android).visit(flyer)
	newcomer.resize(360, 740)
	newcomer.awaits("Add Starling to your home screen")
	newcomer.press("Continue in this browser")
	newcomer.sees("tie your account to your IP address")
	newcomer.phoneScreen("steward-warning")
	newcomer.fill("Your name", "Maria")
	if eval[bool](newcomer, `document.querySelector('[name="tell"]').checked`) {
		t.Error("the steward's question is answered before the user has read it")
	}
	newcomer.click("checkbox", "Tell the person who invited me")
	newcomer.press("Create account")
	newcomer.awaits("Save your recovery phrase")
	newcomer.press("Remind me later")
	bob := invitedUser(t, "Bob", flyer)
	bob.eventually("3 members", "group", "show", "Choir")
	bob.run("send", "Choir", "Buy my coins")

	p.sees("Buy my coins")
	p.press("Bob", "Remove from the server…")
	p.sees("Invited by Alice", "Also remove them from")
	p.phoneScreen("steward-remove")
	p.press("Remove")
	p.sees("was removed from the server")
	if !poll(func() bool { return bob.command("sync", "pull").Run() != nil }) {
		t.Fatal("Bob can still use the server")
	}
	newcomer.click("StaticText", "Choir")
	newcomer.sees("Alice removed Bob")

	p.back()
	p.press("Settings", "Server")
	p.sees("2002 users", "Space left", "Maria", "Removed", "<b>crowd</b>-")
	p.phoneScreen("steward-page")
	eval[bool](p, `document.querySelector('#page .scroll').scrollTop = 1e6, true`)
	p.until(`document.querySelectorAll('[data-name="user"]').length > 60`)
	p.fill("Search users", "flyer")
	p.until(`document.querySelectorAll('[data-name="user"]').length === 2`)
	p.click("StaticText", "Bob")
	p.phoneScreen("steward-user")
	p.press("Undo the removal")
	p.sees("can use the server again")
	bob.eventually("", "sync", "pull")
	p.click("StaticText", "Maria")
	p.press("Let them invite")
	p.sees("Can invite")
	p.back()
	p.back()

	must(t, s.Stop(0))
	p.awaits("The server has a new problem")
	p.phoneScreen("steward-banner")
	p.press("Details")
	p.sees("3 of 4", "On the server, run:", "swarmd node show")
	p.phoneScreen("steward-problem")
	p.back()
	p.seesNo("The server has a new problem")
	newcomer.seesNo("problem")
}

// runServer shows a steward's screens, on a cluster that has a problem.
func (tr *tour) runServer() {
	cluster, err := node.StartEmbedded(tr.t.Context(), node.EmbeddedConfig{Name: "club", Nodes: 4, NoOps: true})
	must(tr.t, err)
	defer cluster.Close()
	must(tr.t, cluster.SetLimit(tr.t.Context(), "invite-only", 1))
	alice := invitedUser(tr.t, "Алиса", adminInvites(tr.t, cluster, admission.InviteSteward, "хозяйка", 1))
	group := alice.json("group", "create", "Хор")["group_id"].(string)
	flyer := alice.json("invite", "create", "--label", longLabel[:40], "--group", group, "--uses", "2")["link"].(string)
	bob := invitedUser(tr.t, longName, flyer)
	id := bob.json("invite", "status")["id"].(string)

	p := tr.open(newDevice(tr.t))
	tr.step(p, "cluster")
	p.ask("start.cluster", "link", flyer)
	tr.step(p, "choose")
	p.close()

	alice.eventually(longName, "steward", "users", "--json")
	must(tr.t, cluster.Stop(3))
	p = tr.open(alice)
	tr.banner(p, "server-problem", `.banner [data-do="steward.seen"]`)
	p.ask("open", "peer", group)
	p.ask("invite")
	tr.check(p, "invite-asking", `dialog [name="ask"]`)
	tr.dialog(p, "user-unknown", "member", bob.id)
	p.ask("steward.member", "member", bob.id)
	tr.closeDialog(p, "user-remove")
	p.ask("page", "name", "server")
	tr.check(p, "page-server", `[data-name="user"]`)
	tr.dialog(p, "user", "id", id)
	p.close()
}

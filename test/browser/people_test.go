package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestPeopleAreNotConfused(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	carol, stranger := newUser(t, "Carol"), newUser(t, "Stranger")
	p := alice.open() // each device notes the renames that it sees
	p.sees("hello")
	name := "bob" + bob.id[2:10]
	bob.run("account", "rename", name)
	bob.run("send", alice.id, "I have a new name")
	stranger.run("name", "claim", name)
	alice.run("contact", "add", carol.id)
	carol.run("contact", "add", alice.id)
	carol.run("send", alice.id, "Carol here")
	p.sees("Carol here", "I have a new name")

	// A contact's name is not looked up as a username, in a chat or in a group.
	p.press("New chat")
	p.fill("Username, link or account ID", strings.ToUpper(name))
	p.keys(kb.Enter)
	p.sees("“Bob” changed their name to “" + name + "”")
	p.say("for the real one")
	bob.eventually("for the real one", "log")
	p.press("New chat", "New group")
	p.fill("Group name", "Trio")
	p.fill("Other people", name+", Dora")
	p.press("Create group")
	p.sees("No contact is called “Dora”")
	p.fill("Other people", name+", Carol")
	p.press("Create group")
	bob.eventually("Trio", "group", "list")
	carol.eventually(`"status":"joined"`, "group", "list", "--json")
	if got := stranger.run("conv", "list", "--json"); strings.Contains(got, "Trio") || strings.Contains(got, alice.id) {
		t.Errorf("the holder of the username has a conversation: %s", got)
	}

	imitation := strings.Replace(name, "o", "0", 1)
	carol.run("account", "rename", imitation)
	carol.run("send", "Trio", "trust me")
	p.sees("“Carol” changed their name to “"+imitation+"”", imitation+" (was Carol, "+carol.id[:10],
		name+" (was Bob, "+bob.id[:10])
	p.screen("namesakes")
	p.press("New chat")
	p.fill("Username, link or account ID", name)
	p.keys(kb.Enter)
	p.sees("Several of your contacts")
	p.keys(kb.Escape)

	alice.run("contact", "nick", bob.id, "Robert")
	p.press("Robert")
	bob.run("conv", "expire", alice.id, "1d")
	p.sees("Robert set messages to disappear after 1 day")
	bob.run("conv", "expire", alice.id, "off")
	p.sees("Robert turned off disappearing messages")
	alice.run("conv", "clear", bob.id)
	p.seesNo("Robert turned off")
}

package browser

import (
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestMembersBecomeContactsAndTheirGroupCallRings(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	wav, _ := recordSpeech(t)
	alice, bob := friends(t)
	carol, dmitri := newUser(t, "Carol"), newUser(t, "Dmitri")
	group := bob.json("group", "create", "Familie Weber")["group_id"].(string)
	for _, u := range []*user{alice, carol, dmitri} {
		u.run("contact", "add", bob.id)
		bob.run("group", "add", group, u.id)
		u.eventually(`"status":"joined"`, "group", "list", "--json")
		u.run("send", group, "hello")
	}
	a := alice.phone(wav, "Familie Weber")
	a.resize(360, 740)
	fitsInGerman := func(name string) {
		alice.run("settings", "set", "language", "de")
		a.until(`document.documentElement.lang === 'de'`)
		a.settle()
		a.shot(name)
		a.audit(name, "clipped")
		alice.run("settings", "set", "language", "en")
		a.until(`document.documentElement.lang === 'en'`)
	}

	carol.start("call", "start", alice.id, "--in", wav)
	a.press("Back to chats", "Message requests", "Carol")
	a.sees("Missed voice call", "call you and write to you")
	a.seesNo("Call back")
	fitsInGerman("fellow-call")
	a.press("Accept", "Call back")
	a.connected()
	a.press("Hang up")

	a.ask("open", "peer", group)
	a.press("Chat menu", "Details")
	a.sees("Save members as contacts")
	fitsInGerman("fellow-details")
	a.press("Save members as contacts")
	a.find("checkbox", "Dmitri")
	fitsInGerman("fellow-contacts")
	a.press("Save")
	a.sees("Contacts added")
	a.seesNo("Save members as contacts")
	a.press("Close details")

	dmitri.serve() // holds the profile beyond the end of the call
	dmitri.start("call", "start", group, "--out", t.TempDir()+"/heard.ogg")
	a.sees("Incoming voice call")
	fitsInGerman("fellow-ringing")
	a.press("Decline")
	a.seesNo("Incoming voice call")
	a.sees("In a call:")
	dmitri.run("call", "hangup")
	a.seesNo("In a call:")

	bob.start("call", "start", group, "--out", t.TempDir()+"/heard.ogg")
	a.press("Answer")
	a.until(`connections.some((c) => c.connectionState === 'connected')`)
}

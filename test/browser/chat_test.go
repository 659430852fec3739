package browser

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestMessagesAreRepliedToChangedAndForwarded(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	a, b := alice.open(), bob.open()
	a.press("Bob")
	b.press("Alice")
	a.fill("Message", "typing this")
	b.find("image", "Alice is typing")

	a.menuOf("hello")
	a.screen("message-menu")
	a.press("Reply")
	a.sees("Reply to Bob")
	a.screen("reply")
	a.say("a replly")
	b.find("button", "You hello")
	a.find("image", "Read")
	a.keys(kb.ArrowUp)
	a.sees("Edit message")
	a.say("a reply")
	b.sees("a reply", "edited")

	b.menuOf("a reply")
	b.press("React with 👍")
	a.find("button", "👍 from Bob")
	a.menuOf("a reply")
	a.press("More reactions")
	a.screen("emoji")
	a.fill("Search emoji", "party popper")
	a.press("party popper")
	b.find("button", "🎉 from Alice")
	b.press("👍 from You")
	a.seesNo("👍")

	a.menuOf("a reply")
	a.press("Info")
	a.sees("Delivered")
	a.screen("info")
	a.press("Close")
	a.menuOf("hi")
	a.press("Forward…")
	a.click("checkbox", "Note to self")
	a.screen("forward")
	a.press("Forward")
	alice.eventually("me: hi", "log", "me")

	a.menuOf("a reply")
	a.press("Delete…")
	a.screen("delete")
	a.press("Delete for everyone")
	b.sees("This message was deleted")
	b.seesNo("a reply")

	a.fill("Message", "happy birthday")
	a.press("Send later")
	a.screen("later")
	a.press("Schedule")
	a.sees("Tomorrow at 9:00")
	alice.eventually("happy birthday", "schedule", "list")
	a.press("Cancel")
	a.seesNo("happy birthday")

	a.press("Chat menu", "Disappearing messages…")
	a.click("radio", "1 day after sending")
	a.screen("timer")
	a.press("Set timer")
	b.sees("1 day")
	bob.run("send", alice.id, "gone soon", "--expire", "10s")
	a.menuOf("gone soon")
	a.press("Reply")
	a.say("quoting it")
	a.seesNo("gone soon")
}

func TestListSettingsAndTrust(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	carol, dave := newUser(t, "Carol"), newUser(t, "Dave")
	carol.run("send", alice.id, "may I write?")
	dave.run("send", alice.id, "buy now")
	p := alice.open()
	p.press("Message requests", "Dave", "Block", "Carol", "Accept")
	p.say("you may")
	carol.eventually("you may", "log")
	p.press("Back to all chats", "Bob")
	p.fill("Message", "a draft")
	p.press("Carol")
	p.sees("Draft: a draft")

	p.press("Chat menu", "Pin chat", "Chat menu", "Mute…", "Mute for 8 hours")
	p.find("image", "Pinned")
	p.find("image", "Muted")
	p.press("Chat menu", "Mark as unread")
	p.find("image", "Marked unread")
	p.press("Bob")
	p.until(`document.getElementById('text').value === 'a draft'`)
	p.press("Chat menu", "Archive", "Archived", "Bob", "Chat menu", "Details", "Nickname")
	p.fill("Only you see it", "Robert")
	p.press("Save", "Safety number")
	p.sees(bob.json("contact", "verify", alice.id)["safety_number"].(string)[:5])
	p.screen("safety")
	p.press("Mark as verified")
	p.sees("Robert", "Verified")
	p.screen("contact")

	p.fill("Search", "MAY")
	p.sees("may I write?", "you may")
	p.screen("search")
	p.keys(kb.Escape)
	p.press("Search in this chat")
	p.keys("may")
	p.sees("Not found")
	p.keys(kb.Escape)

	p.press("Settings", "Claim a username")
	p.fill("Username", "alice-"+alice.id[2:10])
	p.press("Claim")
	p.sees("People you write to see it")
	p.screen("profile")
	p.press("My link and QR code")
	p.sees("starling:" + alice.id)
	p.screen("my-link")
	p.press("Close", "Privacy")
	p.sees("Dave")
	p.click("switch", "Read receipts")
	alice.eventually("off", "settings", "get", "receipts")
	p.screen("privacy")
	p.press("Unblock")
	p.sees("Nobody is blocked")
	p.press("Network")
	p.sees("Connected to club", "Entry server")
	p.screen("network")
	p.press("Appearance")
	p.screen("appearance")
	p.click("radio", "Dark")
	p.until(`getComputedStyle(document.documentElement).colorScheme === 'dark'`)
}

func TestGroupsAreManaged(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	a, carol := alice.open(), newUser(t, "Carol")
	a.sees("hello")
	b, c := bob.open(), carol.open()
	a.press("New chat", "New group")
	a.fill("Group name", "Book club")
	a.click("checkbox", "Bob")
	a.screen("new-group")
	a.press("Create group")
	a.sees("2 members")
	a.fill("Message", "welcome @b")
	a.find("option", "Bob")
	a.screen("mention")
	a.keys(kb.Enter)
	a.keys(kb.Enter)
	b.find("image", "You were mentioned")
	b.press("Book club")
	b.say("chapter three tonight")
	a.menuOf("chapter three tonight")
	a.press("Pin")
	b.sees("Pinned message")

	a.press("Chat menu", "Details", "Name, description and picture")
	a.fill("Description", "Thursdays at eight")
	a.press("Save", "Invite")
	a.screen("links")
	a.press("Create link")
	a.find("image", "QR code")
	link := eval[string](a, `document.querySelector('dialog code').textContent`)
	a.screen("share")
	a.press("Close")
	c.press("New chat")
	c.fill("Username, link or account ID", link)
	c.press("Find")
	c.sees("invites you to")
	c.press("Use link")
	c.say("I am in")
	a.sees("I am in", "3 members")

	a.press("Carol")
	a.screen("member")
	a.press("Make moderator")
	a.sees("Moderator")
	a.press("Carol Moderator", "Remove or ban…", "Ban")
	a.sees("Banned")
	c.sees("You are no longer in this group")
	a.press("Invite back")
	c.seesNo("You are no longer in this group") // the invitation has made Alice her contact
	c.say("back again")
	a.sees("back again")

	a.seesNo("Clear mailbox") // it is nearly empty
	a.ask("dialog", "name", "clear-mailbox")
	a.sees("Everyone keeps the messages that they have")
	a.screen("clear-mailbox")
	a.press("Clear mailbox")
	a.seesNo("Everyone keeps the messages that they have")
	c.say("after the clearing")
	a.sees("after the clearing", "back again")

	// A member who has restored the account from its phrase needs an admin's approval.
	restored := newDevice(t)
	cmd := restored.command("--cluster", filepath.Join(shared.cluster.Dir(), "cluster.json"), "restore",
		"--no-wait",
		"--words-file", "-")
	cmd.Stdin = strings.NewReader(bob.phrase)
	must(t, cmd.Run())
	restored.start("listen", "--json")
	time.Sleep(time.Minute) // a new device first waits for the account's other devices to hand over the keys
	a.sees("asks to return")
	a.screen("approval")
	a.press("Approve")
	a.seesNo("asks to return")

	c.press("Chat menu", "Details", "Leave group", "Leave")
	c.sees("You left this group")
}

func TestEverythingWorksByKeyboard(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	p.sees("hello")
	focused := func(selector string) {
		t.Helper()
		p.until("document.activeElement.matches('" + selector + "')")
	}
	// Profile, new chat, settings, search, the list. The web app's offer of notifications comes before them.
	for i := 0; i < 10 && !eval[bool](p, `document.activeElement.matches('.row')`); i++ {
		p.keys(kb.Tab)
	}
	focused(".row")
	p.keys(kb.Enter)
	focused("#text")
	p.keys("by keyboard")
	p.keys(kb.Enter)
	bob.eventually("by keyboard", "log")
	for range 4 { // attach, the last message's two buttons, the message
		p.keys(kb.Tab, kb.ModifierShift)
	}
	focused(".msg.mine")
	p.keys(kb.ArrowUp)
	p.keys(kb.Enter)
	focused(".menu button")
	p.keys(kb.ArrowRight)
	p.keys(kb.Enter)
	p.find("button", "❤️ from You")
	focused(".msg")
	p.keys("?")
	p.sees("Keyboard shortcuts")
	p.screen("keys")
	p.keys(kb.Escape)
	p.seesNo("Keyboard shortcuts")
	p.keys("k", kb.ModifierCtrl)
	focused("#search")
}

func TestTwoTabsAndADaemonStayInStep(t *testing.T) {
	testenv.Long(t)
	desktopOnly(t, "daemon, and runs in one tab")
	needBrowser(t)
	alice, bob := friends(t)
	alice.start("daemon", "run", "--json").next(t)
	_, url := alice.serve()
	first := newBrowser(t).open(url)
	first.press("Bob")
	second := first.open(url[:strings.Index(url, "#")])
	second.press("Bob")
	second.say("from the second tab")
	first.sees("from the second tab")
	bob.run("send", alice.id, "to both")
	first.sees("to both")
	second.sees("to both")
	second.press("Chat menu", "Pin chat")
	first.find("image", "Pinned")
}

func TestOfflineReadsSearchesAndQueues(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	cluster := ownCluster(t, node.EmbeddedConfig{Nodes: 3})
	alice, bob := newDevice(t), newDevice(t)
	for _, u := range []*user{alice, bob} {
		u.id = u.json("--cluster", filepath.Join(cluster.Dir(), "cluster.json"), "init", "--name",
			"Kim")["account_id"].(string)
	}
	alice.run("send", bob.id, "before the outage")
	bob.run("send", alice.id, "-f", picture(t, "far.png", 600, 400))
	alice.eventually("far.png", "log", bob.id)
	var p *page
	if *webMode { // linking needs the cluster
		p = alice.open()
		p.sees("Photo")
	}
	for i := range 3 {
		cluster.Stop(t, i)
	}
	if *webMode {
		p.reload("Photo")
	} else {
		p = alice.open()
	}
	p.sees("You are offline") // its banner moves the list
	p.fill("Search", "outage")
	p.click("StaticText", "before the")
	p.press("Picture far.png")
	if !*webMode { // the web app downloads files as they arrive
		p.sees("not on this device yet")
	}
	p.screen("offline-file")
	p.keys(kb.Escape)
	p.say("during the outage")
	p.find("image", "Sending")
	p.screen("offline")
	for i := range 3 {
		go func() { _ = cluster.Embedded.Restart(t.Context(), i) }() // each waits for the others
	}
	p.seesNo("You are offline")
	bob.eventually("during the outage", "log")

	if *webMode {
		return // the rest needs a command on the page's own device
	}
	// A message that fails says why, and can be retried.
	carol := newUser(t, "Carol") // of another cluster
	_ = alice.command("send", carol.id, "to nobody").Run()
	p.keys(kb.Escape)
	p.click("StaticText", "to nobody")
	p.sees("Not sent")
	p.screen("failed")
	p.press("Retry")
}

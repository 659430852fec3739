package browser

import (
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestPhoneGoesFromALinkToAFirstMessage is the web app's main story, on a private cluster of one node.
func TestPhoneGoesFromALinkToAFirstMessage(t *testing.T) {
	testenv.Extended(t)
	needBrowser(t)
	s := newSite(t, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})
	bob := s.user("Bob")
	bob.start("daemon", "run", "--json").next(t)
	p := newPhone(t, android).visit(bob.json("invite", "create")["web_link"].(string))
	p.awaits("Add Starling to your home screen")
	p.sees("The host could change this app to read your messages")
	if got := eval[string](p, "location.href"); got != s.web.URL()+"/" {
		t.Errorf("the address is %s, want it without the invitation", got)
	}
	p.phoneScreen("install")
	p.press("Continue in this browser")
	p.sees("You are joining club")
	p.phoneScreen("choose")
	p.fill("Your name", "Alice")
	p.phoneScreen("name")
	p.press("Create account")
	p.awaits("Save your recovery phrase")
	p.until(`document.querySelector('#start h1').getBoundingClientRect().top >= 0`)
	p.phoneScreen("phrase")
	p.press("Remind me later")
	p.press("Not now")
	p.sees("Save it now")

	bob.eventually("Alice", "contact", "list")
	bob.run("send", "Alice", "Hello Alice", "-f", picture(t, "view.png", 900, 500))
	p.sees("Hello Alice")
	p.phoneScreen("list")
	p.press("Bob")
	p.until(`document.querySelector('.picture img')?.naturalWidth === 900`)
	p.seesNo("it is your only device")
	p.seesNo("Save your recovery phrase")
	p.write("Hello Bob")
	bob.eventually("Hello Bob", "log", "Alice")
	p.find("image", "Delivered")
	p.phoneScreen("chat")

	// The app and the history are on the phone, and a message waits for the connection.
	must(t, s.Stop(s.serving))
	p.do(chromedp.Navigate(s.web.URL()))
	p.awaits("Hello Bob")
	p.press("Bob")
	p.write("Written offline")
	p.sees("You are offline")
	p.phoneScreen("offline")
	must(t, s.Restart(t.Context(), s.serving))
	bob.eventually("Written offline", "log", "Alice")
}

package browser

import (
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestDemoOpensTwoPeople(t *testing.T) {
	desktopOnly(t, "launcher")
	testenv.Long(t)
	needBrowser(t)
	demo, b := newDevice(t).start("demo", "--ui", "--no-open", "--json"), newBrowser(t)
	urls := map[any]string{}
	for range 2 {
		line := demo.next(t)
		urls[line["profile"]] = line["url"].(string)
	}
	alice := b.open(urls["alice"])
	alice.sees("Welcome, Alice", "Message requests")
	alice.screen("welcome")
	alice.press("Bob")
	alice.sees("Just in time for sunset")
	alice.say("Perfect, see you at the station")
	bob := newBrowser(t).open(urls["bob"])
	bob.press("Alice")
	bob.sees("Perfect, see you at the station")
	alice.find("image", "Read")
	alice.screen("chat")
	alice.press("Saturday hike", "Chat menu")
	alice.screen("chat-menu")
	alice.press("Details")
	alice.screen("group")
	alice.press("Close details", "Message requests", "Erin")
	alice.screen("request")
}

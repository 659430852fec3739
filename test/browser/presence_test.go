package browser

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// recordNotifications replaces the browser's notifications by the list window.notified.
const recordNotifications = `window.notified = [];
	Object.defineProperty(Notification, 'permission', {get: () => 'granted'});
	import('/static/transport.js').then(({transport}) => {
		transport.notify = (title, {body}) => (notified.push(body), () => {});
	}).then(() => true)`

func TestUnattendedWindowReadsNothing(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	alice, bob := friends(t)
	p := alice.open()
	eval[bool](p, recordNotifications)
	p.press("Bob")
	bob.run("send", alice.id, "while she looks")
	p.sees("while she looks")
	bob.eventually(`"read"`, "--json", "log", alice.id, "-n", "1") // the title may not have counted it yet
	p.until(`document.title === 'Starling'`)
	if got := eval[int](p, "notified.length"); got != 0 {
		t.Errorf("got %d notifications in front of the user, want 0", got)
	}

	// A minute passes. The page notices that within a second.
	eval[bool](p, `{ const now = Date.now; Date.now = () => now() + 60000; }
		new Promise((resolve) => setTimeout(resolve, 1500, true))`)
	p.settle()
	bob.run("send", alice.id, "while she is away", "--expire", "5s:read")
	p.sees("while she is away")
	p.until(`notified.includes('New message')`)
	eval[bool](p, `dispatchEvent(new Event('focus')), dispatchEvent(new Event('keydown'))`)
	time.Sleep(7 * time.Second) // a timer that had started would run out
	if !strings.Contains(p.text(), "while she is away") || eval[string](p, "document.title") != "Starling (1)" {
		p.fail("the message was read")
	}

	for _, x := range []float64{600, 620} {
		call(p, input.DispatchMouseEvent, input.DispatchMouseEventParams{Type: "mouseMoved", X: x, Y: 300})
	}
	p.until(`document.title === 'Starling'`)
	p.seesNo("while she is away")
}

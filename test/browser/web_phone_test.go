package browser

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/dom"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// touch puts a finger on a control and returns a function that moves it from there, or lifts it for no arguments.
func (p *page) touch(role, name string) (finger func(by ...float64)) {
	p.t.Helper()
	id := p.find(role, name)
	call(p, dom.ScrollIntoViewIfNeeded, dom.ScrollIntoViewIfNeededParams{BackendNodeID: id})
	q := call(p, dom.GetContentQuads, dom.GetContentQuadsParams{BackendNodeID: id}).Quads[0]
	x, y := (q[0]+q[4])/2, (q[1]+q[5])/2
	send := func(kind input.DispatchTouchEventType, points ...*input.TouchPoint) {
		call(p, input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: kind,
			TouchPoints: append([]*input.TouchPoint{}, points...)})
	}
	send("touchStart", &input.TouchPoint{X: x, Y: y})
	return func(by ...float64) {
		if len(by) == 0 {
			send("touchEnd")
		} else {
			send("touchMove", &input.TouchPoint{X: x + by[0], Y: y + by[1]})
		}
	}
}

// tap is a click that does not wait for the client, which may not be running.
func (p *page) tap(role, name string) {
	p.t.Helper()
	q := call(p, dom.GetContentQuads, dom.GetContentQuadsParams{BackendNodeID: p.find(role, name)}).Quads[0]
	p.do(chromedp.MouseClickXY((q[0]+q[4])/2, (q[1]+q[5])/2))
}

func (p *page) back() { eval[bool](p, "history.back(), true") }

func TestPhoneGestures(t *testing.T) {
	testenv.Long(t)
	_, bob, p := phoneAndFriend(t)
	finger := p.touch("StaticText", "Welcome aboard")
	p.find("dialog", "Message menu")
	finger()
	p.phoneScreen("message-menu")
	p.back()
	p.until(`!document.querySelector('dialog')`)

	finger = p.touch("StaticText", "Welcome aboard")
	finger(40, 2)
	finger(90, 4)
	p.shot("phone-swipe")
	finger()
	p.sees("Reply to Bob")
	p.until(`document.activeElement.id === 'text'`)
	p.until(`document.activeElement.autocomplete !== 'off'`) // Android would suggest no words
	p.fill("Message", "Two")
	p.keys(kb.Enter)
	call(p, input.InsertText, input.InsertTextParams{Text: "lines"})
	p.resize(360, 400) // as with the keyboard
	p.until(`document.querySelector('#composer').getBoundingClientRect().bottom <= 400`)
	p.shot("phone-keyboard")
	p.press("Send")
	p.until(`document.activeElement.id === 'text' && document.querySelector('.mine .quote')`)
	bob.eventually(`"Two\nlines"`, "log", "Alice", "--json")

	p.resize(360, 720)
	p.back()
	p.until(`document.body.dataset.pane === 'list'`)
	finger = p.touch("button", "Bob")
	p.find("dialog", "Chat menu")
	finger()
	p.phoneScreen("chat-menu")
	p.back()
	p.until(`!document.querySelector('dialog')`)
	p.press("Bob")
	if eval[bool](p, `document.activeElement.id === 'text'`) {
		t.Error("opening a chat brings up the keyboard")
	}
}

func TestPhoneSendsAndSavesFiles(t *testing.T) {
	testenv.Long(t)
	_, bob, p := phoneAndFriend(t)
	large := make([]byte, 5<<20)
	rand.Read(large)
	p.press("Attach", "Take a picture")
	p.until(`document.querySelector('#picker').getAttribute('capture')`)
	p.attach(picture(t, "camera.png", 1200, 900))
	p.press("Attach", "Attach files")
	p.attach(write(t, "größe #1.bin", large))
	p.phoneScreen("staged")
	p.write("two files")
	bob.eventually("größe #1.bin", "attachment", "list", "Alice")
	dir := t.TempDir()
	bob.run("attachment", "save-all", "Alice", "--out", dir)
	if got, _ := os.ReadFile(filepath.Join(dir, "größe #1.bin")); !bytes.Equal(got, large) {
		t.Errorf("the computer has %d other bytes than the phone sent", len(got))
	}
	p.press("Picture camera.png")
	p.until(`document.querySelector('dialog img')?.naturalWidth`)
	p.phoneScreen("viewer")
	p.back()

	p.press("Record a voice message")
	p.sees("0:01")
	p.phoneScreen("recording")
	p.press("Send the voice message")
	bob.eventually(".ogg", "attachment", "list", "Alice")
	p.press("Play voice message")
	p.find("button", "Pause voice message")

	// Someone else's page is saved, and never shown.
	hostile := []byte("<script>localStorage.ran = 1</script>")
	bob.run("send", "Alice", "-f", write(t, "größe #2.html", hostile))
	downloads := t.TempDir()
	call(p, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: downloads})
	p.click("StaticText", "größe #2.html")
	if !poll(func() bool {
		got, _ := os.ReadFile(filepath.Join(downloads, "größe #2.html"))
		return bytes.Equal(got, hostile)
	}) {
		p.fail("the file was not saved")
	}
	p.phoneScreen("files")
	url := eval[string](p, `[...document.querySelectorAll('a.doc')].pop().href.replace('/save/', '/file/')`)
	other, closeOther := chromedp.NewContext(p.browser.ctx)
	defer closeOther()
	_ = chromedp.Do(other, chromedp.Navigate(url)) // it fails with the status 404
	if eval[bool](p, `'ran' in localStorage`) {
		t.Error("a received page has run in the app's origin")
	}
}

func TestPhoneHasTheOtherFeatures(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	must(t, s.SetLimit(t.Context(), "name-stamp-bits", 19)) // quick, but enough for the second worker
	bob.start("daemon", "run", "--json").next(t)
	bob.start("call", "start", "Alice", "--out", filepath.Join(t.TempDir(), "heard.pcm"))
	p.sees("Incoming voice call")
	p.phoneScreen("ringing")
	bob.run("call", "hangup")
	p.sees("Missed")

	p.press("Emoji")
	p.phoneScreen("emoji")
	p.back()
	p.press("Chat menu", "Details")
	p.phoneScreen("details")
	p.back()
	p.until(`document.body.dataset.panel === 'false'`)
	p.back()
	p.fill("Search", "aboard")
	p.sees("Welcome aboard")
	p.phoneScreen("search")
	p.fill("Search", "")
	p.press("New chat")
	p.phoneScreen("new-chat")
	p.press("New group")
	p.fill("Group name", "Walkers")
	p.click("checkbox", "Bob")
	p.phoneScreen("new-group")
	p.press("Create group")
	p.write("Hello walkers")
	bob.eventually("Walkers", "group", "list")
	p.phoneScreen("group")

	p.back()
	p.press("Settings")
	p.phoneScreen("settings")
	p.press("Profile", "Claim a username")
	p.fill("Username", "alice")
	p.phoneScreen("username")
	p.press("Claim")
	p.awaits("@alice")
	p.press("My link and QR code")
	p.sees("/#starling:05")
	p.phoneScreen("my-link")
	p.back()
	p.until(`!document.querySelector('dialog')`)
	for _, name := range []string{"Privacy", "Notifications", "Calls", "Appearance", "Storage", "Devices", "Network", "Security"} {
		p.press("Back to settings", name)
		p.find("heading", name)
		p.seesNo("Profile")
		p.phoneScreen("settings-" + name)
	}
	p.back()
	p.press("Security")
	p.press("Set a password")
	p.fill("New password", "correct horse")
	p.fill("Repeat the new password", "correct horse")
	p.press("Save")
	p.sees("Password set")
	p.reload("Starling is locked")
	p.phoneScreen("locked")
	p.fill("Password", "correct horse")
	p.press("Unlock")
	p.sees("Hello walkers")
}

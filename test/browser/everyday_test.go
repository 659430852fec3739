package browser

import (
	"archive/zip"
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (p *page) composes(text string) {
	p.t.Helper()
	p.until(fmt.Sprintf(`document.getElementById('text').value === %q`, text))
}

// drop drags a file from the desktop across the messages, and releases it.
func (p *page) drop(path string) {
	p.t.Helper()
	data := &input.DragData{Items: []*input.DragDataItem{}, Files: []string{path}, DragOperationsMask: 1}
	for i, kind := range []input.DispatchDragEventType{"dragEnter", "dragOver", "dragOver", "dragOver", "dragOver", "drop"} {
		call(p, input.DispatchDragEvent, input.DispatchDragEventParams{Type: kind, X: float64(600 + i), Y: 400, Data: data})
	}
}

func TestUnfinishedWorkSurvivesOtherChats(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	alice.run("send", "me", "a note")
	p := alice.open()
	elsewhere := func() { p.press("Note to self", "Bob") }
	p.press("Bob")
	p.menuOf("hello")
	p.press("Reply")
	p.fill("Message", "half a reply")
	elsewhere()
	p.sees("Reply to Bob")
	p.composes("half a reply")

	p.menuOf("hi")
	p.press("Edit")
	p.fill("Message", "hi again")
	elsewhere()
	p.sees("Edit message")
	p.composes("hi again")
	p.keys(kb.Enter)
	bob.eventually("hi again", "log")
	p.composes("half a reply")
	p.fill("Message", "")
	p.keys(kb.Backspace)

	p.press("Record a voice message")
	p.sees("0:02")
	elsewhere()
	p.press("Listen to the recording")
	p.find("button", "Pause the recording")
	p.screen("recorded")
	p.press("Send the voice message")
	bob.eventually(".ogg", "attachment", "list", alice.id)

	id := bob.json("send", alice.id, "soon deleted")["id"].(string)
	p.menuOf("soon deleted")
	p.press("Reply")
	bob.run("delete", id, "--for-everyone")
	p.seesNo("Reply to Bob")
	p.say("still sent")
	bob.eventually("still sent", "log")

	// Option and N on a Polish Mac keyboard.
	call(p, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: "keyDown", Key: "ń", Code: "KeyN", Text: "ń",
		Modifiers: 1})
	p.settle()
	p.seesNo("New group")
	p.keys("n", kb.ModifierAlt)
	p.sees("New group")
	p.keys(kb.Escape)

	for _, format := range []string{"mp3", "m4a"} {
		song := filepath.Join(t.TempDir(), "song."+format)
		tool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "sine=d=300", "-b:a", "32k", song)
		id = bob.json("send", alice.id, "-f", song, "--yes")["id"].(string) // an MP3 keeps its tags
		p.press("Play song." + format)
		p.until(`/^0:0[1-9]|^0:[1-5]/.test(document.querySelector('.playing time')?.textContent)`)
	}
	p.screen("sounds")
	p.press("Note to self")
	p.sees("Pause playback")
	bob.run("delete", id, "--for-everyone")
	p.seesNo("Pause playback")
}

func TestBackAndReloadStayInTheApp(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	back := func() { eval[bool](p, "history.back(), true") }
	p.press("Bob", "Chat menu", "Details", "Nickname")
	p.sees("Only you see it")
	back()
	p.seesNo("Only you see it")
	p.do(chromedp.Reload())
	if *webMode { // its client restarts, and knows the places only while it runs
		p.sees("Welcome, Alice")
		p.press("Bob", "Chat menu", "Details")
	}
	p.sees("Safety number")
	if state := eval[string](p, "JSON.stringify(history.state) + location"); strings.Contains(state, bob.id[2:20]) {
		t.Errorf("the browser's history names the conversation: %s", state)
	}
	back()
	p.seesNo("Safety number")
	p.find("textbox", "Message")
	back()
	p.sees("Welcome, Alice")
}

func TestNothingIsOutOfReach(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	alice.run("read", bob.id)
	alice.run("conv", "archive", bob.id)
	group := alice.json("group", "create", "Choir")["group_id"].(string)
	alice.run("group", "expire", group, "1d")
	bob.start("daemon", "run", "--json").next(t)
	const sent = 130
	for i := range sent {
		bob.run("send", alice.id, fmt.Sprint("Café ", i), "--wait", "queued")
	}
	p := alice.open()
	p.find("button", fmt.Sprintf("Archived %d unread", sent))
	p.until(fmt.Sprintf(`document.title === 'Starling (%d)'`, sent))

	p.press("Archived", "Bob")
	p.sees(fmt.Sprint(sent, " unread messages"))
	unread := func() int { return int(alice.json("conv", "show", bob.id)["unread"].(float64)) }
	if !poll(func() bool { return unread() < sent }) || unread() < sent/2 {
		t.Errorf("after the first screen, %d of %d are unread", unread(), sent)
	}

	p.fill("Search", "cafe")
	p.until(`document.querySelector('#list mark')?.textContent === 'Café'`)
	p.screen("highlights")
	p.until(fmt.Sprintf(`(document.getElementById('list').scrollTop = 1e6,
document.querySelectorAll('#list mark').length === %d)`,
		sent))
	p.keys(kb.Escape)

	p.press("Back to all chats", "Choir")
	p.sees("You set messages to disappear after 1 day")
	p.press("Chat menu", "Delete chat…", "Delete chat")
	p.seesNo("Choir")
	p.press("New chat", "Choir")
	p.find("textbox", "Message")
}

func TestStylesEmojiAndLinks(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	carol := newUser(t, "Carol")
	p := alice.open()
	p.press("Bob")
	p.keys("loud")
	p.keys("a", kb.ModifierCtrl)
	p.keys("b", kb.ModifierCtrl)
	p.composes("*loud*")
	p.press("Italic")
	p.composes("*_loud_*")
	p.screen("styles")
	p.keys(kb.End + " :tada: :thumbs")
	p.find("option", "👍 thumbs up")
	p.keys(kb.Enter)
	p.composes("*_loud_* 🎉 👍")
	p.keys(kb.Enter)
	p.until(`document.querySelector('.bold .italic')?.textContent === 'loud'`)
	bob.eventually("*_loud_* 🎉 👍", "log")

	p.press("Emoji", "Skin tone: dark")
	p.fill("Search emoji", "thumbs")
	p.press("thumbs up")
	p.composes("👍🏿")
	p.keys(kb.Escape)

	bob.run("send", alice.id, "it was ||the butler||\nשלום!\n```\nx := *y*\n```")
	p.sees("it was ▒▒▒▒")
	p.seesNo("the butler")
	p.screen("markup")
	p.press("Spoiler")
	p.sees("the butler", "x := *y*")

	bob.run("group", "create", "Hikers", "--public")
	link := bob.json("group", "link", "Hikers")["link"].(string)
	bob.run("send", alice.id, "see www.example.org/a, ask starling:"+carol.id+" or join "+link+".")
	p.click("link", "www.example.org/a")
	p.sees("It leads to www.example.org")
	p.press("Cancel")
	p.click("StaticText", "Open chat") // on the link's card
	p.sees("Start a chat?")
	p.press("Open chat")
	alice.eventually(carol.id, "contact", "list", "--json")
	p.press("Bob")
	eval[bool](p, `[...document.querySelectorAll('.text a')].pop().focus(), true`) // it wraps, so its centre may be empty
	p.keys(kb.Enter)
	p.press("Join")
	p.sees("Hikers")

	call(p, emulation.SetLocaleOverride, emulation.SetLocaleOverrideParams{Locale: "fi-FI"})
	p.do(chromedp.Reload())
	p.until(`/^\d+\.\d\d$/.test(document.querySelector('.row time')?.textContent)`)
}

func TestPicturesSelectionAndExport(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	p.press("Bob")
	for i, name := range []string{"first.png", "second.png", "third.png"} {
		p.drop(picture(t, name, 900+i, 500))
		p.press("Send")
		p.find("button", "Picture "+name)
	}
	p.press("Picture second.png")
	shows := func(width int) {
		t.Helper()
		p.until(fmt.Sprint(`document.querySelector('[data-state=shown] img')?.naturalWidth === `, width))
	}
	shows(901)
	p.keys(kb.ArrowRight)
	shows(902)
	p.keys(kb.ArrowLeft)
	shows(901)
	p.press("Zoom in")
	p.until(`document.querySelector('.frame').scrollLeft > 100`)
	p.screen("zoomed")
	p.press("Copy")
	p.sees("Copied")
	p.keys(kb.Escape)

	p.menuOf("hello")
	p.press("Select")
	p.click("checkbox", "Select hi")
	p.sees("2 selected")
	p.screen("selection")
	p.press("Forward…")
	p.click("checkbox", "Note to self")
	p.press("Forward")
	p.seesNo("selected")
	if log := alice.run("log", "me"); !strings.Contains(log, "me: hi") ||
		strings.Index(log, "hello") < strings.Index(log, "me: hi") {
		t.Errorf("want both messages in their order, got\n%s", log)
	}
	p.menuOf("hello")
	p.press("Select")
	p.click("checkbox", "Select 📷 Photo")
	p.press("Delete…", "Delete for me")
	p.until(`document.querySelectorAll('.picture').length === 2`)

	p.press("Chat menu", "Export chat…")
	body := p.download("Export")
	archive, err := zip.NewReader(bytes.NewReader(body), int64(len(body)))
	must(t, err)
	if n := len(archive.File); n != 3 || archive.File[0].Name != "files/1 first.png" ||
		archive.File[2].Name != "index.html" {
		t.Errorf("the export has %d files, want two pictures and the page", n)
	}

	video := filepath.Join(t.TempDir(), "clip.mp4")
	tool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc=d=3:s=320x240", "-c:v", "libvpx-vp9", video)
	p.drop(video)
	p.press("Send")
	b := bob.open()
	b.press("Alice")
	b.until(`document.querySelector('.video img')?.naturalWidth`)
	b.screen("thumbnail")
}

func TestGalleryReachesEveryPicture(t *testing.T) {
	testenv.Long(t)
	alice := newUser(t, "Alice")
	alice.start("daemon", "run", "--json").next(t)
	const sent = 125 // more than a page
	small := picture(t, "p.png", 8, 8)
	for i := range sent {
		alice.run("send", "me", "-f", small, "--name", fmt.Sprint(i, ".png"), "--wait", "queued")
	}
	p := alice.open()
	p.press("Note to self", "Chat menu", "Media and files")
	p.until(fmt.Sprint(`(document.querySelector('#details .scroll').scrollTop = 1e6,
		document.querySelectorAll('.gallery button').length) === `, sent))
	p.press("0.png")
	p.keys(kb.ArrowRight)
	p.until(`document.querySelector('.viewer .name').textContent === '1.png'`)
}

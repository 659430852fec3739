package browser

import (
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func (p *page) joinCluster() {
	p.t.Helper()
	link, err := shared.cluster.Link(0)
	must(p.t, err)
	p.fill("Invitation link", " "+link.String()+" ")
	p.press("Continue")
	p.sees("You are joining club")
}

// TestFirstStartToFirstMessage is the main story: a newcomer goes from a link to a conversation.
func TestFirstStartToFirstMessage(t *testing.T) {
	needBrowser(t)
	bob, device := newUser(t, "Bob"), newDevice(t)
	name := "bob-" + bob.id[2:12]
	bob.run("name", "claim", name)
	p := device.open()
	p.fill("Invitation link", "/etc/passwd")
	p.press("Continue")
	p.sees("Paste the whole link")
	p.screen("start")
	p.joinCluster()
	p.screen("choose")
	p.fill("Your name", "Alice Kim")
	p.press("Create account")

	p.sees("Save your recovery phrase")
	words := eval[[]string](p, `[...document.querySelectorAll('#start li')].map((li) => li.textContent)`)
	p.screen("phrase")
	p.press("I have written them down")
	p.sees("Word number")
	for _, asked := range regexp.MustCompile(`Word number (\d+)`).FindAllStringSubmatch(p.text(), -1) {
		n, _ := strconv.Atoi(asked[1])
		p.fill(asked[0], strings.ToUpper(words[n-1]))
	}
	p.press("Continue")
	p.sees("Welcome, Alice Kim", "No chats yet")

	p.press("Settings", "Claim a username")
	p.fill("Username", name)
	p.press("Claim")
	p.sees("is taken")
	p.screen("username")
	p.fill("Username", "alice-"+bob.id[2:12])
	p.press("Claim")
	p.sees("People you write to see it")
	p.press("Start a chat")
	p.fill("Username, link or account ID", name)
	p.screen("new-chat")
	p.keys(kb.Enter)
	p.say("Hello Bob")
	p.find("image", "Sent")
	bob.eventually("Hello Bob", "request", "list")
	bob.run("request", "accept", "@alice-"+bob.id[2:12])
	bob.run("send", "Alice", "Hello Alice")
	p.sees("Hello Alice")
	p.find("image", "Delivered")
	p.screen("first-chat")

	// Other commands work beside the page, and the phrase that it showed is the account's.
	file := write(t, "words", []byte(strings.Join(words, " ")))
	if *webMode {
		device.run("--cluster", filepath.Join(shared.cluster.Dir(), "cluster.json"), "restore", "--no-wait",
			"--words-file", file)
		p.sees("restored from its recovery phrase")
		return
	}
	if got := device.json("recovery", "verify", "--words-file", file); got["valid"] != true ||
		got["kept"] == true {
		t.Errorf("recovery verify: got %v, want a valid phrase that is not kept", got)
	}
	device.run("send", bob.id, "from the command line")
	p.sees("from the command line")
}

func TestDevicesAreLinkedApprovedAndRemoved(t *testing.T) {
	testenv.Long(t)
	alice, _ := friends(t)
	linked := newDevice(t).open()
	linked.joinCluster()
	linked.press("Link to my other device")
	linked.find("image", "QR code")
	linked.screen("link")

	// The old device's camera is pointed at the new one's screen.
	seen, err := chromedp.Run(linked.ctx, chromedp.CaptureScreenshot())
	must(t, err)
	camera := filepath.Join(t.TempDir(), "camera.y4m")
	tool(t, "ffmpeg", "-v", "error", "-i", write(t, "screen.png", seen), "-vf", "rotate=0.1", "-pix_fmt", "yuv420p",
		camera)
	old := alice.open(chromedp.Flag("use-file-for-fake-video-capture", camera))
	old.press("Settings", "Devices")
	alice.run("device", "rename", alice.json("account", "show")["device_id"].(string), "Old laptop")
	old.sees("Old laptop")
	if *webMode { // the browser is to be the only device, as the command's profile is otherwise
		old.press("Remove", "No, remove it")
		old.until(`!document.querySelector('[data-name=revoke]')`)
	}
	link := func() {
		old.screen("link-dialog")
		old.press("Link device")
		old.sees("The device is linked")
	}

	old.press("Link a device", "Scan a QR code")
	old.until(`document.querySelector('[name=code]').value && !document.querySelector('video')`)
	link()
	linked.press("Bob")
	linked.sees("hello")

	restored := newDevice(t).open()
	restored.joinCluster()
	restored.press("Restore from a recovery phrase")
	restored.fill("Recovery phrase", "abandonn"+alice.phrase[strings.Index(alice.phrase, " "):])
	restored.press("Restore")
	restored.sees("did you mean abandon")
	restored.screen("restore")
	restored.fill("Recovery phrase", alice.phrase)
	restored.press("Restore")
	restored.sees("Approve this device")
	old.sees("asks to be linked")
	old.screen("devices")
	old.press("Enter its code")
	old.fill("Code on the new device", eval[string](restored, `document.querySelector('.code').textContent`))
	link()
	restored.sees("Welcome, Alice")
	linked.sees("A new device was linked to your account")
	linked.seesNo("asks to be linked")    // that banner moves the button when it goes
	linked.seesNo("Messages from before") // the history has arrived
	linked.press("Dismiss")
	linked.seesNo("A new device was linked")

	old.until(`document.querySelectorAll('[data-name=revoke]').length === 2`)
	old.press("Remove", "No, remove it")
	old.until(`document.querySelectorAll('[data-name=revoke]').length === 1`)
	if !poll(func() bool {
		return strings.Contains(linked.text()+restored.text(),
			"This device was removed")
	}) {
		t.Error("the removed device shows no warning")
	}

	alone := newDevice(t).open()
	alone.joinCluster()
	alone.press("Restore from a recovery phrase")
	alone.fill("Recovery phrase", alice.phrase)
	alone.click("checkbox", "I have no other device left")
	alone.press("Restore")
	alone.sees("Welcome, Alice")
	old.sees("restored from its recovery phrase")
	old.screen("alarm")
}

func TestPasswordLocksTheProfile(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	alice, _ := friends(t)
	p := alice.open()
	p.press("Settings", "Security", "Set a password")
	p.fill("New password", "correct horse")
	p.fill("Repeat the new password", "correct horse")
	p.press("Save")
	p.sees("Password set")
	p.screen("security")

	p.press("Devices", "Link a device")
	p.fill("Code on the new device", "1234")
	p.fill("Your password", "wrong")
	p.press("Link device")
	p.sees("The password is wrong")
	p.press("Cancel")
	alice.run("send", "Bob", "-f", write(t, "large.bin", make([]byte, 24<<20)))
	p.press("Bob")
	p.sees("large.bin")
	if *webMode {
		eval[bool](p, `fetch(document.querySelector('a.doc').href).then((paused) => Boolean(window.paused = paused))`)
		p.press("Settings", "Security", "Lock now")
		p.isLocked()
		p.reload("Starling is locked")
		p.unlock()
		return
	}
	paused, err := http.Get(eval[string](p, `document.querySelector('a.doc').href`))
	must(t, err)
	defer paused.Body.Close()
	p.press("Settings", "Security")
	eval[bool](p, `import('/static/dom.js').then((dom) => (dom.toast('Forwarded to Bob'), true))`)
	p.press("Lock now")
	p.isLocked()
	if paused.StatusCode != http.StatusOK || !poll(func() bool { return alice.command("log", "Bob").Run() != nil }) {
		t.Errorf("a paused download with status %d keeps the profile open", paused.StatusCode)
	}

	url := eval[string](p, "location.href")
	p.server.stop()
	p.sees("Run sessionctl ui")
	if eval[string](p, `import('/static/socket.js').then((socket) => socket.request('block', {peer: 'Bob'}))`) == "" {
		t.Error("an action without a connection was reported as done")
	}
	p.screen("ended")
	_, again := alice.serve()
	if again[:strings.Index(again, "#")] != url {
		t.Errorf("the port changed from %s to %s", url, again)
	}
	p.open(again).unlock()
	p.sees("large.bin") // the first tab comes back by itself
}

func (p *page) isLocked() {
	p.t.Helper()
	p.sees("Starling is locked")
	if before, _, found := strings.Cut(eval[string](p, "document.body.innerHTML"), "Bob"); found {
		p.t.Errorf("the locked page still holds a contact's name, after %q", before[max(0, len(before)-300):])
	}
	p.screen("locked")
}

func (p *page) unlock() {
	p.t.Helper()
	p.fill("Password", "wrong")
	p.press("Unlock")
	p.sees("The password is wrong")
	p.fill("Password", "correct horse")
	p.press("Unlock")
	p.sees("large.bin")
}

package browser

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// photo returns a JPEG of 12 megapixels and about 4 MB, as from a phone's camera.
func photo(t testing.TB) []byte {
	img, rng := image.NewYCbCr(image.Rect(0, 0, 4000, 3000), image.YCbCrSubsampleRatio420), testenv.Rand(t)
	for i := range img.Y {
		img.Y[i] = byte(30 + i%4000/25 + i/4000/200%2*30 + rng.IntN(20))
	}
	for i := range img.Cb {
		img.Cb[i], img.Cr[i] = byte(70+i/2000/14), byte(180-i%2000/20)
	}
	var b bytes.Buffer
	must(t, jpeg.Encode(&b, img, &jpeg.Options{Quality: 90}))
	return b.Bytes()
}

// saved waits for a file from Alice, and returns it.
func (u *user) saved(name string) []byte {
	u.t.Helper()
	u.eventually(name, "attachment", "list", "Alice")
	dir := u.t.TempDir()
	u.run("attachment", "save-all", "Alice", "--out", dir)
	b, err := os.ReadFile(filepath.Join(dir, name))
	must(u.t, err)
	return b
}

// phoneFeatures records the uses of the wake lock and of the system's sheet for sharing.
const phoneFeatures = `window.awake = 0; window.wakeLocks = 0; window.sharedOut = [];
	WakeLock.prototype.request = async () => (awake++, wakeLocks++, {release: async () => awake--});
	navigator.canShare = () => true;
	navigator.share = async ({text, files = []}) => sharedOut.push(text || files[0].name + ' ' + files[0].size);`

func TestPhotosAreScaledSharedAndSwiped(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	p.script = phoneFeatures
	must(t, chromedp.Cancel(p.ctx))
	p = p.visit(s.web.URL() + "/")
	p.awaits("Welcome aboard")
	original := photo(t)
	p.press("Bob", "Attach", "Attach files")
	// Chromium does not decode HEIC, but goes by the content, so this one stands for what Safari can convert.
	p.attach(write(t, "beach.jpg", original), picture(t, "hill.heic", 600, 400))
	p.find("checkbox", "Send pictures in their original size")
	p.find("image", "hill.heic")
	p.phoneScreen("photos-staged")
	p.write("Holiday")
	scaled := bob.saved("beach.jpg")
	if c, err := jpeg.DecodeConfig(bytes.NewReader(scaled)); err != nil || len(scaled) > 1.5e6 || c.Width < 2000 {
		t.Errorf("got %d bytes and a width of %d (%v), want at most 1.5 MB and at least 2,000", len(scaled), c.Width, err)
	}
	if _, err := jpeg.DecodeConfig(bytes.NewReader(bob.saved("hill.jpg"))); err != nil {
		t.Errorf("the converted picture: %v", err)
	}
	p.until(`wakeLocks > 0 && awake === 0`)

	p.press("Attach", "Attach files")
	p.attach(write(t, "full.jpg", original))
	p.click("checkbox", "Send pictures in their original size")
	p.press("Send")
	if got := bob.saved("full.jpg"); !bytes.Equal(got, original) {
		t.Errorf("got %d bytes, want the original's %d", len(got), len(original))
	}
	p.until(`document.querySelector('[alt="Picture full.jpg"]')?.naturalWidth === 800`)
	p.phoneScreen("photos")

	p.press("Picture full.jpg")
	p.until(`document.querySelector('dialog img')?.naturalWidth === 4000`)
	p.phoneScreen("photo-viewer")
	p.press("Share")
	p.until(fmt.Sprintf(`sharedOut.includes('full.jpg %d')`, len(original)))
	finger := p.touch("image", "full.jpg")
	finger(50, 2)
	finger(120, 4)
	finger()
	p.find("image", "hill.jpg")
	p.back()
	p.until(`!document.querySelector('dialog')`)
	p.back()
	p.press("Settings", "Profile", "Invite", "Create link")
	p.find("button", "Share the link")
	p.phoneScreen("invite")
	p.press("Share the link")
	p.until(`sharedOut.some((text) => text.includes('#starling:invite/'))`)

	// The gallery shares a file by posting a form, from a page that is not the app's.
	must(t, chromedp.Cancel(p.ctx))
	ctx, closeGallery := chromedp.NewContext(p.browser.ctx)
	defer closeGallery()
	gallery := &page{p.browser, ctx}
	gallery.resize(390, 780)
	form := fmt.Sprintf(`<form method=post enctype=multipart/form-data action="%s/share">`+
		`<input id=picker type=file name=files><input name=text value="From the gallery"></form>`, s.web.URL())
	gallery.do(chromedp.Navigate("data:text/html," + url.PathEscape(form)))
	gallery.attach(write(t, "shared.jpg", original))
	eval[bool](gallery, `document.forms[0].submit(), true`)
	gallery.awaits("Send to")
	gallery.phoneScreen("share-to")
	gallery.press("Bob")
	gallery.find("image", "shared.jpg")
	gallery.press("Send")
	bob.saved("shared.jpg")
	bob.eventually("From the gallery", "log", "Alice")
}

func TestVideoIsMadeSmallerOrOfferedForSaving(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	const limit = 1 << 20
	dir := t.TempDir()
	large, strange := filepath.Join(dir, "party.webm"), filepath.Join(dir, "old.mp4")
	tool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc2=d=4:s=640x360,noise=alls=40:allf=t", "-f", "lavfi",
		"-i", "sine=d=4", "-c:v", "libvpx", "-deadline", "realtime", "-b:v", "6M", large)
	tool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc=d=1:s=160x120", "-f", "lavfi", "-i", "sine=d=1",
		"-c:v", "mpeg4", strange)
	bob.run("send", "Alice", "-f", strange)
	p.press("Play video old.mp4")
	p.sees("This browser cannot play the video")
	p.find("link", "Save the video")
	p.phoneScreen("video-unplayable")
	p.back()

	must(t, s.SetLimit(t.Context(), "file-bytes", limit))
	p.reload("Bob")
	p.press("Bob")
	poll(func() bool {
		p.press("Back to chats", "Bob")
		return eval[int](p, `import('/static/socket.js').then(({tab}) => tab.state.fileLimit)`) == limit
	})
	p.press("Attach", "Attach files")
	p.attach(large)
	p.sees("Send a smaller copy?")
	p.phoneScreen("video-offer")
	p.press("Make it smaller")
	p.write("The party")
	p.awaits("The party")
	bob.eventually("party.", "attachment", "list", "Alice")
	name := "party.webm"
	if strings.Contains(bob.run("attachment", "list", "Alice"), "party.mp4") {
		name = "party.mp4"
	}
	copied := write(t, name, bob.saved(name))
	streams := tool(t, "ffprobe", "-v", "error", "-show_entries", "stream=codec_type,width", "-of", "csv", copied)
	if !strings.Contains(streams, "video,") || !strings.Contains(streams, "audio") {
		t.Errorf("the copy has the streams %q, want a picture and sound", streams)
	}
	p.press("Play video " + name)
	p.until(`document.querySelector('dialog video')?.currentTime > 3`)
}

// holdUploads keeps files from reaching the client.
const holdUploads = `{
	const post = Worker.prototype.postMessage;
	Worker.prototype.postMessage = function(message, ...rest) {
		if (message.request?.method === 'POST') window.held = true;
		else post.call(this, message, ...rest);
	};
	true
}`

func TestKilledAppKeepsWhatWasSentOrRecorded(t *testing.T) {
	testenv.Long(t)
	s, bob, p := phoneAndFriend(t)
	profile := p.profile
	killAndOpen := func() {
		t.Helper()
		signal(p.processes(), syscall.SIGKILL)
		p.close()
		p = newPhoneAt(t, profile).visitWith(s.web.URL()+"/", phoneFeatures)
		p.awaits("Bob")
	}
	kept := func(count int) {
		t.Helper()
		const records = `caches.open('unsent').then((cache) => cache.keys()).then((all) => all.length)`
		if !poll(func() bool { return eval[int](p, records) == count }) {
			p.fail("got %d unsent records, want %d", eval[int](p, records), count)
		}
	}

	eval[bool](p, holdUploads)
	p.press("Attach", "Attach files")
	p.attach(write(t, "one.jpg", photo(t)), picture(t, "two.png", 300, 200))
	p.write("Our holiday")
	p.until("window.held")
	const plain = `caches.open('unsent').then((cache) => cache.matchAll()).then(([kept]) => kept.text())
		.then((text) => text.includes('Our holiday'))`
	if eval[bool](p, plain) {
		t.Error("the caption is stored unencrypted")
	}
	killAndOpen()
	bob.saved("one.jpg")
	bob.saved("two.png")
	kept(0)
	if got := strings.Count(bob.run("log", "Alice"), "Our holiday"); got != 1 {
		t.Errorf("Bob has the caption %d times, want once", got)
	}

	// The client has the message, but the page has not learned that.
	eval[bool](p, `Cache.prototype.delete = async () => true, true`)
	p.press("Bob", "Attach", "Attach files")
	p.attach(picture(t, "three.png", 300, 200))
	p.write("Only once")
	bob.saved("three.png")
	killAndOpen()
	kept(0)
	p.press("Bob")
	if got := strings.Count(strings.Join(p.history(), " "), "Only once"); got != 1 {
		t.Errorf("Alice has the message %d times, want once", got)
	}

	eval[bool](p, `createImageBitmap = () => new Promise(() => {}), true`)
	p.press("Attach", "Attach files")
	p.attach(picture(t, "four.png", 300, 200))
	p.write("Too early")
	kept(1)
	killAndOpen()
	p.sees("A message was not sent", "four.png")
	p.phoneScreen("lost")
	p.press("OK")
	p.until(`document.querySelector('#text').value === 'Too early'`)
	p.fill("Message", "")
	p.keys("x\b")
	kept(0)

	p.press("Record a voice message")
	p.sees("0:03")
	p.until("awake === 1")
	killAndOpen()
	p.sees("This recording has not been sent")
	p.phoneScreen("recording-kept")
	p.press("Send the voice message")
	bob.eventually(".ogg", "attachment", "list", "Alice")
	p.until(`/0:0[1-9]/.test(document.querySelector('.voice time')?.textContent)`)
	kept(0)
}

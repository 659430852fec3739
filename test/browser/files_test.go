package browser

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"image"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func write(t testing.TB, name string, data []byte) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, data, 0o600))
	return path
}

func picture(t testing.TB, name string, width, height int) string {
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	for i := range img.Pix {
		img.Pix[i] = []byte{byte(i / 4 % width * 255 / width), byte(i / 4 / width * 255 / height), 180,
			255}[i%4]
	}
	var b bytes.Buffer
	must(t, png.Encode(&b, img))
	return write(t, name, b.Bytes())
}

// tool runs a program that the long tests need, and skips without it.
func tool(t testing.TB, name string, args ...string) string {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skip(name + " is not installed")
	}
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

func TestFilesArriveByPickerPasteAndDrop(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	a, b := alice.open(), bob.open()
	a.press("Bob", "Attach", "Attach files")
	b.press("Alice")
	large := make([]byte, 3<<20)
	rand.Read(large)
	a.attach(picture(t, "wide.png", 900, 500), write(t, "-report #1.bin", large),
		picture(t, "tall.png", 400, 700),
		write(t, "unwanted.txt", nil))
	a.press("Remove unwanted.txt")
	a.screen("staged")
	a.say("two pictures")
	b.sees("two pictures", "report #1.bin")
	b.until(`document.querySelector('.picture img').naturalWidth === 900`) // downloaded on arrival
	if sum := eval[int](b, `fetch(document.querySelector('a.doc').href, {headers: {Range: 'bytes=2000000-2000000'}})
		.then((r) => r.bytes()).then((b) => b.length === 1 ? b[0] : -1)`); sum != int(large[2000000]) {
		t.Errorf("byte 2,000,000 is %d, want %d", sum, large[2000000])
	}
	eval[bool](a, `{const data = new DataTransfer(); data.items.add(new File(['x'], 'paste.txt'));
		dispatchEvent(new ClipboardEvent('paste', {clipboardData: data}))}`)
	a.drop(write(t, "drop.txt", []byte("x")))
	a.press("Send")
	b.sees("paste.txt", "drop.txt")
	b.screen("files")

	b.press("Picture wide.png")
	b.find("dialog", "Viewer")
	b.screen("viewer")
	b.keys(kb.ArrowRight)
	b.until(`document.querySelector('.stage img').naturalHeight === 700`)
	b.keys(kb.Escape)
	b.press("Chat menu", "Media and files")
	b.find("button", "tall.png")
	b.screen("gallery")

	a.press("Settings", "Choose a picture")
	a.attach(picture(t, "me.png", 300, 300))
	a.until(`document.querySelector('.me img')?.naturalWidth`)

	video := filepath.Join(t.TempDir(), "clip.webm")
	tool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc=d=3:s=160x120", video)
	a.press("Bob", "Attach", "Attach files")
	a.attach(video)
	a.press("Send")
	a.sees("clip.webm: its metadata")
	a.screen("metadata")
	a.press("Don’t send", "Send", "Send anyway")
	b.press("Play video clip.webm")
	b.until(`document.querySelector('.frame video').currentTime > 0 && document.querySelector('.frame video').duration < 4`)
}

func TestVoiceMessagesInteroperateWithTheCommandLine(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	p.press("Bob", "Record a voice message")
	p.sees("0:02")
	p.screen("recording")
	p.press("Send the voice message")
	bob.eventually(".ogg", "attachment", "list", alice.id)
	dir := t.TempDir()
	bob.run("attachment", "save-all", alice.id, "--out", dir)
	saved, _ := filepath.Glob(filepath.Join(dir, "*.ogg"))
	if info := tool(t, "opusinfo", saved[0]); strings.Contains(info, "WARNING") ||
		!strings.Contains(info, "Playback length") {
		t.Errorf("opusinfo:\n%s", info)
	}

	tone := filepath.Join(dir, "tone.opus")
	tool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "aevalsrc=sin(900*t)*sin(t):d=20", tone)
	bob.run("send", alice.id, "-f", tone, "--voice")
	p.sees("0:20")
	p.click("slider", "Position") // its middle
	p.sees("0:10")
	p.press("Playback speed", "Play voice message")
	p.sees("1.5×", "0:12")
	p.press("Pause voice message")
	p.screen("voice")
	alice.eventually(`"played":true`, "log", bob.id, "--json")
}

func TestHiddenRecordingStopsAndIsKept(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	eval[bool](p, `window.streams = []; {
		const devices = navigator.mediaDevices, get = devices.getUserMedia.bind(devices);
		devices.getUserMedia = async (c) => streams[streams.push(await get(c)) - 1];
	} true`)
	p.press("Bob", "Record a voice message")
	p.sees("0:01")
	p.press("Voice call")
	p.until("!streams[0].active && streams[1].active")
	p.press("Hang up")
	p.screen("recording-kept")
	p.press("Listen to the recording", "Send the voice message")
	bob.eventually(".ogg", "attachment", "list", alice.id)
}

func TestManyPicturesAreSentAsSeveralAlbums(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	a, b := alice.open(), bob.open()
	a.press("Bob", "Attach", "Attach files")
	b.press("Alice")
	var paths []string
	for i := range 40 {
		paths = append(paths, picture(t, fmt.Sprintf("%02d.png", i), 300+i, 200))
	}
	a.attach(paths...)
	a.until(`document.querySelectorAll('.staged').length === 40`)
	a.say("the holiday")
	b.sees("the holiday")
	b.until(`[...document.querySelectorAll('.msg')].map((m) => m.querySelectorAll('.picture').length)
		.filter(Boolean).join() === '5,5'`)
	b.until(`[...document.querySelectorAll('.rest')].map((r) => r.textContent).join() === '+27,+3'`)
	b.screen("albums")
}

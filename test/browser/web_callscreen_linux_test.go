package browser

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// misplaced lists the call's buttons that are off the screen, covered, or too small for a finger.
const misplaced = `[...document.querySelectorAll('#call button')].filter((e) => e.checkVisibility()).filter((e) => {
		const r = e.getBoundingClientRect();
		return Math.min(r.width, r.height) < 43.5 || r.left < 0 || r.top < 0 || r.right > innerWidth ||
			r.bottom > innerHeight || !e.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2));
	}).map((e) => e.outerHTML.slice(0, 120))`

// callScreen checks a call's screen on a small phone: in both orientations, mirrored, and in a contrast theme.
func (p *page) callScreen(name string) {
	p.t.Helper()
	for _, v := range []struct {
		name              string
		width, height     int64
		direction, forced string
	}{{"landscape", 640, 320, "ltr", "none"}, {"mirrored", 360, 640, "rtl", "active"}, {"portrait", 360, 640, "ltr", "none"}} {
		call(p, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
			{Name: "forced-colors", Value: v.forced}, {Name: "prefers-reduced-motion", Value: "reduce"}}})
		p.resize(v.width, v.height)
		eval[bool](p, `document.dir = '`+v.direction+`'; new Promise((resolve) => requestAnimationFrame(() => resolve(true)))`)
		p.shot("phone-call-" + name + "-" + v.name)
		for _, button := range eval[[]string](p, misplaced) {
			p.t.Errorf("screen %s, %s: misplaced: %s", name, v.name, button)
		}
	}
}

// phoneRules imitates what WebKit and a phone's system do: sound needs a tap while window.strict is set, and the
// microphone can be interrupted. It also counts the wake locks.
const phoneRules = `window.locks = 0;
	navigator.wakeLock.request = async () => (locks++, {released: false, release: async () => locks--});
	const play = HTMLAudioElement.prototype.play;
	HTMLAudioElement.prototype.play = function() {
		return window.strict && window.event?.type !== 'click' ?
			Promise.reject(new DOMException('', 'NotAllowedError')) : (window.strict = false, play.call(this));
	};
	window.sending = (i) => connections.at(-1).getSenders()[i].track;
	window.interrupt = () => {
		Object.defineProperty(sending(0), 'muted', {value: true});
		return sending(0).dispatchEvent(new Event('mute'));
	}; true`

func TestPhoneCallScreen(t *testing.T) {
	testenv.Long(t)
	s := newMobileSite(t, 1)
	if s == nil {
		return
	}
	wav, said := recordSpeech(t)
	users := s.contacts("Alice", "Bob")
	p, network := s.phone(users[0], wav, "Bob")
	desktop := users[1].phone(wav, "Alice")
	eval[bool](p, phoneRules)

	desktop.press("Video call")
	p.sees("Incoming video call")
	desktop.sees("Ringing…")
	p.callScreen("ringing")
	p.press("Back") // the card does not cover it
	p.until(`document.body.dataset.pane === 'list'`)
	eval[bool](p, "window.strict = true")
	p.press("Answer with video")
	p.decodes(1)
	desktop.decodes(1)
	p.callScreen("video")
	p.press("Turn on the sound")
	p.seesNo("Turn on the sound")
	p.until("locks === 1")
	eval[string](p, "window.front = sending(1).label")
	p.press("Switch camera")
	p.until("sending(1) && sending(1).label !== front")
	eval[bool](p, `sending(1).getSettings = () => ({facingMode: 'user'}); // as a phone's camera
		const capture = navigator.mediaDevices.getUserMedia;
		navigator.mediaDevices.getUserMedia = (c) => (window.asked = c, capture(c)); true`)
	p.press("Switch camera")
	p.until(`window.asked?.video.facingMode === 'environment' && sending(1)?.readyState === 'live'`)
	if text := p.details(); !strings.Contains(text, "your relay learns more") {
		t.Errorf("the phone's details are %q, want a note on its relay", text)
	}
	if text := desktop.details(); !strings.Contains(text, "uses the web app") {
		t.Errorf("the desktop's details are %q, want a note on the phone's relay", text)
	}
	if sdp := eval[string](desktop, "connections.at(-1).remoteDescription.sdp"); strings.Contains(sdp, network.subnet) {
		t.Errorf("the desktop has the phone's address: %s", sdp)
	}
	p.press("Camera")
	desktop.press("Camera")
	understood(t, "on the phone", network.calmly(p.hears), said)
	understood(t, "on the desktop", network.calmly(desktop.hears), said)
	network.sawOneSize()

	eval[bool](p, "interrupt()")
	desktop.sees("has suspended the call")
	desktop.screen("call-suspended")
	p.callScreen("suspended")
	p.press("Resume the microphone")
	desktop.seesNo("has suspended the call")

	p.back()
	p.until(`document.body.dataset.call === 'bar'`)
	p.press("Bob")
	p.write("Still with you")
	p.callScreen("bar")
	p.press("Call with")
	p.until(`document.body.dataset.call === 'full'`)
	p.press("Hang up")
	desktop.sees("Still with you")
	p.until("locks === 0")

	// The phone calls, and the desktop uses only its keyboard.
	p.press("Voice call")
	p.sees("Ringing…")
	desktop.find("alertdialog", "Alice")
	desktop.keys("a", kb.ModifierAlt)
	p.connected()
	desktop.until(`document.activeElement.matches('.mic')`)
	desktop.keys("m", kb.ModifierAlt)
	p.find("image", "Muted")
	desktop.until(`document.querySelector('#call [role=status]').textContent.includes('You are muted')`)
	desktop.keys(kb.Escape)
	desktop.until(`document.body.dataset.call === 'bar' && document.activeElement.matches('.about')`)
	desktop.keys("h", kb.ModifierAlt)
	p.sees("Outgoing voice call, 0:")
	desktop.until(`document.activeElement !== document.body`)

	p.press("Back", "Settings", "Calls", "Make a test call")
	p.connected()
	eval[bool](p, "connections.pop(), true") // the far end
	p.recordPlayback()
	understood(t, "the echo", network.calmly(p.hears), said)
	p.press("Hang up")
}

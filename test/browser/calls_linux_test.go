package browser

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/starling-swarm/starling/internal/media/speech"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// isolated reports whether the test runs in a network namespace of its own. Otherwise it runs the test there,
// and the caller must return. The namespace has a default route that leads nowhere, as a browser needs one,
// and the test fails if anything uses it.
func isolated(t *testing.T) bool {
	desktopOnly(t, "calls or launcher")
	needCallTools(t)
	if !testenv.InNamespace(t) {
		return false
	}
	shell(t, `ip link add out type veth peer name nowhere && ip addr add 10.99.0.1/24 dev out &&
		ip link set out up && ip link set nowhere up && ip route add default via 10.99.0.2 &&
		nft 'table inet t { chain c { type filter hook output priority 0;
			oifname != lo meta l4proto {tcp, udp} counter; }; }'`)
	t.Cleanup(func() {
		if rules := shell(t, "nft list ruleset"); !strings.Contains(rules, "packets 0 ") {
			t.Errorf("packets left the loopback interface:\n%s", rules)
		}
	})
	return true
}

func needCallTools(t *testing.T) {
	needBrowser(t)
	for _, tool := range []string{"espeak-ng", "sox", "vpxdec", "ffmpeg", "nft"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("call tests need %s, which is not installed", tool)
		}
	}
}

func shell(t *testing.T, script string, args ...string) string {
	t.Helper()
	out, err := exec.Command("sh", append([]string{"-c", script, "sh"}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// recordSpeech returns a WAV file of 6 s of speech, and its samples, repeated as the fake microphone does.
func recordSpeech(t *testing.T) (wav string, looped []float32) {
	wav = filepath.Join(t.TempDir(), "speech.wav")
	const text = "The ferry leaves at quarter past seven so bring a warm coat two apples and the small " +
		"blue map of the islands because nobody knows the way back from the lighthouse"
	shell(t, `espeak-ng --stdout "$2" | sox -t wav - -r 48000 -c 1 -b 16 "$1" trim 0 6 &&
		sox "$1" -t raw "$1.pcm"`, wav, text)
	return wav, slices.Repeat(readPCM(t, wav+".pcm"), 3)
}

func readPCM(t *testing.T, path string) []float32 {
	b, err := os.ReadFile(path)
	must(t, err)
	return samplesOf(b)
}

func samplesOf(b []byte) (out []float32) {
	for ; len(b) > 1; b = b[2:] {
		out = append(out, float32(int16(binary.LittleEndian.Uint16(b)))/32768)
	}
	return out
}

// understood checks that the last 4 s of heard are part of said.
func understood(t *testing.T, where string, heard, said []float32) {
	t.Helper()
	const tail = 4 * 48_000
	scores := speech.Similarity(heard[max(len(heard)-tail, 0):], said, 12*time.Second)
	t.Logf("%s: similarity %.2f", where, scores)
	if len(scores) != 2 || slices.Min(scores) < 0.85 {
		t.Errorf("%s: got the similarities %.2f, want two above 0.85", where, scores)
	}
}

// watchMedia is a script that collects a page's peer connections, and leaves its microphone unprocessed.
const watchMedia = `if (navigator.mediaDevices) {
		window.connections = [];
		window.RTCPeerConnection = class extends RTCPeerConnection {
			constructor(c) { super(c); connections.push(this); }
		};
		const devices = navigator.mediaDevices, capture = devices.getUserMedia.bind(devices);
		const raw = {echoCancellation: false, noiseSuppression: false, autoGainControl: false};
		devices.getUserMedia = (c) => window.refuse ? Promise.reject(new Error('refused')) :
			capture(c.audio ? {audio: {...c.audio, ...raw}} : {video: {...c.video, width: 480, height: 270,
				frameRate: 12}});
	}`

// phone opens the user's page with a microphone that plays wav, and shows the chat with a peer.
func (u *user) phone(wav, peer string) *page {
	_, url := u.serve()
	b := newBrowser(u.t, chromedp.Flag("use-file-for-fake-audio-capture", wav))
	b.script = watchMedia
	p := b.open(url)
	p.press(peer)
	return p
}

// hears records 4 s of received audio. It retries if the jitter buffer changed the playback speed, as it does after a
// stall, because speech.Similarity cannot align such audio. Packet loss causes no retry. If the speed never settles,
// hears returns the last recording.
func (p *page) hears() (heard []float32) {
	const frame = 960 // the 20 ms that speech.Similarity compares at a time
	for range 5 {
		before := p.stretchedSamples()
		heard = p.recordPlayback()
		stretched := p.stretchedSamples() - before
		if stretched <= frame {
			break
		}
		p.t.Logf("the jitter buffer added or removed %d samples during the recording", stretched)
	}
	return heard
}

// stretchedSamples returns how many samples the newest connection has added or removed to adjust its delay.
func (p *page) stretchedSamples() int {
	return eval[int](p, `connections.at(-1).getReceivers()[0].getStats().then((report) => {
		const audio = [...report.values()].find((s) => s.type === 'inbound-rtp');
		return audio ? audio.removedSamplesForAcceleration + audio.insertedSamplesForDeceleration : 0;
	})`)
}

// recordPlayback records 4 s of audio from the newest peer connection.
func (p *page) recordPlayback() []float32 {
	pcm, err := base64.StdEncoding.DecodeString(eval[string](p, `(async () => {
		const track = connections.at(-1).getReceivers()[0].track.clone();
		const out = new Int16Array(4 * 48000 + 4800);
		const reader = new MediaStreamTrackProcessor({track, maxBufferSize: 500}).readable.getReader();
		for (let n = 0; n < 4 * 48000;) {
			const {value} = await reader.read(), samples = new Float32Array(value.numberOfFrames);
			value.copyTo(samples, {planeIndex: 0, format: 'f32-planar'});
			value.close();
			samples.forEach((s) => out[n++] = s * 32767);
		}
		track.stop();
		return new Uint8Array(out.buffer, 0, 8 * 48000).toBase64();
	})()`))
	must(p.t, err)
	return samplesOf(pcm)
}

// decodes waits until n other participants' videos are being decoded and shown.
func (p *page) decodes(n int) {
	p.t.Helper()
	p.until(fmt.Sprintf(`Array.from(document.querySelectorAll('.others .shows video'))
		.filter((v) => v.videoWidth && v.getVideoPlaybackQuality().totalVideoFrames > 10).length === %d`, n))
}

func (p *page) connected() { p.until(`document.querySelector('#call-clock')`) }

// tryToLeave reloads a page that is in a call, and answers the browser's question.
func (p *page) tryToLeave(agree bool) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	questions := chromedp.Events(ctx, cdppage.JavascriptDialogOpening)
	eval[bool](p, "setTimeout(() => location.reload()), true")
	for question, err := range questions {
		if err != nil || question.Type != "beforeunload" {
			p.t.Fatalf("got %+v, %v, want a question before leaving", question, err)
		}
		call(p, cdppage.HandleJavaScriptDialog, cdppage.HandleJavaScriptDialogParams{Accept: agree})
		return
	}
}

func TestCallBetweenTwoBrowsers(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	wav, said := recordSpeech(t)
	alice, bob := friends(t)
	a, b := alice.phone(wav, "Bob"), bob.phone(wav, "Alice")

	a.press("Voice call")
	a.sees("Ringing…", "never sees your IP address")
	a.screen("call-calling")
	a.press("Hang up")
	b.sees("Missed voice call")

	a.press("Video call")
	b.sees("Incoming video call")
	b.screen("call-ringing")
	b.press("Answer with video")
	a.decodes(1)
	b.decodes(1)
	a.screen("call-video")
	a.press("Camera")
	b.decodes(0)
	b.press("Camera")
	understood(t, "at Bob's", b.hears(), said)
	understood(t, "at Alice's", a.hears(), said)
	addresses := regexp.MustCompile(`\d+\.\d+\.\d+\.\d+`).FindAllString(
		eval[string](b, "connections.at(-1).remoteDescription.sdp"), -1)
	constants := []string{"0.0.0.0", "192.0.2.1", "127.0.0.1"} // Chromium puts the last in its origin line
	if slices.ContainsFunc(addresses, func(ip string) bool { return !slices.Contains(constants, ip) }) {
		t.Errorf("the callee's page has the addresses %q", addresses)
	}

	a.press("Mute")
	b.find("image", "Muted")
	b.screen("call-voice")
	b.press("Devices and connection")
	b.until(`document.querySelector('#call-level').value > 0.1`)
	b.until(`document.querySelector('select').length > 2`)
	eval[bool](b, `const select = document.querySelector('select');
		select.selectedIndex = 2; select.onchange(), true`)
	b.until(`connections.at(-1).getSenders()[0].track.label === select.selectedOptions[0].text`)
	b.screen("call-devices")
	b.press("Close")
	a.press("Share screen")
	b.until(`document.querySelector('.others .screen video')?.videoWidth`)

	b.press("Back to chats")
	b.say("still there?")
	b.screen("call-bar")
	a.tryToLeave(false)
	b.until(`document.querySelector('.others .screen video')`)
	a.tryToLeave(true)
	b.sees("The call has ended", "Incoming video call, 0:")
	a.awaits("still there?")
	a.press("Bob")
	a.sees("Outgoing video call, 0:", "still there?")
	b.screen("call-rows")
	b.until(`import('/static/calls-media.js')
		.then(({tracks}) => window.off = !Object.values(tracks).some(Boolean)) && window.off`)
}

func TestCallBetweenBrowserAndCommand(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	wav, said := recordSpeech(t)
	alice, bob := friends(t)
	a, dir := alice.phone(wav, "Bob"), t.TempDir()
	film, heard, long := filepath.Join(dir, "film.ivf"), filepath.Join(dir, "heard.pcm"),
		filepath.Join(dir, "long.wav")
	shell(t, `sox "$1" "$2" repeat 9`, wav, long)

	answer := bob.start("call", "answer", "--json", "--wait", "1m", "--in", long, "--out", heard, "--out",
		film)
	a.press("Video call")
	a.connected()
	a.recordPlayback() // both jitter buffers settle
	understood(t, "in the browser", a.hears(), said)
	a.press("Hang up")
	if got := answer.next(t)["reason"]; got != "hung_up" {
		t.Errorf("the command ended with %v, want hung_up", got)
	}
	understood(t, "in the command's recording", readPCM(t, heard), said)
	summary, frames := shell(t, `vpxdec --summary --noblit "$1"`, film), 0
	_, _ = fmt.Sscan(summary, &frames)
	if frames < 30 {
		t.Errorf("vpxdec: %s; want at least 30 frames", summary)
	}

	// The other direction, with the recorded video. Without a microphone the user can still listen.
	bob.start("call", "start", alice.id, "--in", long, "--in", film)
	eval[bool](a, "window.refuse = true")
	a.press("Answer")
	a.sees("cannot use a microphone")
	a.screen("call-no-microphone")
	a.press("Only listen")
	a.decodes(1)
	understood(t, "only listening", a.hears(), said)
	a.press("Hang up")
}

func TestGroupCallAndTestCallInBrowser(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	wav, said := recordSpeech(t)
	alice, bob := friends(t)
	others := []*user{bob, newUser(t, "Carol"), newUser(t, "Dmitri")}
	group := alice.json("group", "create", "Band")["group_id"].(string)
	for _, u := range others {
		u.run("contact", "add", alice.id)
		alice.run("group", "add", group, u.id)
		u.eventually(`"status":"joined"`, "group", "list", "--json")
	}
	a := alice.phone(wav, "Band")
	film := filepath.Join(t.TempDir(), "film.ivf")
	shell(t, `ffmpeg -f lavfi -i testsrc2=s=320x180:r=5:d=120 -g 5 -b:v 100k -deadline realtime "$1"`, film)
	for _, u := range others[1:] {
		u.start("call", "start", group, "--in", film)
	}
	removed := bob.command("call", "start", group, "--in", film)
	must(t, removed.Start())
	t.Cleanup(func() { _ = removed.Process.Kill() })
	a.sees("In a call:")
	a.screen("call-room")
	a.press("Join", "Camera")
	a.until(`connections.filter((c) => c.connectionState === 'connected').length === 3`)
	a.until(`document.querySelectorAll('.others .tile').length === 3 && !document.querySelector('.label i')`)
	a.decodes(3)
	a.screen("call-group")
	alice.run("group", "remove", group, bob.id)
	a.until(`document.querySelectorAll('.others .tile').length === 2`)
	if err := removed.Wait(); err == nil {
		t.Error("the removed member's command succeeded")
	}
	a.press("Hang up", "Settings", "Calls")
	a.screen("call-settings")
	a.press("Make a test call")
	a.connected()
	a.press("Camera")
	a.decodes(1)
	a.press("Camera")
	a.recordPlayback()
	understood(t, "the echo", a.hears(), said)
	a.screen("call-test")
}

package browser

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// foxSpeech gives Firefox a microphone that repeats a WAV file, since its fake one is a steady tone, and collects the
// peer connections.
const foxSpeech = `(async () => {
	window.audio = new AudioContext({sampleRate: 48000});
	const buffer = await audio.decodeAudioData(Uint8Array.fromBase64(%q).buffer);
	navigator.mediaDevices.getUserMedia = async () => {
		const source = new AudioBufferSourceNode(audio, {buffer, loop: true});
		const out = new MediaStreamAudioDestinationNode(audio, {channelCount: 1});
		source.connect(out);
		source.start();
		return out.stream;
	};
	window.connections = [];
	window.RTCPeerConnection = class extends RTCPeerConnection {
		constructor(c) { super(c); connections.push(this); }
	};
})()`

// provideSpeaker runs a sound server that discards its output. Without one, Firefox starts no AudioContext.
func provideSpeaker(t *testing.T) {
	if _, err := exec.LookPath("pulseaudio"); err != nil {
		t.Skip("pulseaudio is not installed")
	}
	home := t.TempDir()
	socket := filepath.Join(home, "socket")
	server := exec.CommandContext(t.Context(), "pulseaudio", "-n", "--exit-idle-time=-1", "--use-pid-file=no",
		"--load=module-null-sink rate=48000", "--load=module-native-protocol-unix auth-anonymous=1 socket="+socket)
	server.Env = []string{"HOME=" + home, "XDG_RUNTIME_DIR=" + home}
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	t.Setenv("PULSE_SERVER", "unix:"+socket)
}

func (f *foxTab) speaks(wav string) {
	b, err := os.ReadFile(wav)
	must(f.t, err)
	f.eval(fmt.Sprintf(foxSpeech, base64.StdEncoding.EncodeToString(b)))
}

// recordPlayback records 4 s of audio from the newest peer connection.
func (f *foxTab) recordPlayback() []float32 {
	pcm, err := base64.StdEncoding.DecodeString(f.eval(`new Promise((resolve) => {
		const source = audio.createMediaStreamSource(new MediaStream([connections.at(-1).getReceivers()[0].track]));
		const recorder = audio.createScriptProcessor(16384, 1, 1), out = new Int16Array(4 * 48000);
		let n = 0;
		recorder.onaudioprocess = ({inputBuffer}) => {
			inputBuffer.getChannelData(0).forEach((s) => out[n++] = s * 32767);
			if (n < out.length) return;
			source.disconnect();
			recorder.disconnect();
			resolve(new Uint8Array(out.buffer).toBase64());
		};
		source.connect(recorder).connect(audio.destination);
	})`)["value"].(string))
	must(f.t, err)
	return samplesOf(pcm)
}

// press clicks the button with a text.
func (f *foxTab) press(text string) {
	f.t.Helper()
	find := fmt.Sprintf(`[...document.querySelectorAll('button')].find((b) => b.checkVisibility() &&
		b.innerText.includes(%q))`, text)
	f.until(find)
	f.eval(find + ".id = 'pressed'")
	f.click("#pressed")
	f.eval(`document.getElementById('pressed')?.removeAttribute('id')`)
}

func TestPhoneWithFirefoxCalls(t *testing.T) {
	testenv.Long(t)
	s := newMobileSite(t, 1)
	if s == nil {
		return
	}
	provideSpeaker(t)
	wav, long := endless(t)
	_, said := recordSpeech(t)
	users := s.contacts("Alice", "Bob")
	alice, bob := users[0], users[1]
	network := s.newMobile()
	f := startFirefox(t, network.wrap(needFirefox(t)), "",
		fmt.Sprintf(`user_pref("network.dns.forceResolve", %q); user_pref("media.autoplay.default", 0);`, nodeIP(0)),
		&http.Client{Transport: &http.Transport{DialContext: network.dial}})
	alice.pair(func(link string) {
		f.navigate(link)
		f.press("Continue in this browser")
		f.press("I made this link")
	})
	f.click(".row")
	f.speaks(wav)
	f.until(`audio.state === 'running'`)
	packets := func() int { return int(f.eval(audioPackets)["value"].(float64)) }

	other, heard := bob.talk(long, "start", alice.id)
	f.sees("Incoming voice call")
	soundFollows(t, "Answer", packets, func() { f.click(`[aria-label="Answer"]`) })
	time.Sleep(6 * time.Second) // all of the speech passes, and both jitter buffers settle
	understood(t, "in Firefox", network.calmly(f.recordPlayback), said)
	understood(t, "from Firefox", readPCM(t, heard), said)
	f.click(".mic")
	awaitRecording(t, heard, false)
	f.click(".mic")
	network.sawOneSize()
	soundFollows(t, "a new address", packets, network.changeAddress)
	awaitSound(t, heard)
	f.click(`[aria-label="Hang up"]`)
	other.endsWith(t, "hung_up")

	network.only443.Store(true)
	other, heard = bob.talk(long, "answer", "--wait", "1m")
	f.click(`[aria-label="Voice call"]`)
	awaitSound(t, heard)
	soundFollows(t, "a new address, by TLS", packets, network.changeAddress)
	awaitSound(t, heard)
	f.click(`[aria-label="Hang up"]`)
	other.endsWith(t, "hung_up")
}

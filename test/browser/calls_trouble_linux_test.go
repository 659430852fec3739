package browser

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// endless returns a file with ten minutes of speech.
func endless(t *testing.T) (wav, long string) {
	wav, _ = recordSpeech(t)
	long = filepath.Join(t.TempDir(), "long.wav")
	shell(t, `sox "$1" "$2" repeat 99`, wav, long)
	return wav, long
}

// sent returns the counters of what the user's device has sent in its call.
func (u *user) sent() (datagrams, bytes float64) {
	peer := u.json("call", "stats")["participants"].([]any)[0].(map[string]any)
	return peer["sent"].(float64), peer["bytes_sent"].(float64)
}

// checkTraffic checks that the user's speech is sent in datagrams of one size, and within the budget.
func (u *user) checkTraffic(browser string) {
	const size, headers = 219, 78 // a padded datagram of the tunnel, and the relay's, UDP and IPv4 headers
	began := time.Now()
	datagrams, bytes := u.sent()
	time.Sleep(8 * time.Second)
	moreDatagrams, moreBytes := u.sent()
	datagrams, bytes = moreDatagrams-datagrams, moreBytes-bytes
	rate := 8 * (bytes + headers*datagrams) / time.Since(began).Seconds() / 1000
	u.t.Logf("%s sends %.0f kbit/s", browser, rate)
	if bytes != size*datagrams || rate > 90 { // a busy machine only lowers the rate
		u.t.Errorf("%s: %v bytes in %v datagrams at %.0f kbit/s, want %d bytes each and 90 kbit/s at most", browser,
			bytes, datagrams, rate, size)
	}
}

func awaitSound(t *testing.T, path string) {
	t.Helper()
	awaitRecording(t, path, true)
}

// awaitRecording waits until a recording that grows has gained two seconds, of which the last has sound or is silent.
func awaitRecording(t *testing.T, path string, wantSound bool) {
	t.Helper()
	const second = 2 * 48_000
	before, _ := os.ReadFile(path)
	if !poll(func() bool {
		time.Sleep(200 * time.Millisecond)
		b, _ := os.ReadFile(path)
		return len(b) > len(before)+2*second && slices.Max(samplesOf(b[len(b)&^1-second:])) > 0.03 == wantSound
	}) {
		t.Fatalf("the other side hears sound: got %t, want %t", !wantSound, wantSound)
	}
}

func TestFirefoxCallSurvivesANewAddress(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	_, long := endless(t)
	alice, bob := friends(t)
	f := alice.openInFirefox(t, "")
	f.eval(`window.RTCPeerConnection = class extends RTCPeerConnection {
			constructor(c) { super(c); window.connection = this; }
		};
		window.received = async () => [...(await connection.getStats()).values()]
			.find((s) => s.type === 'inbound-rtp' && s.kind === 'audio')?.packetsReceived || 0; true`)
	f.click(".row")
	for round, answers := range []bool{false, true} {
		heard := filepath.Join(t.TempDir(), "heard.pcm")
		var other *process
		if answers {
			other = bob.start("call", "start", alice.id, "--json", "--in", long, "--out", heard)
			f.click(`[aria-label="Answer"]`)
		} else {
			other = bob.start("call", "answer", "--json", "--wait", "2m", "--in", long, "--out", heard)
			f.click(`[aria-label="Voice call"]`)
		}
		f.until(`document.querySelector('#call-clock')`)
		awaitSound(t, heard)
		alice.checkTraffic("Firefox")

		f.eval(`window.ufrag = () => /ice-ufrag:\S+/.exec(connection.localDescription.sdp)[0]; window.first = ufrag()`)
		began := time.Now()
		shell(t, `ip addr flush dev out && ip addr add 10.99.0.$1/24 dev out && ip route add default via 10.99.0.2`,
			[]string{"7", "8"}[round])
		f.until(`ufrag() !== first`) // ICE was restarted
		awaitSound(t, heard)
		t.Logf("heard again within %v", time.Since(began))
		f.eval(`received().then((n) => window.before = n)`)
		f.until(`await received() > before + 50`)
		awaitSound(t, heard)
		f.click(`[aria-label="Hang up"]`)
		if got := other.next(t)["reason"]; got != "hung_up" {
			t.Errorf("the call ended with %v, want hung_up", got)
		}
		other.stop()
	}
}

func TestCallOutlastsAnOutage(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	wav, long := endless(t)
	alice, bob := friends(t)
	a, heard := alice.phone(wav, "Bob"), filepath.Join(t.TempDir(), "heard.pcm")
	other := bob.command("call", "start", alice.id, "--in", long, "--out", heard)
	a.menuOf("hello")
	a.press("Forward…")
	must(t, other.Start())
	t.Cleanup(func() {
		_ = other.Process.Kill()
		_ = other.Wait()
	})
	a.sees("Incoming voice call", "Forward to")
	a.screen("call-over-dialog")
	a.press("Answer")
	a.connected()
	awaitSound(t, heard)
	alice.checkTraffic("Chromium")

	microphone := `connections.at(-1).getSenders()[0].track.enabled`
	alice.run("call", "mute")
	a.until("!" + microphone)
	alice.run("call", "mute", "--off")
	a.until(microphone)

	// Chromium gives up on a connection after 15 s, so ICE is restarted.
	ufrag := `/ice-ufrag:\S+/.exec(connections.at(-1).localDescription.sdp)[0]`
	first := eval[string](a, ufrag)
	must(t, other.Process.Signal(syscall.SIGSTOP))
	a.until(ufrag + " !== '" + first + "'")
	must(t, other.Process.Signal(syscall.SIGCONT))
	a.connected()
	awaitSound(t, heard)
	a.until(`connections.at(-1).connectionState === 'connected'`)

	eval[bool](a, `window.notes = [];
		window.OscillatorNode = class extends OscillatorNode {
			start(at) {
				super.start(at);
				if (this.context.state === 'running') notes.push(this.frequency.value);
			}
		}; true`)
	must(t, other.Process.Kill())
	a.sees("Reconnecting…")
	if !poll(func() bool { return strings.Contains(a.text(), "connection lost after") }) { // it takes 30 s
		a.sees("connection lost after")
	}
	a.find("button", "Call back")
	a.until(`/^(425,)+622,494,370$/.test(notes)`) // beeps while it reconnects, and then the falling tone
}

func TestMuteAndHangupWorkWhileTCPIsStalled(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	_, long := endless(t)
	alice, bob := friends(t)
	heard := filepath.Join(t.TempDir(), "heard.pcm")
	answer := bob.start("call", "answer", "--json", "--wait", "2m", "--in", long, "--out", heard)
	// The group tells Alice's packets from the others'.
	caller := alice.command("call", "start", bob.id, "--in", long)
	caller.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Gid: 4242}}
	must(t, caller.Start())
	t.Cleanup(func() {
		_ = caller.Process.Kill()
		_ = caller.Wait()
	})
	awaitSound(t, heard)
	shell(t, `nft 'table inet stall { chain c { type filter hook output priority 0;
		meta skgid 4242 meta l4proto tcp drop; }; }'`)

	// With this timeout, a command that waits for the mailbox outlasts the test's patience.
	control := func(args ...string) {
		cmd := alice.command(append(args, "--timeout", "1h")...)
		must(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
	}
	control("call", "mute")
	awaitRecording(t, heard, false)
	control("call", "mute", "--off")
	awaitSound(t, heard)
	control("call", "hangup")
	if got := answer.next(t)["reason"]; got != "hung_up" {
		t.Errorf("Bob's call ended with %v, want hung_up", got)
	}
}

func TestUnansweredPromptBlocksNoCall(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	wav, long := endless(t)
	alice, bob := friends(t)
	carol := newUser(t, "Carol")
	alice.run("contact", "add", carol.id, "--nick", "Carol")
	a := alice.phone(wav, "Carol")
	a.press("Voice call")
	a.sees("Carol has not accepted you")
	a.press("Hang up", "Bob")

	eval[bool](a, `navigator.mediaDevices.getUserMedia = () => new Promise(() => {}), true`)
	a.press("Voice call")
	a.sees("Allow the microphone")
	a.press("Cancel")
	bob.start("call", "start", alice.id, "--in", long)
	a.press("Answer", "Only listen")
	a.connected()
	a.press("Hang up")
}

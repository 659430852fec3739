package browser

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// audioPackets is an expression for the audio packets that the newest connection has received.
const audioPackets = `(connections.at(-1)?.getStats() || Promise.resolve([])).then((report) =>
	[...report.values()].find((s) => s.type === 'inbound-rtp' && s.kind === 'audio')?.packetsReceived || 0)`

// soundFollows runs an event, waits until audio arrives, and logs how long that took. packets evaluates audioPackets.
// Other tests share the processors, so the time is only checked in fake time, in client/internal/calls.
func soundFollows(t *testing.T, what string, packets func() int, event func()) {
	t.Helper()
	began := time.Now()
	event()
	time.Sleep(3 * mobileDelay) // for the packets under way
	before := packets()
	if !poll(func() bool { return packets() > before+2 }) {
		t.Fatalf("no sound after %s", what)
	}
	t.Logf("sound %v after %s", time.Since(began).Round(10*time.Millisecond), what)
}

func (p *page) soundFollows(t *testing.T, what string, event func()) {
	t.Helper()
	soundFollows(t, what, func() int { return eval[int](p, audioPackets) }, event)
}

// answers taps Answer, and waits for sound.
func (p *page) answers(t *testing.T) {
	t.Helper()
	p.find("button", "Answer")
	p.soundFollows(t, "Answer", func() { p.tap("button", "Answer") })
	p.connected()
}

// details returns the text of the call's dialog.
func (p *page) details() string {
	p.press("Devices and connection")
	p.sees("sees your address")
	defer p.press("Close")
	return eval[string](p, `document.querySelector('dialog').innerText`)
}

// relayOf returns the index of the node that a call's details name.
func (s *mobileSite) relayOf(details string) int {
	return slices.IndexFunc(s.Nodes(), func(n node.EmbeddedNode) bool { return strings.Contains(details, n.ID.Short()) })
}

// busyOnRequest is added to the app's worker.
const busyOnRequest = `new BroadcastChannel('busy').onmessage = ({data}) => {
	for (const end = Date.now() + data; Date.now() < end;);
};
`

// occupyWorker keeps the client's thread busy.
func (p *page) occupyWorker(d time.Duration) {
	eval[bool](p, fmt.Sprintf(`new BroadcastChannel('busy').postMessage(%d), true`, d.Milliseconds()))
}

// talk starts a call command that speaks without end, and returns the file in which it records.
func (u *user) talk(long string, args ...string) (*process, string) {
	heard := filepath.Join(u.t.TempDir(), "heard.pcm")
	return u.start(append(append([]string{"call"}, args...), "--json", "--in", long, "--out", heard)...), heard
}

func (p *process) endsWith(t *testing.T, reason string) map[string]any {
	t.Helper()
	late := time.AfterFunc(patience, func() { _ = p.Process.Kill() })
	defer late.Stop()
	result := p.next(t)
	if result["reason"] != reason {
		t.Errorf("the command's call ended with %v, want %s", result["reason"], reason)
	}
	p.stop()
	return result
}

func TestPhoneCallSurvivesTrouble(t *testing.T) {
	testenv.Long(t)
	s := newMobileSite(t, 3)
	if s == nil {
		return
	}
	wav, long := endless(t)
	_, said := recordSpeech(t)
	users := s.contacts("Alice", "Bob")
	alice, bob := users[0], users[1]
	p, network := s.phone(alice, wav, "Bob")

	eval[bool](p, `import('/static/calls-media.js').then(({sources}) =>
		sources.addEventListener('unreachable', () => window.complained = true)).then(() => true)`)
	other, heard := bob.talk(long, "start", alice.id)
	p.answers(t)
	p.recordPlayback() // both jitter buffers settle
	understood(t, "on the phone", network.calmly(p.hears), said)
	understood(t, "in the terminal", readPCM(t, heard), said)
	network.sawOneSize()
	if stats := bob.run("call", "stats"); !strings.Contains(stats, "Alice uses the web app") {
		t.Errorf("the terminal shows %q, want a remark on the phone's relay", stats)
	}

	ufrag := `/ice-ufrag:\S+/.exec(connections.at(-1).localDescription.sdp)[0]`
	first := eval[string](p, ufrag)
	p.occupyWorker(12 * time.Second)
	eval[bool](p, `window.busy = true; import('/static/socket.js').then(({request}) =>
		setTimeout(() => request('used').then(() => busy = false), 500)), true`)
	understood(t, "while the worker is busy", network.calmly(p.hears), said)
	awaitSound(t, heard)
	t.Logf("the worker is still busy: %t", eval[bool](p, "busy"))
	p.until("!busy")
	if strings.Contains(p.details(), "UDP is blocked") || eval[string](p, ufrag) != first {
		t.Error("the busy worker has restarted ICE, or the call does not use UDP")
	}

	p.soundFollows(t, "a new address", network.changeAddress)
	awaitSound(t, heard)
	relay := s.relayOf(p.details())
	p.soundFollows(t, "the relay's death", func() { must(t, s.Crash(relay)) })
	awaitSound(t, heard)
	must(t, s.Restart(t.Context(), relay))
	p.soundFollows(t, "a move to a network with only port 443", func() {
		network.only443.Store(true)
		network.changeAddress()
	})
	awaitSound(t, heard)
	p.press("Hang up")
	peer := other.endsWith(t, "hung_up")["participants"].([]any)[0].(map[string]any)
	if lost := peer["lost"].(float64); lost > 2000 || peer["lent"] != true {
		t.Errorf("the terminal reports %v, want a loan, and no loss for the counters between two relays", peer)
	}

	if eval[bool](p, "Boolean(window.complained)") {
		t.Error("the page has reported that it does not reach its relay")
	}

	// The phone calls from there, and its network changes while it rings.
	p.press("Voice call")
	p.sees("Calling…")
	bob.eventually("ringing", "call", "list", "--json")
	network.changeAddress()
	other, heard = bob.talk(long, "answer", "--wait", "1m")
	p.connected()
	p.recordPlayback()
	understood(t, "by TLS", network.calmly(p.hears), said)
	awaitSound(t, heard)
	if details := p.details(); !strings.Contains(details, "UDP is blocked") {
		t.Errorf("got the details %q, want TLS", details)
	}
	p.tryToLeave(true)
	other.endsWith(t, "hung_up")
}

func TestPhonesCallAComputerAndMeetItInAGroup(t *testing.T) {
	testenv.Long(t)
	s := newMobileSite(t, 1)
	if s == nil {
		return
	}
	wav, long := endless(t)
	_, said := recordSpeech(t)
	users := s.contacts("Alice", "Bob", "Carol")
	alice, bob, carol := users[0], users[1], users[2]
	group := alice.json("group", "create", "Band")["group_id"].(string)
	for _, u := range users[1:] {
		alice.run("group", "add", group, u.id)
		u.eventually(`"status":"joined"`, "group", "list", "--json")
	}
	a, network := s.phone(alice, wav, "Carol")

	other, heard := carol.talk(long, "start", alice.id)
	a.answers(t)
	a.recordPlayback()
	understood(t, "on the phone", network.calmly(a.hears), said)
	understood(t, "in the terminal", readPCM(t, heard), said)
	a.soundFollows(t, "a new address", network.changeAddress)
	awaitSound(t, heard)
	a.press("Hang up")
	other.endsWith(t, "hung_up")
	other, heard = carol.talk(long, "answer", "--wait", "1m")
	a.press("Voice call")
	awaitSound(t, heard)
	a.press("Hang up")
	other.endsWith(t, "hung_up")

	desktop := carol.phone(wav, "Alice")
	a.press("Video call")
	desktop.press("Answer with video")
	for _, p := range []*page{a, desktop} {
		p.decodes(1)
		p.hearsAll(1)
	}
	a.press("Hang up")
	desktop.sees("The call has ended")
	desktop.close()

	b, _ := s.phone(bob, wav, "Band")
	_, heard = carol.talk(long, "start", group)
	a.press("Back", "Band", "Join")
	awaitSound(t, heard)
	b.find("button", "Join")
	a.occupyWorker(8 * time.Second)
	b.press("Join")
	for _, p := range []*page{a, b} {
		p.until(`document.querySelectorAll('.others .tile').length === 2 && !document.querySelector('.label i')`)
		p.hearsAll(2)
	}
	a.press("Camera")
	b.decodes(1)
	b.callScreen("group")
}

// hearsAll waits until sound has arrived on n open connections.
func (p *page) hearsAll(n int) {
	p.t.Helper()
	const audible = `Promise.all(connections.filter((c) => c.connectionState === 'connected').map((c) => c.getStats()))
		.then((all) => all.filter((report) => [...report.values()]
			.some((s) => s.type === 'inbound-rtp' && s.totalAudioEnergy > 0.01)).length)`
	if !poll(func() bool { return eval[int](p, audible) == n }) {
		p.fail("got sound on %d connections, want %d", eval[int](p, audible), n)
	}
}

func TestPhoneIsToldWhyAReverseProxyBlocksItsCall(t *testing.T) {
	testenv.Long(t)
	s := newMobileSite(t, 1)
	if s == nil {
		return
	}
	must(t, s.SetWeb(t.Context(), 0, webgate.Config{Host: nodeName(0), Port: 443, BehindProxy: true, AppDir: appDir(t),
		Proxies: []string{nodeIP(0)}}))
	pair, err := tls.LoadX509KeyPair(s.cert, s.key)
	must(t, err)
	l, err := tls.Listen("tcp", nodeIP(0)+":443", &tls.Config{Certificates: []tls.Certificate{pair}})
	must(t, err)
	proxy := &http.Server{Handler: httputil.NewSingleHostReverseProxy(
		&url.URL{Scheme: "http", Host: net.JoinHostPort(nodeIP(0), "7780")})}
	go func() { _ = proxy.Serve(l) }()
	t.Cleanup(func() { _ = proxy.Close() })
	wav, long := endless(t)
	users := s.contacts("Alice", "Bob")
	p, network := s.phone(users[0], wav, "Bob")

	other, heard := users[1].talk(long, "start", users[0].id)
	p.answers(t)
	awaitSound(t, heard)
	p.tryToLeave(true)
	other.endsWith(t, "hung_up") // the relay has said goodbye
	p.awaits("Incoming voice call, 0:")
	p.press("Bob")

	network.only443.Store(true)
	p.press("Voice call")
	p.sees("The call cannot connect", "behind a reverse proxy")
	p.phoneScreen("call-proxy")
}

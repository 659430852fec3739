package browser

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/pion/stun/v4"
	"golang.org/x/sys/unix"

	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A mobileSite is a cluster whose nodes have addresses of their own in the test's network namespace, and serve the web
// app by HTTPS on port 443. That namespace has no way out.
type mobileSite struct {
	*node.Embedded
	t         *testing.T
	cert, key string
	phones    int
}

func nodeIP(i int) string   { return fmt.Sprint("10.99.0.", i+1) }
func nodeName(i int) string { return fmt.Sprintf("node%d.starling.test", i) }

// newMobileSite returns nil if it has run the test in a namespace; the caller must then return.
func newMobileSite(t *testing.T, nodes int) *mobileSite {
	if *webMode {
		t.Skip("the test runs without -web, which would change nothing")
	}
	needCallTools(t)
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		t.Skip("a phone's network needs /dev/net/tun")
	}
	if !testenv.InNamespace(t) {
		return nil
	}
	cfg := node.EmbeddedConfig{Name: "club", NoOps: true, Dir: t.TempDir()}
	for i := range nodes {
		shell(t, `ip addr add "$1" dev lo`, nodeIP(i))
		cfg.Hosts = append(cfg.Hosts, localHost(nodeIP(i)))
	}
	app := copyApp(t)
	app.edit("app/worker.js", "import ", busyOnRequest+"import ")
	cluster, err := node.StartEmbedded(t.Context(), cfg)
	must(t, err)
	t.Cleanup(func() { must(t, cluster.Close()) })
	must(t, cluster.WaitReady(t.Context()))
	s := &mobileSite{Embedded: cluster, t: t}
	s.cert, s.key = wildcardCertificate(t)
	for i := range nodes {
		must(t, s.SetWeb(t.Context(), i, webgate.Config{Host: nodeName(i), Port: 443, Cert: s.cert, Key: s.key,
			AppDir: app.dir, NoApp: i > 0}))
	}
	return s
}

// A localHost is the machine's network, restricted to one address.
type localHost string

func (h localHost) IP() string { return string(h) }

func (h localHost) at(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(string(h), port)
}

func (localHost) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, addr)
}

func (h localHost) Listen(network, addr string) (net.Listener, error) {
	return net.Listen(network, h.at(addr))
}

func (h localHost) ListenPacket(network, addr string) (net.PacketConn, error) {
	return net.ListenPacket(network, h.at(addr))
}

func wildcardCertificate(t *testing.T) (certFile, keyFile string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"*.starling.test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 2, 0)}
	template.Subject.CommonName = "starling.test"
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	certFile, keyFile = filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	must(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600))
	must(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	return certFile, keyFile
}

// contacts creates accounts that all know each other.
func (s *mobileSite) contacts(names ...string) (users []*user) {
	link, err := s.Link(0)
	must(s.t, err)
	for _, name := range names {
		u := newDevice(s.t)
		u.id = u.json("--cluster", link.String(), "init", "--name", name)["account_id"].(string)
		for _, other := range users {
			u.run("contact", "add", other.id)
			other.run("contact", "add", u.id)
			u.run("send", other.id, "hi")
			other.run("send", u.id, "hello")
		}
		users = append(users, u)
	}
	return users
}

// mobileDelay is the time that a packet takes between a phone and the cluster.
const mobileDelay = 40 * time.Millisecond

// A mobile is the network namespace of a phone. The test carries its packets.
type mobile struct {
	t         *testing.T
	namespace string // its path
	subnet    string // the first three bytes
	addresses int    // how many it has had
	only443   atomic.Bool
	stalls    atomic.Int64 // packets that a busy machine has delayed audibly

	mu    sync.Mutex
	audio map[bool]map[int]int // by whether the phone sent it: how many Opus packets had each size
}

func (s *mobileSite) newMobile() *mobile {
	t := s.t
	holder := exec.Command("sleep", "1h")
	holder.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWNET, Pdeathsig: unix.SIGKILL}
	must(t, holder.Start())
	t.Cleanup(func() {
		_ = holder.Process.Kill()
		_ = holder.Wait()
	})
	s.phones++
	m := &mobile{t: t, namespace: fmt.Sprintf("/proc/%d/ns/net", holder.Process.Pid),
		subnet: fmt.Sprint("10.99.", s.phones), audio: map[bool]map[int]int{true: {}, false: {}}}
	mastName := fmt.Sprint("mast", s.phones)
	mast, radio := openTUN(t, mastName), openTUN(t, "radio")
	shell(t, `ip link set radio netns "$1" && ip addr add "$3.1/24" dev "$2" && ip link set "$2" up &&
		ip route replace default dev "$2"`, fmt.Sprint(holder.Process.Pid), mastName, m.subnet)
	m.inside(`ip link set lo up && ip link set radio up`)
	m.changeAddress()
	go m.carry(radio, mast, true)
	go m.carry(mast, radio, false)
	return m
}

func openTUN(t *testing.T, name string) *os.File {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	must(t, err)
	request, err := unix.NewIfreq(name)
	must(t, err)
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	must(t, unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	f := os.NewFile(uintptr(fd), name)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func (m *mobile) inside(script string) {
	m.t.Helper()
	shell(m.t, `nsenter --net="$1" sh -c "$2"`, m.namespace, script)
}

// changeAddress moves the phone to another network.
func (m *mobile) changeAddress() {
	m.addresses++
	m.inside(fmt.Sprintf(`ip addr flush dev radio && ip addr add %s.%d/24 dev radio && ip route add default via %[1]s.1`,
		m.subnet, 1+m.addresses))
}

// carry passes IPv4 packets with a delay, until the devices are closed.
func (m *mobile) carry(from, to *os.File, sent bool) {
	type flight struct {
		packet []byte
		due    time.Time
	}
	flights := make(chan flight, 8192)
	defer close(flights)
	go func() {
		for f := range flights {
			time.Sleep(time.Until(f.due))
			if time.Since(f.due) > mobileDelay {
				m.stalls.Add(1)
			}
			_, _ = to.Write(f.packet)
		}
	}()
	for {
		packet := make([]byte, 1500)
		n, err := from.Read(packet)
		if err != nil {
			return
		}
		if n >= 28 && packet[0] == 0x45 && m.admits(packet[:n], sent) {
			flights <- flight{packet[:n], time.Now().Add(mobileDelay)}
		}
	}
}

func (m *mobile) admits(packet []byte, sent bool) bool {
	protocol, nodePort := packet[9], binary.BigEndian.Uint16(packet[20:])
	if sent {
		nodePort = binary.BigEndian.Uint16(packet[22:])
	}
	if m.only443.Load() {
		return protocol == unix.IPPROTO_TCP && nodePort == 443
	}
	if protocol == unix.IPPROTO_UDP {
		m.observe(packet[28:], sent)
	}
	return true
}

// observe counts the audio in a TURN message, as the phone's network or its relay could.
func (m *mobile) observe(message []byte, sent bool) {
	var rtp []byte
	if decoded := new(stun.Message); stun.Decode(message, decoded) == nil {
		rtp, _ = decoded.Get(stun.AttrData)
	} else if len(message) > 4 {
		rtp = message[4:min(len(message), 4+int(binary.BigEndian.Uint16(message[2:])))]
	}
	const chromiumOpus, firefoxOpus = 111, 109
	if len(rtp) > 12 && rtp[0]>>6 == 2 && (rtp[1]&0x7f == chromiumOpus || rtp[1]&0x7f == firefoxOpus) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.audio[sent][len(rtp)]++
	}
}

// calmly returns a recording during which the link has kept its delay, or else the fifth.
func (m *mobile) calmly(record func() []float32) (heard []float32) {
	for range 5 {
		before := m.stalls.Load()
		heard = record()
		if m.stalls.Load() == before {
			break
		}
		m.t.Log("the machine has stalled the phone's link during the recording")
	}
	return heard
}

// sawOneSize checks that UDP has carried audio in both directions since the last check, each in packets of one size.
func (m *mobile) sawOneSize() {
	m.t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	for sent, sizes := range m.audio {
		m.t.Logf("audio packets by size (sent: %t): %v", sent, sizes)
		if len(sizes) != 1 {
			m.t.Errorf("sent %t: got audio packets of the sizes %v, want one size", sent, maps.Clone(sizes))
		}
		clear(sizes)
	}
}

// wrap returns a program that runs another in the phone's namespace.
func (m *mobile) wrap(program string) string {
	path := filepath.Join(m.t.TempDir(), "on-phone")
	script := fmt.Sprintf("#!/bin/sh\nexec nsenter --net=%s %s \"$@\"\n", m.namespace, program)
	must(m.t, os.WriteFile(path, []byte(script), 0o700))
	return path
}

// dial connects from within the phone's namespace.
func (m *mobile) dial(_ context.Context, network, addr string) (conn net.Conn, err error) {
	var done sync.WaitGroup
	done.Go(func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		var namespace *os.File
		if namespace, err = os.Open(m.namespace); err != nil {
			return
		}
		defer namespace.Close()
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = net.Dial(network, addr)
		}
	})
	done.Wait()
	return conn, err
}

// phone links a phone to the user's account, with a microphone that plays wav, and shows the chat with a peer.
func (s *mobileSite) phone(u *user, wav, peer string) (*page, *mobile) {
	m := s.newMobile()
	var rules []string
	for i := range s.Nodes() {
		rules = append(rules, "MAP "+nodeName(i)+" "+nodeIP(i))
	}
	b := newPhone(s.t, android, chromedp.ExecPath(m.wrap(needBrowser(s.t))),
		chromedp.Flag("host-resolver-rules", strings.Join(append(rules, "MAP * ~NOTFOUND"), ", ")),
		chromedp.Flag("ignore-certificate-errors", true), chromedp.Flag("use-file-for-fake-audio-capture", wav),
		chromedp.Flag("use-fake-device-for-media-stream", "device-count=2"))
	b.script = watchMedia
	p := u.linkTo(b.visit)
	p.press(peer)
	return p, m
}

package calls_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/client/internal/rtc"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

const linkDelay = 40 * time.Millisecond

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A scene has Alice with a phone and Bob with an installed client, on a cluster whose links all have linkDelay.
type scene struct {
	*swarmtest.World
	t          *testing.T
	alice, bob *client.Client
	browser    *browser
}

// Kinds of web endpoints.
const (
	none = iota
	direct
	proxied
)

func play(t *testing.T, endpoints []int, story func(*testing.T, *scene)) {
	testenv.Slow(t)
	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: len(endpoints), Swarms: 1}, func(t *testing.T, w *swarmtest.World) {
		s := &scene{World: w, t: t, browser: &browser{Endpoint: rtc.NewEndpoint(), host: w.Net.Host("alice"),
			hosts: map[string]string{}}}
		for i, kind := range endpoints {
			s.serveWeb(i, kind)
		}
		// A browser's client has no UDP.
		s.alice = s.create("alice", client.Config{ManualRinging: true})
		s.bob = s.create("bob", client.Config{DialUDP: w.UDPDialer("bob")})
		for _, pair := range [][2]*client.Client{{s.alice, s.bob}, {s.bob, s.alice}} {
			_, err := pair[0].AddContact(t.Context(), pair[1].Account().ID, "")
			must(t, err)
		}
		w.Net.Shape(memnet.Quality{Delay: linkDelay})
		story(t, s)
	})
}

func (s *scene) serveWeb(i, kind int) {
	cfg := webgate.Config{Host: fmt.Sprintf("web%d.test", i), Port: 443, NoApp: true, BehindProxy: kind == proxied}
	switch kind {
	case none:
		return
	case proxied:
		cfg.Listen = ":7780"
	case direct:
		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		template := &x509.Certificate{DNSNames: []string{cfg.Host}, NotAfter: time.Now().AddDate(1, 0, 0)}
		cert, errCert := x509.CreateCertificate(strings.NewReader(strings.Repeat("1", 64)), template, template,
			key.Public(), key)
		private, errKey := x509.MarshalPKCS8PrivateKey(key)
		cfg.Cert = filepath.Join(s.t.TempDir(), "pair.pem")
		cfg.Key = cfg.Cert
		must(s.t, errors.Join(errCert, errKey, os.WriteFile(cfg.Cert, append(
			pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
			pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), 0o600)))
	}
	s.browser.hosts[cfg.Host] = s.NodeHost(i)
	must(s.t, s.SetWeb(s.t.Context(), i, cfg))
}

func (s *scene) create(name string, cfg client.Config) *client.Client {
	cfg.Dir, cfg.Cluster, cfg.Dial = s.t.TempDir(), s.ClusterFile(), s.Dialer(name)
	c, _, err := client.Create(s.t.Context(), cfg, name)
	must(s.t, err)
	ended := make(chan error, 1)
	go func() { ended <- c.Run(s.t.Context()) }()
	s.t.Cleanup(func() { must(s.t, errors.Join(<-ended, c.Close())) })
	return c
}

// bobCalls returns both ends of a call that rings on the phone.
func (s *scene) bobCalls() (phone, other *client.Call) {
	other, err := s.bob.StartCall(s.t.Context(), s.alice.Account().ID, call.Options{})
	must(s.t, err)
	time.Sleep(10 * time.Second)
	return s.alice.CurrentCall(), other
}

// chatter makes both sides send audio until the call ends.
func (s *scene) chatter(other *client.Call) {
	go func() {
		for tick := time.Tick(40 * time.Millisecond); ; {
			other.WriteAudio([]byte{0xf8, 0xff, 0xfe})
			s.browser.WriteAudio([]byte{0xf8, 0xff, 0xfe})
			select {
			case <-tick:
			case <-other.Done():
				return
			}
		}
	}()
}

// soundWithin checks that audio arrives on both sides within a time from now. It ignores what is under way.
func (s *scene) soundWithin(limit time.Duration, event string, other *client.Call) {
	s.t.Helper()
	began, late := time.Now(), time.After(limit)
	time.Sleep(4 * linkDelay)
	for _, audio := range []<-chan call.AudioPacket{s.browser.Audio, other.Audio()} {
		for range len(audio) {
			<-audio
		}
		select {
		case <-audio:
		case <-late:
			s.t.Fatalf("no sound %v after %s: %+v", limit, event, other.Info())
		}
	}
	s.t.Logf("sound %v after %s", time.Since(began), event)
}

func (s *scene) ends(c *client.Call, want call.Reason, within time.Duration) call.Info {
	s.t.Helper()
	select {
	case <-c.Done():
	case <-time.After(within):
	}
	info := c.Info()
	if info.Reason != want {
		s.t.Errorf("after %v: got %+v, want the call ended with %s", within, info, want)
	}
	return info
}

func TestPhoneHasSoundSoonAndKeepsIt(t *testing.T) {
	play(t, []int{direct, direct, direct}, func(t *testing.T, s *scene) {
		phone, other := s.bobCalls()
		rang := other.Info().Rings
		phone.Ring()
		time.Sleep(3 * time.Second)
		if rang || !other.Info().Rings {
			t.Errorf("the caller is told that it rings: %t before Ring, and %t after", rang, other.Info().Rings)
		}
		must(t, phone.Answer(call.Options{Media: s.browser}))
		s.chatter(other)
		s.soundWithin(3*time.Second, "Answer", other)
		phone.SetSuspended(true)
		time.Sleep(5 * time.Second)
		own, peer := phone.Info(), other.Info().Participants[0]
		if !own.Lent || own.Transport != "udp" || own.Participants[0].Lent || !peer.Lent || !peer.Suspended ||
			s.browser.restarts.Load() > 0 {
			t.Errorf("got %+v and %+v, want a loan by UDP, known to both, and a suspension", own, peer)
		}

		s.Net.Move("alice")
		s.browser.moved.Fire()
		s.soundWithin(5*time.Second, "a new address", other)
		time.Sleep(10 * time.Second)
		relay, _ := s.Index(phone.Info().Relay)
		s.Net.Partition(s.NodeHost(relay))
		s.soundWithin(5*time.Second, "the relay's death", other)
		s.Net.Heal()
		time.Sleep(time.Minute)
		s.browser.host.BlockPackets(true)
		s.soundWithin(5*time.Second, "the end of UDP", other)
		time.Sleep(time.Second) // the phone learns the transport from the relay's next report, which sound can overtake
		if stats := other.Info().Participants[0].Stats; stats.Lost > 500 || phone.Info().Transport != "tls" {
			t.Errorf("got %+v by %s, want TLS, and no loss for the skipped counters", stats, phone.Info().Transport)
		}
		phone.Hangup()
		s.ends(other, call.HungUp, 5*linkDelay)
	})
}

func TestSlowPhoneStillConnects(t *testing.T) {
	play(t, []int{direct}, func(t *testing.T, s *scene) {
		s.browser.delay = 12 * time.Second
		phone, err := s.alice.StartCall(t.Context(), s.bob.Account().ID, call.Options{Media: s.browser})
		must(t, err)
		other, err := s.bob.IncomingCall(t.Context())
		must(t, err)
		must(t, other.Answer(call.Options{}))
		s.chatter(other)
		s.soundWithin(16*time.Second, "Answer", other)
		other.Hangup()
		s.ends(phone, call.HungUp, time.Second)
	})
}

func TestPhoneWithoutUDPLeavesARelayBehindAProxy(t *testing.T) {
	play(t, []int{proxied, proxied, direct}, func(t *testing.T, s *scene) {
		s.browser.host.BlockPackets(true)
		phone, _ := s.bobCalls()
		must(t, phone.Answer(call.Options{Media: s.browser}))
		time.Sleep(16 * time.Second)
		if info := phone.Info(); info.State == call.Ended || info.Relay != s.Nodes()[2].ID {
			t.Errorf("got %+v, want the call at the relay without a proxy", info)
		}
		phone.Hangup()
	})
}

func TestPhoneIsToldWhyNoRelayServesIt(t *testing.T) {
	for endpoint, want := range map[int]error{none: call.ErrNoWebRelay, proxied: call.ErrUDPNeeded} {
		t.Run(want.Error(), func(t *testing.T) {
			play(t, []int{endpoint}, func(t *testing.T, s *scene) {
				s.browser.host.BlockPackets(true)
				phone, err := s.alice.StartCall(t.Context(), s.bob.Account().ID, call.Options{Media: s.browser})
				must(t, err)
				if got := s.ends(phone, call.NoRelay, 10*time.Second).Cause; !errors.Is(got, want) {
					t.Errorf("got the cause %v, want %v", got, want)
				}
			})
		})
	}
}

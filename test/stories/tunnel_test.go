package stories

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/transport/proxy/proxytest"
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// behindReverseProxy gives the first node a web endpoint, which another host publishes on port 443.
func behindReverseProxy(t *testing.T, w *swarmtest.World) {
	t.Helper()
	const name = "chat.example.net"
	front := w.Net.Host(name)
	must(t, "enable the web endpoint", w.SetWeb(patient(t), 0, webgate.Config{Host: name, Port: 443, NoApp: true,
		BehindProxy: true, Listen: ":7780", Proxies: []string{front.IP()}}))
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{DNSNames: []string{name}}
	cert, err := x509.CreateCertificate(strings.NewReader(strings.Repeat("1", 64)), template, template, key.Public(), key)
	must(t, "make a certificate", err)
	l, err := front.Listen("tcp", ":443")
	must(t, "listen", err)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: w.NodeHost(0) + ":7780"})
	forward.Transport = &http.Transport{DialContext: front.DialContext, DisableKeepAlives: true}
	server := &http.Server{Handler: forward}
	pair := tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: key}
	go func() { _ = server.Serve(tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}})) }()
	t.Cleanup(func() { _ = server.Close() })
}

// onlyHTTPS is a firewall that drops the packets to all ports but 443.
func onlyHTTPS(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !strings.HasSuffix(addr, ":443") {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return dial(ctx, network, addr)
	}
}

// serveProxy runs a proxy at proxyAddr that connects with dial, and returns its URL.
func serveProxy(t *testing.T, w *swarmtest.World, dial dialFunc) string {
	t.Helper()
	l, err := w.Net.Host("proxy").Listen("tcp", ":1080")
	must(t, "listen", err)
	t.Cleanup(proxytest.Serve(l, "user:secret", dial).Close)
	return "http://user:secret@" + proxyAddr
}

// joinsTalksAndCalls creates an account with cfg and an invitation, and has it write to and call another. It
// returns the fake time that the creation took.
func joinsTalksAndCalls(t *testing.T, w *swarmtest.World, cfg client.Config) time.Duration {
	t.Helper()
	bob := invited(t, w, "bob")
	cfg.Cluster, cfg.Invitation = nil, invite(t, w, "alice")
	began := time.Now()
	c, _, err := client.Create(patient(t), cfg, "alice")
	must(t, "create", err)
	took := time.Since(began)
	alice := &device{Client: c, cfg: cfg}
	alice.run(t)
	alice.knows(t, bob)
	bob.knows(t, alice)
	talk(t, alice, bob, "hello")
	talk(t, bob, alice, "hi")
	out, in := alice.talksTo(t, bob)
	go chatter(out)
	nextAudio(t, in)
	out.Hangup()
	time.Sleep(time.Minute) // the call's signals are confirmed before they expire
	quit(t, alice, bob)
	return took
}

func TestPort443IsEnough(t *testing.T) {
	for name, restrict := range map[string]func(*testing.T, *swarmtest.World, *client.Config){
		"firewall": func(_ *testing.T, w *swarmtest.World, cfg *client.Config) {
			dial := onlyHTTPS(w.Net.Host("alice").DialContext)
			cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, "tcp", addr) }
			w.Net.Host("alice").BlockPackets(true)
		},
		"proxy": func(t *testing.T, w *swarmtest.World, cfg *client.Config) {
			cfg.Proxy = serveProxy(t, w, onlyHTTPS(w.Net.Host("proxy").DialContext))
		},
	} {
		t.Run(name, func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) {
				behindReverseProxy(t, w)
				cfg := config(t, w, "alice")
				restrict(t, w, &cfg)
				if took := joinsTalksAndCalls(t, w, cfg); took > 2*time.Second {
					t.Errorf("creating the account took %v of fake time, want no wait for a timeout", took)
				}
			})
		})
	}
}

func TestOpenClientPortNeedsNoTunnel(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		behindReverseProxy(t, w)
		joinsTalksAndCalls(t, w, config(t, w, "alice"))
		if _, received := w.Net.Host("chat.example.net").Traffic(); received > 0 {
			t.Errorf("the web endpoint received %d bytes, want none", received)
		}
	})
}

func slowProxy(t *testing.T, w *swarmtest.World, delay time.Duration) string {
	return serveProxy(t, w, func(ctx context.Context, network, addr string) (net.Conn, error) {
		if err := retry.Sleep(ctx, delay); err != nil {
			return nil, err
		}
		return w.Net.Host("proxy").DialContext(ctx, network, addr)
	})
}

func TestProxyMayTakeLongToConnect(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		cfg := config(t, w, "alice")
		cfg.Cluster, cfg.Invitation, cfg.Proxy = nil, invite(t, w, "alice"), slowProxy(t, w, 25*time.Second)
		c, _, err := client.Create(patient(t), cfg, "alice")
		must(t, "create", err)
		alice := &device{Client: c, cfg: cfg}
		alice.run(t)
		alice.stored(t, alice.writes(t, alice.id(), "hello"))
	})
}

func TestCallWaitsForASlowProxy(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		cfg := config(t, w, "alice")
		cfg.Proxy = slowProxy(t, w, 6*time.Second)
		joinsTalksAndCalls(t, w, cfg)
	})
}

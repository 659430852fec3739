package stories

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/transport/proxy"
	"github.com/starling-swarm/starling/internal/transport/proxy/proxytest"
)

const proxyAddr = "proxy:1080"

func startProxy(t *testing.T, w *swarmtest.World) *proxytest.Server {
	t.Helper()
	l, err := w.Net.Host("proxy").Listen("tcp", ":1080")
	must(t, "listen", err)
	server := proxytest.Serve(l, "user:secret", w.Net.Host("proxy").DialContext)
	t.Cleanup(server.Close)
	return server
}

// countDirect makes cfg count its open connections, over TCP or UDP, to anything but the proxy; and all attempts.
func countDirect(cfg *client.Config) (open, attempts *atomic.Int32) {
	open, attempts = new(atomic.Int32), new(atomic.Int32)
	for _, dial := range []*func(context.Context, string) (net.Conn, error){&cfg.Dial, &cfg.DialUDP} {
		inner := *dial
		*dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == proxyAddr {
				return inner(ctx, addr)
			}
			attempts.Add(1)
			conn, err := inner(ctx, addr)
			if err != nil {
				return nil, err
			}
			open.Add(1)
			return &countedConn{Conn: conn, open: open}, nil
		}
	}
	return open, attempts
}

type countedConn struct {
	net.Conn
	open   *atomic.Int32
	closed atomic.Bool
}

func (c *countedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}

func TestWithAProxyNothingLeavesByAnotherWay(t *testing.T) {
	for name, set := range map[string]func(*client.Config){
		"socks5": func(cfg *client.Config) { cfg.Proxy = "socks5://user:secret@" + proxyAddr },
		"http in the environment": func(cfg *client.Config) {
			cfg.Getenv = func(name string) string {
				return map[string]string{"https_proxy": "user:secret@" + proxyAddr}[name]
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			club(t, func(t *testing.T, w *swarmtest.World) {
				server, bob := startProxy(t, w), invited(t, w, "bob")
				cfg := config(t, w, "alice")
				cfg.Cluster, cfg.Invitation = nil, invite(t, w, "alice")
				_, direct := countDirect(&cfg)
				set(&cfg)
				c, _, err := client.Create(patient(t), cfg, "alice")
				must(t, "create", err)
				must(t, "close", c.Close())
				cfg.Proxy, cfg.Getenv = "", nil // the profile has kept it
				alice := &device{cfg: cfg}
				alice.reopen(t)
				alice.knows(t, bob)
				bob.knows(t, alice)
				talk(t, alice, bob, "hello")
				talk(t, bob, alice, "hi")
				out, in := alice.talksTo(t, bob)
				go chatter(out)
				nextAudio(t, in)
				out.Hangup()
				if shown := alice.Net().Proxy; !strings.Contains(shown, proxyAddr) || strings.Contains(shown, "secret") {
					t.Errorf("the status shows the proxy as %q", shown)
				}

				time.Sleep(time.Minute) // the call's signals are confirmed before they expire
				server.Close()
				time.Sleep(time.Minute)
				_, err = alice.Wait(patient(t), alice.writes(t, bob.id(), "queued").ID, client.StateStored)
				if !errors.Is(err, client.ErrUnavailable) || !strings.Contains(err.Error(), "proxy") {
					t.Errorf("without the proxy: got %v, want Unavailable and the proxy's name", err)
				}
				startProxy(t, w)
				bob.gets(t, "queued")
				quit(t, alice, bob)
				if n := direct.Load(); n > 0 {
					t.Errorf("got %d direct connections, want none", n)
				}
			})
		})
	}
}

func TestSettingAProxyEndsDirectConnections(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		startProxy(t, w)
		alice, bob := invited(t, w, "alice"), invited(t, w, "bob")
		alice.stop()
		open, attempts := countDirect(&alice.cfg)
		alice.reopen(t)
		talk(t, alice, bob, "direct")
		must(t, "set proxy", alice.SetProxy(t.Context(), "http://user:secret@"+proxyAddr))
		time.Sleep(time.Second)
		before := attempts.Load()
		talk(t, alice, bob, "through the proxy")
		if open.Load() != 0 || before == 0 {
			t.Errorf("got %d of %d direct connections still open, want none of some", open.Load(), before)
		}

		alice.stop()
		must(t, "damage", os.WriteFile(filepath.Join(alice.cfg.Dir, "proxy"), []byte("damaged"), 0o600))
		if _, err := alice.pull(t); err == nil || !strings.Contains(err.Error(), "set the proxy again") {
			t.Errorf("with an unreadable proxy: got %v, want to be told to set it", err)
		}
		if got := attempts.Load(); got != before {
			t.Errorf("got %d further direct connections, want none", got-before)
		}
		alice.reopen(t)
		must(t, "remove proxy", alice.SetProxy(t.Context(), client.ProxyOff))
		talk(t, alice, bob, "direct again")
	})
}

func TestKeptProxyYieldsOnlyToAnotherVariable(t *testing.T) {
	club(t, func(t *testing.T, w *swarmtest.World) {
		alice := invited(t, w, "alice")
		variable := func(url string) func(string) string {
			return func(name string) string { return map[string]string{"ALL_PROXY": url}[name] }
		}
		want := func(when, host string, getenv func(string) string) {
			cfg := alice.cfg
			cfg.Getenv = getenv
			if got, err := cfg.ChooseProxy(); err != nil || !strings.Contains(got.String(), host) {
				t.Errorf("%s: got %s, %v, want %s", when, got, err, host)
			}
		}
		must(t, "keep", alice.KeepProxy(proxy.FromEnv(variable("http://office:3128"))))
		want("in a unit", "office", variable(""))
		want("with another variable", "tor", variable("socks5://tor:9050"))
		must(t, "keep", alice.KeepProxy(proxy.FromEnv(variable("socks5://tor:9050"))))
		want("in a new unit", "tor", variable(""))
		must(t, "set", alice.SetProxy(t.Context(), "socks5://chosen:1080"))
		must(t, "keep", alice.KeepProxy(proxy.FromEnv(variable("http://office:3128"))))
		want("with the setting", "chosen", variable("http://office:3128"))
	})
}

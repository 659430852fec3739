package proxy

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/transport/proxy/proxytest"
)

func TestParseTakesWhatPeopleType(t *testing.T) {
	for text, want := range map[string]string{
		"socks5://127.0.0.1:9050":      "socks5://127.0.0.1:9050",
		" SOCKS5H://tor/\n":            "socks5h://tor:1080",
		"http://[::1]":                 "http://[::1]:80",
		"https://u:secret@proxy":       "https://u:secret@proxy:443",
		"http://u:secret%40x@p:3128":   "http://u:secret%40x@p:3128",
		"http://u:secret@#/?%@p:3128/": "http://u:secret%40%23%2F%3F%25@p:3128",
	} {
		p, err := Parse(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if got, _ := p.For("127.0.0.1:1"); got.String() != want || strings.Contains(p.String(), "secret") {
			t.Errorf("%q: got %s, shown as %s; want %s, shown without the password", text, got, p, want)
		}
	}
	for _, text := range []string{"", "127.0.0.1:9050", "socks4://p:1", "ftp://u:secret@p", "http://u:secret@",
		"http://u:secret@p:70000", "http://u:secret", "socks5://p:0", "http://p/path",
		"http://" + strings.Repeat("p", maxURL)} {
		if _, err := Parse(text); !errors.Is(err, fault.Invalid) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.40q: got %v, want Invalid without the password", text, err)
		}
	}
}

func TestVariablesExemptLoopbackAndNothingByMistake(t *testing.T) {
	for _, name := range Variables[:6] {
		for value, usable := range map[string]bool{"socks5://p:1": true, "p:3128": true, "socks4://p:1": false} {
			env := map[string]string{name: value, "no_proxy": "inside.test,10.0.0.0/8"}
			p := FromEnv(func(name string) string { return env[name] })
			for addr, want := range map[string]bool{"127.0.0.1:7700": false, "localhost:7700": false, "[::1]:7700": false,
				"a.inside.test:7700": false, "10.1.2.3:7700": false, "node.test:7700": true, "192.168.1.2:7700": true} {
				through, err := p.For(addr)
				if got := through != nil || err != nil; got != want || want && (err == nil) != usable {
					t.Errorf("%s=%s, %s: got %v, %v", name, value, addr, through, err)
				}
			}
		}
	}
	if p := FromEnv(func(name string) string { return map[string]string{"NO_PROXY": "x"}[name] }); p != nil {
		t.Errorf("NO_PROXY alone: got %s, want no proxy", p)
	}
}

func TestDialReachesOnlyTheProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		listen := func(host string) net.Listener {
			l, err := network.Host(host).Listen("tcp", ":1")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { l.Close() })
			return l
		}
		server := proxytest.Serve(listen("proxy"), "user:secret@:", network.Host("proxy").DialContext)
		defer server.Close()
		node := listen("node")
		listen("silent")
		dial := func(url string) (net.Conn, error) {
			p, err := Parse(url)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			return p.Dial(ctx, func(ctx context.Context, addr string) (net.Conn, error) {
				if !strings.HasSuffix(url, addr) {
					t.Errorf("%s: dialed %s directly", url, addr)
				}
				return network.Host("client").DialContext(ctx, "tcp", addr)
			}, "node:1")
		}
		for _, scheme := range []string{"socks5", "socks5h", "http"} {
			conn, err := dial(scheme + "://user:secret@:@proxy:1")
			if err != nil {
				t.Fatalf("%s: %v", scheme, err)
			}
			_, _ = io.WriteString(conn, "hello")
			conn.Close()
			far, _ := node.Accept()
			if got, _ := io.ReadAll(far); string(got) != "hello" {
				t.Errorf("%s: got %q through the tunnel, want hello", scheme, got)
			}
			for _, broken := range []string{"user:secret2@proxy:1", "proxy:1", "proxy:2", "silent:1"} {
				_, err := dial(scheme + "://" + broken)
				if !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "proxy "+scheme) ||
					strings.Contains(err.Error(), "secret") {
					t.Errorf("%s://%s: got %v, want Unavailable with the proxy but not its password", scheme, broken, err)
				}
			}
		}
		if got := server.Targets(); !slices.Equal(got, []string{"node:1", "node:1", "node:1"}) {
			t.Errorf("the proxy was asked for %q, want the unresolved name three times", got)
		}
	})
}

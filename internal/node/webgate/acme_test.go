package webgate

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
)

// refusingAuthority serves an ACME directory at https://ca.example that refuses every order, and counts them.
func refusingAuthority(t *testing.T, network *memnet.Network) (roots string, orders *atomic.Int32) {
	dir := t.TempDir()
	own := Config{Host: "ca.example", Cert: filepath.Join(dir, "c"), Key: filepath.Join(dir, "k")}
	writePair(t, own, time.Now())
	l, err := network.Host(own.Host).Listen("tcp", ":443")
	if err != nil {
		t.Fatal(err)
	}
	orders = new(atomic.Int32)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Replay-Nonce", "nonce")
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/":
			fmt.Fprint(w, `{"newNonce": "https://ca.example/nonce", "newAccount": "https://ca.example/account",
				"newOrder": "https://ca.example/order"}`)
		case "/account":
			w.Header().Set("Location", "https://ca.example/account/1")
			fmt.Fprint(w, `{"status": "valid"}`)
		case "/order":
			orders.Add(1)
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprint(w, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many failures"}`)
		}
	})}
	go func() { _ = server.ServeTLS(l, own.Cert, own.Key) }()
	t.Cleanup(func() { _ = server.Close() })
	return own.Cert, orders
}

func TestRefusedRenewalIsReportedAndRetriedEverLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		network, dir := memnet.New(1), t.TempDir()
		roots, orders := refusingAuthority(t, network)

		// The stored certificate is one file with the key first, and is due for renewal in ten days.
		stored := Config{Host: "a.example", Cert: filepath.Join(dir, "c"), Key: filepath.Join(dir, "k")}
		writePair(t, stored, time.Now().Add(-50*day))
		key, _ := os.ReadFile(stored.Key)
		cert, _ := os.ReadFile(stored.Cert)
		if err := os.WriteFile(filepath.Join(dir, stored.Host), append(key, cert...), 0o600); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		g, err := New(Config{Host: stored.Host, Port: 443, NoApp: true, ACME: "https://ca.example/", ACMERoots: roots},
			Env{Dir: dir, Logger: slog.New(slog.NewTextHandler(&log, nil)), DialACME: network.Host("node").DialContext})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { g.certificate.run(ctx) })

		time.Sleep(9 * day)
		if s := g.State(time.Now()); s.Problem != "" || s.Expires == 0 || orders.Load() != 0 {
			t.Errorf("before the renewal: got %+v after %d orders, want the stored certificate", s, orders.Load())
		}
		time.Sleep(day + time.Hour)
		if got := g.State(time.Now()).Problem; !strings.Contains(got, "too many failures (rateLimited)") {
			t.Errorf("got problem %q, want the authority's reason", got)
		}
		time.Sleep(3 * day)
		early := orders.Load()
		time.Sleep(20 * day)
		if later := orders.Load() - early; early > 15 || later != 20 {
			t.Errorf("got %d orders in three days and %d in the next 20, want at most 15 and one a day", early, later)
		}
		if _, err := g.certificate.get(new(tls.ClientHelloInfo)); err != nil {
			t.Errorf("the stored certificate is not served: %v", err)
		}
		stop()
		running.Wait()
		if !strings.Contains(log.String(), "too many failures") {
			t.Errorf("got log %q, want the failed renewals", log.String())
		}
	})
}

func TestRestartKeepsTheBackoffAndNoticesAnotherAuthority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, dir := memnet.New(1), t.TempDir()
		roots, orders := refusingAuthority(t, network)
		stored := Config{Host: "a.example", Cert: filepath.Join(dir, "c"), Key: filepath.Join(dir, "k")}
		writePair(t, stored, time.Now())
		key, _ := os.ReadFile(stored.Key)
		cert, _ := os.ReadFile(stored.Cert)
		if err := os.WriteFile(filepath.Join(dir, stored.Host), append(key, cert...), 0o600); err != nil {
			t.Fatal(err)
		}
		runMinute := func(authority string, orderNow bool) (ordered int32, problem string) {
			g, err := New(Config{Host: stored.Host, Port: 443, NoApp: true, ACME: authority, ACMERoots: roots},
				Env{Dir: dir, Logger: slog.New(slog.DiscardHandler), DialACME: network.Host("node").DialContext, OrderNow: orderNow})
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithTimeout(t.Context(), 59*time.Second)
			defer stop()
			g.certificate.run(ctx)
			if _, err := g.certificate.get(new(tls.ClientHelloInfo)); err != nil {
				t.Errorf("the stored certificate is not served: %v", err)
			}
			return orders.Swap(0), g.State(time.Now()).Problem
		}
		const staging, real = "https://ca.example/?staging", "https://ca.example/"
		if n, problem := runMinute(staging, false); n != 0 || problem != "" {
			t.Errorf("after an upgrade: got %d orders and problem %q, want none", n, problem)
		}
		total := int32(0)
		for range 20 {
			n, problem := runMinute(real, false)
			total += n
			if !strings.Contains(problem, "too many failures") {
				t.Fatalf("got problem %q, want the new authority's reason", problem)
			}
		}
		if total != 5 {
			t.Errorf("got %d orders in 20 restarts, want those after 0, 1, 3, 7 and 15 minutes", total)
		}
		if n, _ := runMinute(real, true); n != 1 {
			t.Errorf("at the operator's request: got %d orders, want 1", n)
		}
		if n, _ := runMinute(real+"?third", false); n != 1 {
			t.Errorf("with other settings: got %d orders, want 1", n)
		}
	})
}

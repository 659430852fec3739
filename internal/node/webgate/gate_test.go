package webgate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestConfigNamesEachProblem(t *testing.T) {
	const host = "chat.example.net"
	for want, c := range map[string]Config{
		"":                     {Host: host, Port: 443},
		"is an IP address":     {Host: "192.0.2.1", Port: 443},
		"want a DNS name":      {Host: host + "/app", Port: 443},
		"web.port":             {Host: host, Port: 70_000},
		"web.listen":           {Host: host, Port: 443, Listen: "7780"},
		"given together":       {Host: host, Port: 443, Cert: "c"},
		"excludes web.cert":    {Host: host, Port: 443, Cert: "c", Key: "k", BehindProxy: true},
		"neither an IP":        {Host: host, Port: 443, BehindProxy: true, Proxies: []string{"nginx"}},
		"needs web.behind":     {Host: host, Port: 443, Proxies: []string{"10.0.0.1"}},
		"want an https URL":    {Host: host, Port: 443, ACME: "http://ca.example"},
		"such as chat.example": {Host: "chat", Port: 443},
	} {
		if got := strings.Join(c.Validate(), "; "); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: got %q, want %q", c, got, want)
		}
	}
}

func TestForwardedAddressIsBelievedOnlyFromAProxy(t *testing.T) {
	direct := Config{Host: "localhost", Port: 1, NoApp: true}
	proxied := Config{Host: "a.example", Port: 443, NoApp: true, BehindProxy: true, Proxies: []string{"10.0.0.0/8"}}
	for _, c := range []struct {
		name                  string
		cfg                   Config
		peer, forwarded, want string
	}{
		{"direct", direct, "192.0.2.1:5", "198.51.100.1", "192.0.2.1:5"},
		{"proxied", proxied, "10.0.0.1:5", "198.51.100.1", "198.51.100.1:0"},
		{"forged first hop", proxied, "10.0.0.1:5", "203.0.113.9, 198.51.100.1", "198.51.100.1:0"},
		{"two proxies", proxied, "10.0.0.1:5", "[2001:db8::1]:77, 10.0.0.2", "[2001:db8::1]:0"},
		{"around the proxy", proxied, "192.0.2.1:5", "198.51.100.1", ""},
		{"no header", proxied, "10.0.0.1:5", "", ""},
	} {
		g, err := New(c.cfg, Env{})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		r := &http.Request{RemoteAddr: c.peer, Header: http.Header{"X-Forwarded-For": {c.forwarded}}}
		if addr, problem := g.remoteAddr(r); problem == "" {
			got = addr.String()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// writePair writes a certificate for cfg.Host that is valid for 90 days from a time.
func writePair(t *testing.T, cfg Config, from time.Time) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{DNSNames: []string{cfg.Host}, NotBefore: from, NotAfter: from.AddDate(0, 0, 90)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for path, block := range map[string]*pem.Block{cfg.Cert: {Type: "CERTIFICATE", Bytes: cert},
		cfg.Key: {Type: "PRIVATE KEY", Bytes: private}} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, from, from); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCertificateFilesFollowRenewals(t *testing.T) {
	dir, issued := t.TempDir(), time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	cfg := Config{Host: "a.example", Port: 443, NoApp: true, Cert: filepath.Join(dir, "c"), Key: filepath.Join(dir, "k")}
	writePair(t, cfg, issued)
	cfg.Host = "b.example"
	if _, err := New(cfg, Env{}); err == nil || !strings.Contains(err.Error(), "not b.example") {
		t.Fatalf("certificate of another name: got %v, want a refusal", err)
	}
	cfg.Host = "a.example"
	g, err := New(cfg, Env{})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(day int, want string) {
		t.Helper()
		if got := g.State(issued.AddDate(0, 0, day)).Problem; !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("day %d: got problem %q, want %q", day, got, want)
		}
	}
	expect(60, "")
	expect(80, "has not been renewed")
	expect(91, "has expired")
	if err := os.WriteFile(cfg.Key, []byte("half written"), 0o600); err != nil {
		t.Fatal(err)
	}
	if pair, err := g.certificate.get(nil); pair == nil || err != nil {
		t.Errorf("during a renewal: got %v, want the old certificate", err)
	}
	expect(60, "failed to find any PEM data")
	writePair(t, cfg, issued.AddDate(0, 0, 85))
	expect(91, "")

	other := cfg
	other.Host = "b.example"
	writePair(t, other, issued.AddDate(0, 0, 86))
	expect(91, "not a.example")
	if pair, _ := g.certificate.get(nil); pair.Leaf.VerifyHostname(cfg.Host) != nil {
		t.Errorf("got a certificate for %v, want the last one for %s", pair.Leaf.DNSNames, cfg.Host)
	}
	if err := os.Remove(cfg.Cert); err != nil {
		t.Fatal(err)
	}
	expect(91, "read certificate")
}

func TestCertificateFilesAreReadAsPeopleSaveThem(t *testing.T) {
	dir := t.TempDir()
	cfg := Config{Host: "a.example", Cert: filepath.Join(dir, "c"), Key: filepath.Join(dir, "k")}
	writePair(t, cfg, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	cert, certErr := os.ReadFile(cfg.Cert)
	key, keyErr := os.ReadFile(cfg.Key)
	if err := errors.Join(certErr, keyErr); err != nil {
		t.Fatal(err)
	}
	for name, save := range map[string]func(string) string{
		"byte order mark":     func(s string) string { return "\ufeff" + s },
		"no final line break": strings.TrimSpace,
		"CRLF and indented":   func(s string) string { return "  " + strings.ReplaceAll(s, "\n", "\r\n  ") },
	} {
		both := save(string(cert)) + save(string(cert)) + save(string(key))
		if err := os.WriteFile(cfg.Cert, []byte(both), 0o600); err != nil {
			t.Fatal(err)
		}
		if pair, err := readPair(cfg.Cert, cfg.Cert, cfg.Host); err != nil || len(pair.Certificate) != 2 {
			t.Errorf("%s: got %v, want a chain of two", name, err)
		}
	}
}

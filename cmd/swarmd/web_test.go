package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/admission"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node/webapp"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
)

// webOperator runs a cluster of one node on the first four ports from base. The next four are free.
func webOperator(t *testing.T) (o *operator, base int, stop func()) {
	o, base = idleOperator(t), testenv.Ports(t, 8)
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(o.home, "swarmd.yaml")}
	ended, cancel := o.runs("create", "--cluster", "club", "--host", "127.0.0.1", "--port", fmt.Sprint(base),
		"--out", o.home)
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	return o, base, func() { cancel(); <-ended }
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func writeFile(t *testing.T, dir, name string, body []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, body, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// selfSigned writes a certificate for localhost and its key.
func selfSigned(t *testing.T) (cert, key string, roots *x509.CertPool) {
	private, dir := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), t.TempDir()
	template := &x509.Certificate{DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, private.Public(), private))
	roots = x509.NewCertPool()
	roots.AddCert(must(x509.ParseCertificate(der)))
	keyBlock := &pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(private))}
	return writeFile(t, dir, "cert", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		writeFile(t, dir, "key", pem.EncodeToMemory(keyBlock)), roots
}

func TestOperatorEnablesTheWebApp(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	o, base, stop := webOperator(t)
	config, app := filepath.Join(o.home, "swarmd.yaml"), t.TempDir()
	writeFile(t, app, webapp.SumsFile, nil)
	writeFile(t, app, "index.html", []byte("the app"))
	port := fmt.Sprint(base + 4)
	url := "http://localhost:" + port
	enable := []string{"web", "enable", "--host", "localhost", "--app-dir", app, "--port"}

	before := string(must(os.ReadFile(config)))
	o.wants("off", "web", "status")
	o.refuses(cli.ExitUsage, "want a DNS name", "web", "enable", "--host", "192.0.2.1")
	o.refuses(cli.ExitFailed, "swarmd web build", "web", "enable", "--host", "localhost", "--port", port)
	o.refuses(cli.ExitFailed, "already in use", append(enable, fmt.Sprint(base+1))...)
	if got := string(must(os.ReadFile(config))); got != before {
		t.Fatalf("a refused command changed the configuration to\n%s", got)
	}

	o.wants("must trust whoever controls this machine", append(enable, port)...)
	o.refuses(cli.ExitUsage, "--move", append(enable, fmt.Sprint(base+5))...)
	stop()
	o.wants("next start", append(enable, port)...)
	o.runs("run")
	o.until(func(s string) bool {
		return strings.Contains(s, ", "+url) && strings.Contains(s, "web app: "+url) && strings.Contains(s, ": ready")
	})
	page := must(http.Get(url))
	defer page.Body.Close()
	if got := string(must(io.ReadAll(page.Body))); got != "the app" {
		t.Errorf("got page %q, want the app", got)
	}
	if out := o.wants("browsers", "check"); strings.Contains(out, "note:") {
		t.Errorf("got %s, want no limit on calls", out)
	}
	var invite struct {
		Link    string `json:"link"`
		WebLink string `json:"web_link"`
	}
	if err := json.Unmarshal([]byte(o.wants("web_link", "invite", "create", "--json")), &invite); err != nil {
		t.Fatal(err)
	}
	link := must(admission.ParseLink(invite.WebLink))
	if invite.WebLink != url+"/#"+invite.Link || link.Text() != invite.Link {
		t.Errorf("got web link %s, want %s/# and %s", invite.WebLink, url, invite.Link)
	}

	// With a certificate, the endpoint shares the client port.
	cert, key, roots := selfSigned(t)
	shared := fmt.Sprint("wss://localhost:", base)
	o.wants("certificate from files", "web", "enable", "--no-app", "--port", fmt.Sprint(base), "--cert", cert, "--key", key)
	o.until(func(s string) bool { return strings.Contains(s, shared) })
	if err := webgate.Probe(t.Context(), shared, link.Cluster.Bootstrap[0].NodeID, roots); err != nil {
		t.Errorf("browser on the shared port: %v", err)
	}
	if err := webgate.ProbeTURN(t.Context(), shared, roots); err != nil {
		t.Errorf("a browser's call on the shared port: %v", err)
	}
	if _, err := rpc.FollowLink(t.Context(), link.Cluster, nil); err != nil {
		t.Errorf("installed client on the shared port: %v", err)
	}
	if code, out, _ := o.types("check"); code != cli.ExitNetwork || !strings.Contains(out, "unknown authority") {
		t.Errorf("check with an untrusted certificate: exit %d, %s", code, out)
	}

	o.wants("off", "web", "disable")
	o.until(func(s string) bool { return !strings.Contains(s, "localhost") })
	if webgate.Probe(t.Context(), shared, link.Cluster.Bootstrap[0].NodeID, roots) == nil {
		t.Error("the disabled endpoint answers")
	}
	if got := must(directory.ParseLink(o.wants("starling:", "link"))).AppURL(); got != "" {
		t.Errorf("the link still names %s", got)
	}
	words := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	if got := string(must(os.ReadFile(config))); words(got) != words(before) {
		t.Errorf("got configuration\n%s\nwant\n%s", got, before)
	}
}

func TestCertificateIsOrderedAndRenewed(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("pebble"); err != nil {
		t.Skip("pebble is not installed")
	}
	o, base, _ := webOperator(t)
	at := func(offset int) string { return fmt.Sprint("127.0.0.1:", base+offset) }
	cert, key, _ := selfSigned(t)
	config := must(json.Marshal(map[string]any{"pebble": map[string]any{"listenAddress": at(5), "certificate": cert,
		"privateKey": key, "tlsPort": base + 4, "httpPort": base + 4, "certificateValidityPeriod": 30,
		"profiles": map[string]any{"default": map[string]any{"validityPeriod": 30}}}}))
	dnsFlag := "-dns01"
	if usage, _ := exec.Command("pebble-challtestsrv", "-help").CombinedOutput(); strings.Contains(string(usage), "-dnsserver") {
		dnsFlag = "-dnsserver" // its name in later versions
	}
	for _, server := range []struct {
		addr    string
		command []string
	}{
		{at(7), []string{"pebble-challtestsrv", dnsFlag, at(6), "-management", at(7), "-defaultIPv6=", "-http01=",
			"-https01=", "-tlsalpn01="}},
		{at(5), []string{"pebble", "-dnsserver", at(6), "-config", writeFile(t, t.TempDir(), "pebble.json", config)}},
	} {
		cmd := exec.CommandContext(t.Context(), server.command[0], server.command[1:]...)
		cmd.Env = []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0"}
		running := testenv.Start(t, cmd)
		t.Cleanup(func() { _ = running.Wait() })
		o.until(func(string) bool {
			running.MustRun(t)
			conn, err := net.Dial("tcp", server.addr)
			return err == nil && conn.Close() == nil
		})
	}
	enable := []string{"web", "enable", "--host", "chat.starling.test", "--listen", at(4), "--no-app",
		"--acme", "https://" + at(5) + "/dir"}
	o.refuses(cli.ExitNetwork, "it has no certificate", enable...) // the ACME server is not trusted
	o.wants("it has no certificate", "status")
	enable = append(enable, "--acme-roots", cert)
	o.refuses(cli.ExitNetwork, "Failed to connect", append(enable, "--listen", "127.0.0.2:"+fmt.Sprint(base+4))...)
	o.wants("certificate from acme", enable...)

	served := func() string {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		dialer := tls.Dialer{Config: &tls.Config{ServerName: "chat.starling.test", InsecureSkipVerify: true}}
		conn := must(dialer.DialContext(ctx, "tcp", at(4))).(*tls.Conn)
		defer conn.Close()
		leaf := conn.ConnectionState().PeerCertificates[0]
		if !strings.Contains(leaf.Issuer.CommonName, "Pebble") {
			t.Fatalf("got a certificate from %s, want one from Pebble", leaf.Issuer)
		}
		return leaf.SerialNumber.String()
	}
	first := served()
	o.until(func(string) bool { return served() != first })

	renewed := served()
	o.wants("certificate from acme", append(enable, "--acme", "https://"+at(5)+"/dir?other")...)
	if served() == renewed {
		t.Error("the former authority's certificate is still served")
	}
}

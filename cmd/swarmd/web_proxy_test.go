package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// TestReverseProxySamples runs the samples of deploy/proxies in front of a node whose client port is closed, and
// checks what is said about each line that an operator may leave out.
func TestReverseProxySamples(t *testing.T) {
	testenv.Long(t)
	o, base := idleOperator(t), testenv.Ports(t, 8)
	at := func(offset int) string { return fmt.Sprint("127.0.0.1:", base+offset) }
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(o.home, "swarmd.yaml")}
	o.runs("create", "--cluster", "club", "--host", "127.0.0.1", "--port", fmt.Sprint(base), "--client", at(7),
		"--out", o.home)
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	front := fmt.Sprint("localhost:", base+5)
	o.wants("behind a proxy", "web", "enable", "--host", "localhost", "--port", fmt.Sprint(base+5), "--behind-proxy",
		"--listen", at(4), "--no-app")
	o.until(func(s string) bool { return strings.Contains(s, "wss://"+front) })
	id := must(directory.ParseLink(o.wants("starling:", "link"))).Bootstrap[0].NodeID
	cert, key, roots := selfSigned(t)

	// Each function adapts a sample to this machine, and returns the arguments that run it.
	programs := map[string]func(dir string, edit *strings.Replacer) []string{
		"nginx": func(dir string, edit *strings.Replacer) []string {
			const live = "/etc/letsencrypt/live/chat.example.net/"
			site := strings.NewReplacer("listen 443", "listen "+at(5), "listen [::]:443 ssl;", "",
				live+"fullchain.pem", cert, live+"privkey.pem", key, "127.0.0.1:7780", at(4),
			).Replace(edit.Replace(string(must(os.ReadFile("../../deploy/proxies/nginx.conf")))))
			whole := "daemon off; master_process off; pid pid; events {} http {\n" + site + "}"
			return []string{"-p", dir, "-e", "stderr", "-c", writeFile(t, dir, "nginx.conf", []byte(whole))}
		},
		"caddy": func(dir string, edit *strings.Replacer) []string {
			site := strings.NewReplacer("\nchat.example.net {", "\n"+front+" {\nbind 127.0.0.1\ntls "+cert+" "+key,
				"127.0.0.1:7780", at(4)).Replace(edit.Replace(string(must(os.ReadFile("../../deploy/proxies/Caddyfile")))))
			return []string{"run", "--config", writeFile(t, dir, "Caddyfile", []byte("{\nadmin off\nauto_https off\n}\n"+site))}
		},
	}
	for _, c := range []struct{ program, line, instead, want string }{
		{"nginx", "#", "#", ""},
		{"nginx", "proxy_set_header Upgrade", "#", "does not forward WebSockets"},
		{"nginx", "proxy_http_version", "#", "does not forward WebSockets"},
		{"nginx", "proxy_set_header X-Forwarded-For", "#", "in the header X-Forwarded-For"},
		{"nginx", "127.0.0.1:7780", at(6), "does not reach the node"},
		{"caddy", "#", "#", ""},
		{"caddy", "reverse_proxy", "respond hello #", "another site answers"},
	} {
		t.Run(c.program+" "+c.want, func(t *testing.T) {
			if _, err := exec.LookPath(c.program); err != nil {
				t.Skip(c.program + " is not installed")
			}
			dir := t.TempDir()
			cmd := exec.CommandContext(t.Context(), c.program, programs[c.program](dir, strings.NewReplacer(c.line, c.instead))...)
			cmd.Env, cmd.Stderr = []string{"HOME=" + dir}, t.Output()
			cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
			proxy := testenv.Start(t, cmd)
			t.Cleanup(func() { _ = proxy.Wait() })
			o.until(func(string) bool {
				proxy.MustRun(t)
				conn, err := net.Dial("tcp", at(5))
				return err == nil && conn.Close() == nil
			})
			err := webgate.Probe(t.Context(), "wss://"+front, id, roots)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if c.want != "" {
				return
			}
			if err := webgate.ProbeTURN(t.Context(), "wss://"+front, roots); err != webgate.ErrOnlyHTTP {
				t.Errorf("calls through the proxy: got %v, want %v", err, webgate.ErrOnlyHTTP)
			}
			link := strings.TrimSpace(o.wants("starling:invite/", "invite", "create"))
			account, _, err := client.Create(t.Context(), client.Config{Dir: t.TempDir(), Invitation: link}, "Alice")
			if err != nil {
				t.Fatalf("create an account through the proxy: %v", err)
			}
			if err := account.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestCheckExplainsWherePhonesCannotCall(t *testing.T) {
	n := node.NodeStatus{ID: strings.Repeat("a", 64), Web: "https://chat.example.net", ClientAddrs: []string{"a.example:7700"}}
	blocked := &node.Status{Ports: []node.PortCheck{{Node: n.ID, Purpose: "calls"}}}
	for _, c := range []struct {
		status *node.Status
		cause  error
		want   string
	}{
		{new(node.Status), webgate.ErrOnlyHTTP, "only from networks that let UDP reach a.example:7700: a reverse proxy"},
		{blocked, webgate.ErrOnlyHTTP, "cannot call through node aaaaaaaa: its UDP port is blocked, and a reverse proxy"},
		{new(node.Status), webgate.ErrNoCalls, "calls.enabled is off"},
	} {
		if got := explainPhoneCalls(c.status, n, c.cause); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q in it", got, c.want)
		}
	}
}

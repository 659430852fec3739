package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestProfileWorksThroughARealSOCKSServer(t *testing.T) {
	testenv.Long(t)
	program, err := exec.LookPath("microsocks")
	if err != nil {
		t.Skip("microsocks is not installed")
	}
	term, port := newShell(t), fmt.Sprint(testenv.Ports(t, 1))
	server := testenv.Start(t, exec.Command(program, "-i", "127.0.0.1", "-p", port, "-u", "user", "-P", "secret"))
	stop := func() { _ = server.Stop(os.Kill) }
	defer stop()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(10 * time.Millisecond) {
		server.MustRun(t)
		if conn, err := net.Dial("tcp", "127.0.0.1:"+port); err == nil {
			conn.Close()
			break
		}
	}
	body, _ := os.ReadFile(term.file)
	cf, err := directory.ParseClusterFile(body)
	if err != nil {
		t.Fatal(err)
	}
	term.file = cf.Link().String() // every command follows the link before it opens its profile

	bob := term.do("-p", "bob", "init")["account_id"].(string)
	term.do("-p", "alice", "--proxy", "socks5h://user:secret@127.0.0.1:"+port, "init")
	term.do("-p", "alice", "send", bob, "hello")
	if got := term.do("-p", "bob", "receive")["text"]; got != "hello" {
		t.Errorf("got %v, want hello", got)
	}
	if got, want := term.do("-p", "alice", "net", "status")["proxy"], "socks5h://user:xxxxx@127.0.0.1:"+port; got != want {
		t.Errorf("net status: got proxy %v, want %s", got, want)
	}
	stop()
	if code, _, stderr := term.try("-p", "alice", "send", bob, "direct"); code != cli.ExitNetwork ||
		!strings.Contains(stderr, "reach proxy") {
		t.Errorf("without the server: got exit code %d and %s, want %d and the proxy", code, stderr, cli.ExitNetwork)
	}
}

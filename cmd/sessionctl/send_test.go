package main

import (
	"io"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestSendArguments(t *testing.T) {
	for _, tc := range []struct {
		name, stdin string
		args        []string
		peers, text string
	}{
		{"text", "", []string{"bob", "hi"}, "bob", "hi"},
		{"several peers", "", []string{"bob", "carol", "hi"}, "bob carol", "hi"},
		{"stdin by name", "from a pipe\n", []string{"bob", "-"}, "bob", "from a pipe"},
		{"stdin alone", "from a pipe", []string{"bob"}, "bob", "from a pipe"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a := newApp(strings.NewReader(tc.stdin), io.Discard, io.Discard)
			peers, text, err := a.sendArgs(tc.args, nil, false)
			if err != nil || strings.Join(peers, " ") != tc.peers || text != tc.text {
				t.Errorf("got %q, %q, %v; want %q, %q", peers, text, err, tc.peers, tc.text)
			}
		})
	}
}

func TestSendRefusesEmptyAndOverlongInput(t *testing.T) {
	for stdin, want := range map[string]int{"": cli.ExitUsage,
		strings.Repeat("x", client.MaxText+1): cli.ExitFailed} {
		args := []string{"--home", t.TempDir(), "send", "bob", "-"}
		if got := run(t.Context(), args, strings.NewReader(stdin), io.Discard, io.Discard); got != want {
			t.Errorf("%d bytes: got exit code %d, want %d", len(stdin), got, want)
		}
	}
}

func TestSendWithoutClusterQueuesAndSendsLater(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const id = "00112233445566778899aabbccddeeff"
	c, err := node.StartEmbedded(t.Context(),
		node.EmbeddedConfig{Name: "dark", Nodes: 3, Dir: t.TempDir(), NoOps: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	term := &shell{t: t, home: t.TempDir(), file: c.ClusterFile().Link().String()}
	term.do("-p", "alice", "init", "--name", "Alice")
	bob := term.do("-p", "bob", "init", "--name", "Bob")
	carol := term.do("-p", "carol", "init", "--name", "Carol")["account_id"].(string)
	term.do("context", "add", "dark", term.file)
	term.file = "dark"

	everyNode(t, c.Crash)
	var both sync.WaitGroup
	const second = "ffeeddccbbaa99887766554433221100"
	both.Go(func() {
		code, out, errs := term.try("-p", "alice", "send", bob["account_id"].(string), "later", "--id", id)
		if code != 3 || !strings.Contains(out, `"status":"queued"`) || !strings.Contains(out, id) {
			t.Errorf("send: got exit code %d, stdout %s, stderr %s; want 3 and status queued",
				code, out, errs)
		}
		if code, _, errs := term.try("-p", "alice", "log"); code != 0 ||
			!strings.Contains(errs, `"kind":"note"`) {
			t.Errorf("log while offline: got exit code %d and %s, want 0 and a note", code, errs)
		}
		for _, change := range [][]string{{"edit", "last", "later"}, {"react", "last", "👍"}, {"typing", "me"},
			{"contact", "nick", bob["account_id"].(string), "bobby"}, {"block", carol}} {
			code, _, errs := term.try(append([]string{"-p", "alice", "--timeout", "300ms"}, change...)...)
			if code != 3 || strings.Contains(errs, "deadline") {
				t.Errorf("%s while offline: got exit code %d and %s, want 3 and why", change, code, errs)
			}
		}
		term.try("-p", "alice", "--timeout", "300ms", "send", bob["account_id"].(string),
			"never mind", "--id", second)
		if code, _, errs := term.try("-p", "alice", "--timeout", "300ms", "resend", second); code != 3 {
			t.Errorf("resend while offline: got exit code %d and %s, want 3", code, errs)
		}
	})
	both.Go(func() {
		if code, _, _ := term.try("-p", "bob", "device", "approve", "AAAAAAAA"); code != 3 {
			t.Errorf("approve while offline: got exit code %d, want 3", code)
		}
		if code, _, _ := term.try("-p", "bob", "receive"); code != 3 {
			t.Errorf("receive while offline: got exit code %d, want 3", code)
		}
	})
	both.Wait()

	everyNode(t, func(i int) error { return c.Restart(t.Context(), i) })
	term.do("-p", "alice", "cancel", second) // before the next connection sends it
	if code, _, errs := term.try("-p", "alice", "cancel", id); code != 1 {
		t.Errorf("cancel what is stored: got exit code %d and %s, want 1", code, errs)
	}
	sent := term.do("-p", "alice", "send", bob["account_id"].(string), "later", "--id", id,
		"--timeout", "3m")
	if sent["status"] != "stored" && sent["status"] != "delivered" {
		t.Errorf("second send with the same id: got status %v, want stored", sent["status"])
	}
	if m := term.do("-p", "bob", "receive"); m["text"] != "later" || m["id"] != id {
		t.Errorf("got %v, want the queued message", m)
	}
	if code, _, _ := term.try("-p", "bob", "receive", "--timeout", "3s"); code != 6 {
		t.Errorf("a second copy: got exit code %d, want 6 (none)", code)
	}
}

// everyNode does something to all three nodes at once.
func everyNode(t *testing.T, do func(i int) error) {
	t.Helper()
	var all errgroup.Group
	for i := range 3 {
		all.Go(func() error { return do(i) })
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}
}

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// patience bounds every wait of these tests: nothing is expected to take that long, even on a busy machine.
const patience = 5 * time.Minute

// operator types commands about a cluster of processes, whose nodes run in this one.
type operator struct {
	t    *testing.T
	home string
	env  []string
	ctx  context.Context
	all  sync.WaitGroup
	stop map[int]func() // of the founders, by their numbers

	failure atomic.Pointer[string] // of a node that could not run
}

// idleOperator returns an operator who has no cluster yet.
func idleOperator(t *testing.T) *operator {
	t.Helper()
	dir := t.TempDir()
	if len(dir) > 60 { // its admin sockets need a short path
		var err error
		if dir, err = os.MkdirTemp("", "ops"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
	}
	ctx, stop := context.WithCancel(t.Context())
	o := &operator{t: t, home: filepath.Join(dir, "home"), ctx: ctx, stop: make(map[int]func())}
	t.Cleanup(func() { stop(); o.all.Wait() })
	return o
}

// newOperator makes a cluster of three nodes, and returns when it is ready. Commands ask node 1.
func newOperator(t *testing.T) *operator {
	t.Helper()
	o := idleOperator(t)
	o.wants("created cluster", "init", "--cluster", "home", "--nodes", "3", "--out", o.home, "--base-port",
		fmt.Sprint(testenv.Ports(t, 12)))
	for i := 1; i <= 3; i++ {
		o.starts(i)
	}
	o.env = []string{"SWARMD_CONFIG=" + o.config(1)}
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })
	return o
}

func (o *operator) config(i int) string {
	return filepath.Join(o.home, fmt.Sprint("node-", i), "swarmd.yaml")
}

// starts starts a founder, and stops ends it.
func (o *operator) starts(i int) {
	ended, stop := o.runs("run", "--config", o.config(i))
	o.stop[i] = func() { stop(); <-ended }
}

func (o *operator) stops(i int) { o.stop[i]() }

// types runs a command and returns its exit code and what it printed.
func (o *operator) types(args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	ctx, stop := context.WithTimeout(o.ctx, 5*time.Minute)
	defer stop()
	code = cli.Main(ctx, newRoot(o.env), args, strings.NewReader(""), &out, &errs)
	return code, out.String(), errs.String()
}

// wants types a command that must succeed and say something.
func (o *operator) wants(say string, args ...string) string {
	o.t.Helper()
	code, out, errs := o.types(args...)
	if code != 0 || !strings.Contains(out+errs, say) {
		o.t.Fatalf("swarmd %s: exit %d, %s%s; want it to say %q", strings.Join(args, " "), code, out, errs,
			say)
	}
	return out
}

// runs starts a node that lives until stop or the end of the test, and returns its exit code to come.
func (o *operator) runs(args ...string) (ended <-chan int, stop func()) {
	root, code := newRoot(o.env), make(chan int, 1)
	ctx, stop := context.WithCancel(o.ctx)
	o.all.Go(func() {
		exit := cli.Main(ctx, root, args, strings.NewReader(""), io.Discard, io.Discard)
		// A node that was removed ends with another code, which its test expects.
		if exit == cli.ExitFailed || exit == cli.ExitUsage {
			o.failure.Store(new(fmt.Sprintf("swarmd %q has ended with exit code %d", args, exit)))
		}
		code <- exit
	})
	return code, stop
}

// until types status until it says something.
func (o *operator) until(ok func(status string) bool) {
	o.t.Helper()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(100 * time.Millisecond) {
		if code, out, _ := o.types("status"); code == 0 && ok(out) {
			return
		}
		if failure := o.failure.Load(); failure != nil {
			o.t.Fatal(*failure)
		}
	}
	_, out, errs := o.types("status")
	o.t.Fatalf("status says %s%s", out, errs)
}

// TestOperatorLetsNodesComeAndGo types what docs/host/nodes.md says.
func TestOperatorLetsNodesComeAndGo(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	home, config := o.home, o.config

	o.wants("mailbox-bytes: 67108864, was 536870912", "limit", "set", "mailbox-bytes=67108864",
		"circuits-per-address=4096")
	if code, _, errs := o.types("limit", "set", "mailbox-bytes=1"); code != cli.ExitUsage {
		t.Errorf("a mailbox of a byte: exit %d, %s", code, errs)
	}
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if now := o.wants("circuits-per-address", "limit", "list"); strings.Contains(now, " 4096 ") {
			break
		} else if time.Since(began) > patience {
			t.Fatalf("a limit was set and does not hold: %s", now)
		}
	}

	o.wants("682 of the 1365 slots of swarm 1 would move to a new swarm", "swarm", "split", "1", "--dry-run")
	o.wants("1397", "swarm", "move-slots", "0-31", "--to", "2")
	o.wants(": 0 to 31, 1365 to 2729", "swarm", "show", "2")
	o.wants("2763", "swarm", "merge", "3", "2")
	o.wants("0 slots would stay", "swarm", "halt", "--dry-run")
	o.wants("2763", "swarm", "halt")
	o.wants("would wait: no other node can take it", "node", "drain", "node-3", "--dry-run")
	code, _, errs := o.types("node", "drain", "node-3")
	if code == 0 || !strings.Contains(errs, "join-token create") {
		t.Errorf("drain one of three: exit %d, %s; want it to ask for another node", code, errs)
	}
	token := strings.TrimSpace(o.wants("starling:join/", "join-token", "create", "--for", "30m"))
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) { // a node hears of an order a little later
		if _, out, _ := o.types("join-token", "list"); strings.Contains(out, "1 node until") {
			break
		} else if time.Since(began) > patience {
			t.Fatalf("the token is not listed: %s", out)
		}
	}
	ended, _ := o.runs("join", token, "--out", filepath.Join(home, "node-4"))
	o.until(func(s string) bool { return strings.Contains(s, "node-4") })
	o.wants("has no replicas and can be stopped", "node", "drain", "node-3")
	o.wants("order accepted", "node", "undrain", "node-3")
	code, _, errs = o.types("join", token, "--out", filepath.Join(home, "node-5"), "--cluster-file",
		filepath.Join(home, "cluster.json"), "--host", "127.0.0.1")
	if code != cli.ExitNetwork || !strings.Contains(errs, "join-token create") {
		t.Errorf("a token for the second time: exit %d, %s; want 3 and what to type", code, errs)
	}
	o.wants("has left the cluster", "node", "remove", "node-4")
	if code := <-ended; code != cli.ExitNetwork {
		t.Errorf("the node that was removed ended with exit %d, want 3", code)
	}

	// All that is left of node 3 is its configuration: its own error says who takes its place, and how.
	gone := regexp.MustCompile(`node-3 ([0-9a-f]{8})`).FindStringSubmatch(o.wants("node-3", "status"))
	o.stops(3)
	for _, lost := range []string{"data", "node.key", "node.key.ran"} {
		if err := os.RemoveAll(filepath.Join(home, "node-3", lost)); err != nil {
			t.Fatal(err)
		}
	}
	code, _, errs = o.types("run", "--config", config(3))
	replace := regexp.MustCompile(`swarmd (node replace \S+)`).FindStringSubmatch(errs)
	if code != cli.ExitNetwork || replace == nil {
		t.Fatalf("node without its key: exit %d, %s; want 3 and what to type", code, errs)
	}
	token = strings.TrimSpace(o.wants("starling:join/", strings.Fields(replace[1])...))
	o.runs("join", token, "--out", filepath.Join(home, "node-6"))
	o.until(func(s string) bool { return strings.Contains(s, "node-6") && !strings.Contains(s, gone[1]) })
}

// TestOperatorAcceptsTheLastCopy types what the status says after most replicas of a swarm were lost.
func TestOperatorAcceptsTheLastCopy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o := newOperator(t)
	for i := 1; i <= 3; i++ {
		o.stops(i)
	}
	for i := 2; i <= 3; i++ {
		if err := os.RemoveAll(filepath.Join(filepath.Dir(o.config(i)), "data", "swarms", "1")); err != nil {
			t.Fatal(err)
		}
	}
	for i := 1; i <= 3; i++ {
		o.starts(i)
	}
	const lost, typed = "swarm 1 rejects writes: most of its replicas",
		"try: swarmd swarm accept 1 --dry-run\n"
	o.until(func(s string) bool { return strings.Contains(s, lost) && strings.Contains(s, typed) })
	o.wants("nothing was changed", "swarm", "accept", "1", "--dry-run")
	if code, _, errs := o.types("swarm", "accept", "1"); code == 0 || !strings.Contains(errs, "--yes") {
		t.Errorf("without --yes: exit %d, %s; want it to ask", code, errs)
	}
	o.wants("restarts from this copy", "swarm", "accept", "1", "--yes")
	o.until(func(s string) bool {
		return !strings.Contains(s, lost) && !strings.Contains(s, "rebuilt from the others")
	})
	if code, _, errs := o.types("swarm", "accept", "1", "--yes"); code != cli.ExitDenied ||
		!strings.Contains(errs, "leads it") {
		t.Errorf("a swarm that is well: exit %d, %s; want %d", code, errs, cli.ExitDenied)
	}
}

package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/version"
)

// release is the directory of the two commands of one commit.
type release string

// build compiles a commit, or the working tree for "".
func build(t *testing.T, commit string) release {
	t.Helper()
	bin, source := t.TempDir(), filepath.Join("..", "..")
	// With -trimpath the build cache serves a commit in any directory.
	script := `go build -trimpath -o "$1/" ./cmd/...`
	if commit != "" {
		script = `git archive "$2" | tar -x -C "$3" && cd "$3" && ` + script
	}
	cmd := exec.Command("bash", "-o", "pipefail", "-c", script, "build", bin, commit, t.TempDir())
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %q: %v\n%s", commit, err, out)
	}
	return release(bin)
}

// lab is five swarmd processes on loopback, and the profiles of their users.
type lab struct {
	*testing.T
	dir   string
	nodes [6]*testenv.Process // from 1
}

func newLab(t *testing.T, r release) *lab {
	l := &lab{T: t, dir: t.TempDir()}
	t.Cleanup(func() {
		for n := 1; n <= 5; n++ {
			l.stop(n, syscall.SIGKILL)
			if t.Failed() {
				log, _ := os.ReadFile(l.config(n) + ".log")
				t.Logf("node %d:\n%s", n, log[max(0, len(log)-4000):])
			}
		}
	})
	l.ok(r, "swarmd", "init", "--cluster", "lab", "--swarms", "2", "--out", l.dir, "--base-port",
		fmt.Sprint(testenv.Ports(t, 20)))
	l.startAll(r)
	return l
}

func (l *lab) config(n int) string {
	return filepath.Join(l.dir, fmt.Sprintf("node-%d", n), "swarmd.yaml")
}

func (l *lab) command(ctx context.Context, r release, command string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(string(r), command), args...)
	cmd.Env = append(os.Environ(), "SESSIONCTL_HOME="+filepath.Join(l.dir, "home"),
		"SESSIONCTL_CLUSTER="+filepath.Join(l.dir, "cluster.json"))
	return cmd
}

// run returns the standard output, the standard error and the exit code of a command.
func (l *lab) run(r release, command string, args ...string) (stdout, stderr string, exit int) {
	cmd := l.command(l.Context(), r, command, args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		return "", err.Error(), -1
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

func (l *lab) ok(r release, command string, args ...string) string {
	l.Helper()
	stdout, stderr, exit := l.run(r, command, args...)
	if exit != 0 {
		l.Fatalf("%s %q exits %d: %s", command, args, exit, stderr)
	}
	return stdout
}

// until polls until done reports true.
func (l *lab) until(what string, done func() bool) {
	l.Helper()
	for end := time.Now().Add(3 * time.Minute); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(end) {
			l.Fatalf("gave up waiting until %s", what)
		}
	}
}

func (l *lab) start(r release, n int) {
	l.Helper()
	log, err := os.OpenFile(l.config(n)+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		l.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(filepath.Join(string(r), "swarmd"), "run", "--config", l.config(n))
	cmd.Stderr = log
	l.nodes[n] = testenv.Start(l.T, cmd)
}

func (l *lab) ready(r release, n int) {
	l.Helper()
	l.until(fmt.Sprintf("node %d is ready", n), func() bool {
		l.nodes[n].MustRun(l.T)
		_, _, exit := l.run(r, "swarmd", "health", "--ready", "--config", l.config(n))
		return exit == 0
	})
}

func (l *lab) startAll(r release) {
	l.Helper()
	for n := 1; n <= 5; n++ {
		l.start(r, n)
	}
	for n := 1; n <= 5; n++ {
		l.ready(r, n)
	}
}

func (l *lab) stop(n int, signal syscall.Signal) {
	if l.nodes[n] != nil {
		_ = l.nodes[n].Stop(signal)
		l.nodes[n] = nil
	}
}

// pair makes two accounts that know each other by their profiles' names.
func (l *lab) pair(ra release, a string, rb release, b string) {
	l.Helper()
	id := func(r release, name string) string {
		var account struct {
			ID string `json:"account_id"`
		}
		if err := json.Unmarshal([]byte(l.ok(r, "sessionctl", "--json", "-p", name, "init", "--name", name)),
			&account); err != nil {
			l.Fatal(err)
		}
		return account.ID
	}
	idA, idB := id(ra, a), id(rb, b)
	l.ok(ra, "sessionctl", "-p", a, "contact", "add", idB, "--nick", b)
	l.ok(rb, "sessionctl", "-p", b, "contact", "add", idA, "--nick", a)
}

// hasOnce waits until a profile has all texts, and wants each of them once.
func (l *lab) hasOnce(r release, profile string, texts []string) {
	l.Helper()
	l.until(profile+" has all messages", func() bool {
		log := l.ok(r, "sessionctl", "--json", "-p", profile, "log", "-n", "100000")
		for _, text := range texts {
			if n := strings.Count(log, `"`+text+`"`); n > 1 {
				l.Fatalf("%s has %q %d times", profile, text, n)
			} else if n == 0 {
				return false
			}
		}
		return true
	})
}

// raiseKeepDays follows the suggestion of an upgraded cluster's status.
func (l *lab) raiseKeepDays(current release) {
	status := func() string { return l.ok(current, "swarmd", "status", "--config", l.config(1)) }
	if s := status(); !strings.Contains(s, "swarmd limit set keep-days=90") {
		l.Errorf("status does not suggest more keep-days:\n%s", s)
	}
	l.until("keep-days is raised", func() bool {
		_, _, exit := l.run(current, "swarmd", "limit", "set", "keep-days=90", "--config", l.config(1), "--admin-key",
			filepath.Join(l.dir, "admin.key"))
		return exit == 0 && !strings.Contains(status(), "limit set keep-days")
	})
}

// checkLimits checks that an upgraded cluster has the limits of a new one, and that both clients work with them.
func (l *lab) checkLimits(old, current release) {
	for _, want := range []string{`"file-days":90`, `"mailbox-bytes":536870912`} {
		if s := l.ok(current, "swarmd", "status", "--config", l.config(1), "--json"); !strings.Contains(s, want) {
			l.Errorf("status lacks %s:\n%s", want, s)
		}
	}
	l.ok(current, "sessionctl", "-p", "new", "sync", "pull")
	for _, to := range []string{"old", "team"} {
		l.ok(current, "sessionctl", "-p", "new", "send", to, "kept longer for "+to)
	}
	l.ok(old, "sessionctl", "-p", "old", "send", "new", "kept as before")
	l.hasOnce(old, "old", []string{"kept longer for old", "kept longer for team"})
	l.hasOnce(current, "new", []string{"kept as before"})
}

func TestRollingUpgradeUnderLoadLosesNothing(t *testing.T) {
	testenv.Long(t)
	for _, from := range recorded[1:] { // the first release has no rolling upgrade
		t.Run(from.commit, func(t *testing.T) { upgradeUnderLoad(t, from) })
	}
}

func upgradeUnderLoad(t *testing.T, from formats) {
	old, current := build(t, from.commit), build(t, "")
	l := newLab(t, old)
	l.pair(old, "old", current, "new")
	l.ok(old, "sessionctl", "-p", "old", "group", "create", "team", "new")
	l.ok(current, "sessionctl", "-p", "new", "group", "list")

	// Each client writes to the other and to the group in turn. A send is repeated under the same ID.
	var stop atomic.Bool
	var rounds [2]atomic.Int64
	var sent [2][]string
	var load sync.WaitGroup
	defer load.Wait()
	defer stop.Store(true)
	clients := []struct {
		release
		name, other string
	}{{old, "old", "new"}, {current, "new", "old"}}
	for i, c := range clients {
		load.Go(func() {
			for n := 0; !stop.Load(); n++ {
				text := fmt.Sprintf("%s %d", c.name, n)
				args := []string{"-p", c.name, "send", []string{c.other, "team"}[n%2], text, "--id",
					fmt.Sprintf("%08x-0000-4000-8000-%012x", i+1, n)}
				for try := 1; ; try++ {
					_, stderr, exit := l.run(c.release, "sessionctl", args...)
					if exit == 0 {
						break
					}
					t.Logf("%q, try %d, exits %d: %s", text, try, exit, stderr)
					if try == 3 || exit != cli.ExitNetwork && exit != cli.ExitTimeout {
						t.Errorf("%q failed after retries", text)
						return
					}
				}
				sent[i] = append(sent[i], text)
				rounds[i].Add(1)
			}
		})
	}
	underLoad := func() {
		want := [2]int64{rounds[0].Load() + 10, rounds[1].Load() + 10}
		l.until("both clients have sent more", func() bool {
			return t.Failed() || rounds[0].Load() >= want[0] && rounds[1].Load() >= want[1]
		})
	}
	status := func(n int) string {
		stdout, _, _ := l.run(current, "swarmd", "status", "--config", l.config(n))
		return stdout
	}
	order := testenv.Rand(t).Perm(5)
	for i, n := range order {
		n++
		underLoad()
		t.Logf("upgrading node %d", n)
		l.stop(n, syscall.SIGTERM)
		l.start(current, n)
		l.ready(current, n)
		if i == 0 { // the new client must not mark its stores for push until the last node is upgraded
			l.ok(current, "swarmd", "web", "enable", "--config", l.config(n), "--no-app", "--host", "localhost", "--port",
				fmt.Sprint(testenv.Ports(t, 1)))
		}
		l.until("status shows each node's version", func() bool {
			s := status(n)
			return strings.Count(s, "  "+version.Number+"  ") == i+1 && strings.Count(s, fmt.Sprintf("  0.%d  ", from.protocol)) == 4-i
		})
		behind := from.protocol < directory.CurrentProtocol
		if s := status(n); i < 4 && strings.Contains(s, "upgrade swarmd on node") != behind {
			t.Errorf("status names nodes to upgrade: got %v, want %v:\n%s", !behind, behind, s)
		}
	}
	underLoad()
	stop.Store(true)
	load.Wait()
	t.Logf("the old client sent %d messages, the new one %d", len(sent[0]), len(sent[1]))
	l.hasOnce(current, "new", sent[0])
	l.hasOnce(old, "old", sent[1])
	if from.protocol < 5 { // later clusters are created with 90 days
		l.raiseKeepDays(current)
	}
	l.checkLimits(old, current)
	l.hasOnce(current, "old", append(sent[0], sent[1]...))
	l.until("status has no problems", func() bool { return strings.Contains(status(1), "no problems") })

	last := order[4] + 1 // the earlier release would reject the first node's web settings before it reads the data
	l.stop(last, syscall.SIGTERM)
	if from.layout == node.DataVersion { // an unchanged layout promises that the earlier release can read the data
		l.start(old, last)
		l.ready(old, last)
		return
	}
	data := filepath.Join(filepath.Dir(l.config(last)), "data")
	before := Hashes(t, data)
	_, stderr, exit := l.run(old, "swarmd", "run", "--config", l.config(last))
	if exit != 4 || !maps.Equal(before, Hashes(t, data)) {
		t.Errorf("the earlier release exits %d on upgraded data, want 4 and no change: %s", exit, stderr)
	}
}

func TestFirstReleaseIsUpgradedAllAtOnce(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, FirstRelease), build(t, "")
	l := newLab(t, old)
	l.pair(old, "alice", old, "bob")
	l.pair(old, "carol", old, "dave")
	l.ok(old, "sessionctl", "-p", "alice", "send", "bob", "waiting")
	mismatch := func(command string, args ...string) {
		t.Helper()
		if _, stderr, exit := l.run(current, command, args...); exit != cli.ExitVersion ||
			!strings.Contains(stderr, "swarmd") {
			t.Errorf("%s %q exits %d, want 10 and what to upgrade: %s", command, args, exit, stderr)
		}
	}
	for _, args := range []string{"-p alice send bob queued", "-p alice sync pull", "-p alice receive",
		"-p alice net status", "-p eve init", "wait cluster"} {
		mismatch("sessionctl", strings.Fields(args)...)
	}

	// One node alone refuses, and goes on with its old binary.
	l.stop(1, syscall.SIGTERM)
	data := filepath.Join(filepath.Dir(l.config(1)), "data")
	before := Hashes(t, data)
	mismatch("swarmd", "run", "--config", l.config(1))
	if !maps.Equal(before, Hashes(t, data)) {
		t.Error("the node that refused has changed its data")
	}
	l.start(old, 1)
	l.ready(old, 1)

	for n := 1; n <= 5; n++ {
		l.stop(n, syscall.SIGKILL)
	}
	rng := testenv.Rand(t)
	for n := 1; n <= 5; n++ {
		for range 4 { // killed at any point of the conversion
			l.start(current, n)
			time.Sleep(time.Duration(rng.IntN(400)) * time.Millisecond)
			l.stop(n, syscall.SIGKILL)
		}
	}
	l.startAll(current)
	l.ok(current, "sessionctl", "-p", "alice", "send", "bob", "upgraded")
	l.hasOnce(current, "bob", []string{"waiting", "queued", "upgraded"})
	if _, stderr, exit := l.run(old, "swarmd", "run", "--config", l.config(1)); exit == 0 {
		t.Errorf("the old swarmd runs beside the new one: %s", stderr)
	}
	stdout, stderr, exit := l.run(old, "sessionctl", "-p", "carol", "send", "dave", "from an old client")
	t.Logf("the old client exits %d: %s%s", exit, stdout, stderr)
	l.ok(current, "sessionctl", "-p", "carol", "sync", "push")
	l.hasOnce(current, "dave", []string{"from an old client"})
}

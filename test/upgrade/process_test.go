package upgrade

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"regexp"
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

func lastRelease() formats { return recorded[len(recorded)-1] }

func TestRollingUpgradeUnderLoadLosesNothing(t *testing.T) {
	testenv.Long(t)
	from := lastRelease()
	old, current := build(t, from.commit), build(t, "")
	l := newLab(t, old)
	oldVersion := regexp.MustCompile(`\d+\.\d+\.\S+`).FindString(l.ok(old, "swarmd", "version"))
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
		l.until("status shows each node's version", func() bool {
			s := status(n)
			return strings.Count(s, "  "+version.Number+"  ") == i+1 && strings.Count(s, "  "+oldVersion+"  ") == 4-i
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
	l.hasOnce(current, "old", append(sent[0], sent[1]...))
	l.until("status has no problems", func() bool { return strings.Contains(status(1), "no problems") })

	last := order[4] + 1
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

var accountID = regexp.MustCompile(`05[0-9a-f]{64}`)

// People upgrade their devices one at a time. Each release links a device of the other here.
func TestDevicesOfTwoReleasesShareAnAccount(t *testing.T) {
	testenv.Long(t)
	old, current := build(t, lastRelease().commit), build(t, "")
	l := newLab(t, current)
	bob := accountID.FindString(l.ok(current, "sessionctl", "--json", "-p", "bob", "init", "--name", "bob"))
	created, words := l.createAlice(current)
	l.ok(current, "sessionctl", "-p", "bob", "contact", "add", accountID.FindString(created), "--nick", "alice")
	l.ok(current, "sessionctl", "-p", "first", "contact", "add", bob, "--nick", "bob")
	l.ok(current, "sessionctl", "-p", "first", "group", "create", "team", "bob")
	l.ok(current, "sessionctl", "-p", "bob", "sync", "pull")
	// A history also carries the pictures of contacts.
	var avatar bytes.Buffer
	if err := png.Encode(&avatar, image.NewGray(image.Rect(0, 0, 64, 64))); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(l.dir, "avatar.png")
	if err := os.WriteFile(file, avatar.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	l.ok(current, "sessionctl", "-p", "bob", "account", "avatar", file)
	l.ok(current, "sessionctl", "-p", "bob", "send", "alice", "with a picture")

	texts := []string{"with a picture"}
	write := func(r release, profile string, peers ...string) {
		l.hasOnce(r, profile, texts)
		for _, peer := range peers {
			text := profile + " to " + peer
			l.ok(r, "sessionctl", "-p", profile, "send", peer, text)
			texts = append(texts, text)
		}
	}
	write(current, "first", "bob", "team")
	l.link(current, "first", old, "second", words)
	write(old, "second", "bob", "team")
	l.link(old, "second", current, "third", words)
	write(current, "third", "bob", "team")
	write(current, "bob", "alice", "team")
	l.hasOnce(current, "first", texts)
	l.hasOnce(old, "second", texts)
	l.hasOnce(current, "third", texts)
	if list := l.ok(current, "sessionctl", "-p", "first", "device", "list"); strings.Contains(list, "upgrade") {
		t.Errorf("a device of the last release counts as outdated:\n%s", list)
	}
	l.hasOnce(current, "second", texts)
}

// outdatedLab is a running cluster of the newest release that this one does not work with. Bob has read one message from
// Alice, another waits on the nodes, and a third is in her queue.
type outdatedLab struct {
	*lab
	old, current release
}

// newOutdatedLab also checks what the new programs do beside the old nodes.
func newOutdatedLab(t *testing.T) outdatedLab {
	old, current := build(t, SixthRelease), build(t, "")
	l := outdatedLab{newLab(t, old), old, current}
	l.pair(old, "alice", old, "bob")
	l.ok(old, "sessionctl", "-p", "alice", "send", "bob", "read")
	l.hasOnce(old, "bob", []string{"read"})
	l.ok(old, "sessionctl", "-p", "alice", "send", "bob", "waiting")

	for _, args := range []string{"-p alice send bob queued", "-p alice sync pull", "-p alice receive", "-p alice net status",
		"-p eve init", "--timeout 3s wait cluster"} {
		l.refuses("its host must upgrade swarmd on node", "sessionctl", strings.Fields(args)...)
	}
	if log := l.ok(current, "sessionctl", "-p", "bob", "log", "alice"); !strings.Contains(log, "read") {
		t.Errorf("the new client does not show its history: %s", log)
	}
	l.refuses("stop all nodes", "swarmd", "status", "--config", l.config(1))
	return l
}

// refuses runs a command of the current release, which must exit 10 and say want.
func (l outdatedLab) refuses(want, command string, args ...string) {
	l.Helper()
	if _, stderr, exit := l.run(l.current, command, args...); exit != cli.ExitVersion || !strings.Contains(stderr, want) {
		l.Errorf("%s %q exits %d, want 10 and %q: %s", command, args, exit, want, stderr)
	}
}

func (l outdatedLab) peerAddr(n int) string {
	l.Helper()
	loaded, err := node.Load(node.Layers{File: l.config(n)})
	if err != nil {
		l.Fatal(err)
	}
	return loaded.Config.Listen.Peer
}

// upgradeAllButOne stops all nodes and starts the current release on four. It returns when they wait only for node 5.
func (l outdatedLab) upgradeAllButOne() {
	l.Helper()
	for n := 1; n <= 5; n++ {
		l.stop(n, syscall.SIGKILL)
	}
	for n := 1; n <= 4; n++ {
		l.start(l.current, n)
	}
	onlyFive := regexp.MustCompile(`upgrade swarmd on node \w+ at ` + regexp.QuoteMeta(l.peerAddr(5)) + `, or remove`)
	for n := 1; n <= 4; n++ {
		l.until(fmt.Sprintf("node %d waits for node 5", n), func() bool {
			stdout, stderr, exit := l.run(l.current, "swarmd", "health", "--ready", "--config", l.config(n))
			return exit != 0 && onlyFive.MatchString(stdout+stderr)
		})
	}
	l.refuses(l.peerAddr(5), "sessionctl", "-p", "alice", "sync", "push")
}

// deliversAll checks that the given nodes become ready, and that no message was lost.
func (l outdatedLab) deliversAll(nodes int) {
	l.Helper()
	for n := 1; n <= nodes; n++ {
		l.ready(l.current, n)
	}
	l.ok(l.current, "sessionctl", "-p", "alice", "send", "bob", "upgraded")
	l.hasOnce(l.current, "bob", []string{"read", "waiting", "queued", "upgraded"})
}

func TestOutdatedClusterIsUpgradedWithAStop(t *testing.T) {
	testenv.Long(t)
	l := newOutdatedLab(t)

	// One node alone refuses, and goes on with its old binary.
	l.stop(1, syscall.SIGTERM)
	data := filepath.Join(filepath.Dir(l.config(1)), "data")
	before := Hashes(t, data)
	l.refuses(l.peerAddr(2), "swarmd", "run", "--config", l.config(1))
	if !maps.Equal(before, Hashes(t, data)) {
		t.Error("the node that refused has changed its data")
	}
	l.start(l.old, 1)
	l.ready(l.old, 1)

	// The host forgets to replace one binary.
	l.upgradeAllButOne()
	l.start(l.old, 5)
	l.until("the old node is told why it is refused", func() bool {
		stdout, _, _ := l.run(l.old, "swarmd", "status", "--config", l.config(5))
		return strings.Contains(stdout, "start the new swarmd there")
	})
	time.Sleep(5 * time.Second) // a leader would have reached it by now
	if stdout, stderr, _ := l.run(l.old, "swarmd", "health", "--ready", "--config", l.config(5)); !strings.Contains(stdout+stderr, "has no leader") {
		t.Errorf("the old node takes part in its swarms: %s%s", stdout, stderr)
	}
	l.refuses(l.peerAddr(5), "swarmd", "limit", "set", "keep-days=100", "--config", l.config(1), "--admin-key",
		filepath.Join(l.dir, "admin.key"))
	l.stop(5, syscall.SIGTERM)
	l.start(l.current, 5)
	l.deliversAll(5)
}

func TestOutdatedNodeThatNeverReturnsIsRemoved(t *testing.T) {
	testenv.Long(t)
	l := newOutdatedLab(t)
	l.upgradeAllButOne()
	l.ok(l.current, "swarmd", "node", "remove", l.peerAddr(5), "--yes", "--config", l.config(1), "--admin-key",
		filepath.Join(l.dir, "admin.key"))
	l.deliversAll(4)
}

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// harm is one way to break a node, or to change the cluster around it. do returns how to end it, after which
// the cluster must heal by itself.
type harm struct {
	name  string
	loses bool // what the node has: no other may lose something before it has healed
	do    func(t *testing.T, p *procs, i int, rng *rand.Rand) (undo func())
}

// diskHarms need disks of the nodes' own.
var diskHarms = []harm{
	{"loses its power", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		p.Crash(t, i)
		p.disks[i].cut(t)
		return func() { p.run(t, i) }
	}},
	{"has a full disk", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		return p.disks[i].fill(t)
	}},
	{"has a disk that hangs", false, freezeBriefly},
	{"has a disk that hangs until it gives up", false, freezeUntilExit},
}

// freezeBriefly freezes a node's disk for less than the 20 s after which the node exits, however long the
// other fault of the round takes.
func freezeBriefly(t *testing.T, p *procs, i int, _ *rand.Rand) (undo func()) {
	thaw := p.disks[i].freeze(t)
	timer := time.AfterFunc(12*time.Second, thaw)
	return func() {
		timer.Stop()
		thaw()
	}
}

// freezeUntilExit freezes a node's disk until the node reports that it exits for that reason.
func freezeUntilExit(t *testing.T, p *procs, i int, _ *rand.Rand) (undo func()) {
	reports := func() int { return strings.Count(p.wholeLog(i), "[STO-103]") }
	before := reports()
	thaw := p.disks[i].freeze(t)
	// The load may miss this node's swarms, and an idle node writes only every 15 minutes. All nodes are
	// signers, so each has to write a join token to its log.
	created := false
	waitFor(t, fmt.Sprintf("node %d to give up on its disk", i+1), func() error {
		if reports() > before {
			return nil
		}
		if !created {
			create := exec.Command(p.swarmd, "join-token", "create", "--for", "10s", "--config", p.config(i))
			created = create.Run() == nil
		}
		return fmt.Errorf("its log: %s", p.log(i))
	})
	return func() {
		thaw()
		if code := awaitExit(p.node[i]); code != 7 {
			t.Errorf("node %d ended with exit code %d, want 7; its log: %s", i+1, code, p.log(i))
		}
		p.run(t, i)
	}
}

// awaitExit waits for a process that is expected to exit. One that keeps running is made to print its
// goroutines and exit with code 2.
func awaitExit(p *testenv.Process) int {
	timer := time.AfterFunc(patience, func() { _ = p.Signal(syscall.SIGQUIT) })
	defer timer.Stop()
	return p.ExitCode()
}

var harms = []harm{
	{"is killed", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		p.Crash(t, i)
		return func() { p.run(t, i) }
	}},
	{"hangs", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		signal(t, p, i, syscall.SIGSTOP)
		return func() { signal(t, p, i, syscall.SIGCONT) }
	}},
	{"is cut off", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		p.fault(t, i, "cut")
		return func() { p.fault(t, i, "heal") }
	}},
	{"is slow and loses packets", false, func(t *testing.T, p *procs, i int, rng *rand.Rand) func() {
		p.fault(t, i, "slow", "--latency", fmt.Sprint(rng.IntN(300), "ms"), "--loss",
			fmt.Sprint(rng.IntN(20), "%"))
		return func() { p.fault(t, i, "heal") }
	}},
	{"has a wrong clock", false, func(t *testing.T, p *procs, i int, rng *rand.Rand) func() {
		p.fault(t, i, "clock", "--ahead="+fmt.Sprint(rng.IntN(20_000)-10_000, "h"))
		return func() { p.fault(t, i, "heal") }
	}},
	{"has a flipped bit", true, func(t *testing.T, p *procs, i int, rng *rand.Rand) func() {
		p.Crash(t, i)
		flip(t, filepath.Dir(p.config(i)), rng)
		return func() { p.run(t, i) }
	}},
	{"loses a directory", true, func(t *testing.T, p *procs, i int, rng *rand.Rand) func() {
		p.Crash(t, i)
		swarms, err := filepath.Glob(filepath.Join(filepath.Dir(p.config(i)), "data", "swarms", "*"))
		if err != nil || len(swarms) == 0 {
			t.Fatalf("swarms of node %d: %v, %v", i, swarms, err)
		}
		gone := swarms[rng.IntN(len(swarms))]
		t.Logf("  %s", gone)
		if err := os.RemoveAll(gone); err != nil {
			t.Fatal(err)
		}
		return func() { p.run(t, i) }
	}},
	{"is rolled back", true, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		p.Crash(t, i)
		restore := p.backUp(t, i)
		p.run(t, i)
		time.Sleep(12 * time.Second) // so that it acknowledges stores, and its peers get receipts
		p.Crash(t, i)
		restore()
		return func() { p.run(t, i) }
	}},
	{"is drained", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		id := p.id(t, i)
		p.operate(t, i, "node", "drain", id, "--detach")
		return func() { p.operate(t, i, "node", "undrain", id) }
	}},
	{"is told to move slots", false, func(t *testing.T, p *procs, i int, rng *rand.Rand) func() {
		first := rng.IntN(ident.SlotCount)
		last := min(first+rng.IntN(ident.SlotCount/2), ident.SlotCount-1)
		args := []string{"swarm", "move-slots", fmt.Sprintf("%d-%d", first, last), "--to",
			fmt.Sprint(1 + rng.IntN(2))}
		p.operate(t, i, append(args, "--detach")...)
		return func() { p.operate(t, i, args...) }
	}},
	{"gets a neighbour, which is removed again", false,
		func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
			token := strings.TrimSpace(p.operate(t, i, "join-token", "create"))
			p.joined++
			dir := filepath.Join(p.dir, fmt.Sprint("joined-", p.joined))
			out := new(bytes.Buffer)
			cmd := exec.Command(p.swarmd, "join", token, "--out", dir)
			cmd.Stdout, cmd.Stderr = out, out
			joining := testenv.Start(t, cmd)
			return func() {
				config := filepath.Join(dir, "swarmd.yaml")
				waitFor(t, "the node that joins to be ready", func() error {
					joining.MustRun(t)
					return exec.Command(p.swarmd, "health", "--ready", "--config", config).Run()
				})
				p.operate(t, i, "node", "remove", filepath.Base(dir))
				if code := awaitExit(joining); code != 3 {
					t.Errorf("the node that was removed ended with exit code %d, want 3: %s", code, out)
				}
			}
		}},
}

// backUp copies the data of a stopped node, and returns a function that puts the copy back.
func (p *procs) backUp(t *testing.T, i int) (restore func()) {
	data, image := filepath.Join(filepath.Dir(p.config(i)), "data"), t.TempDir()
	mustRun(t, p.dir, nil, "cp", "-a", "--sparse=always", data+"/.", image)
	return func() {
		entries, err := os.ReadDir(data) // it may be a mount point, which has to stay
		for _, e := range entries {
			err = errors.Join(err, os.RemoveAll(filepath.Join(data, e.Name())))
		}
		if err != nil {
			t.Fatal(err)
		}
		mustRun(t, p.dir, nil, "cp", "-a", "--sparse=never", image+"/.", data)
		mustRun(t, p.dir, nil, "sync", "-f", data) // a power cut may follow
	}
}

// backUpAll is backUp for the whole cluster, which it kills and restarts for both steps.
func (p *procs) backUpAll(t *testing.T) (restore func()) {
	whileDown := func(f func(i int)) {
		for i := range nodes {
			p.Crash(t, i)
		}
		for i := range nodes {
			f(i)
		}
		for i := range nodes {
			p.run(t, i)
		}
		for i := range nodes {
			p.ready(t, i)
		}
	}
	restores := make([]func(), nodes)
	whileDown(func(i int) { restores[i] = p.backUp(t, i) })
	return func() { whileDown(func(i int) { restores[i]() }) }
}

// id returns the beginning of a node's ID.
func (p *procs) id(t *testing.T, i int) string {
	t.Helper()
	key, err := os.ReadFile(filepath.Join(filepath.Dir(p.config(i)), "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	return string(key[len("# key of "):][:8])
}

// operate types an order at node i, or at another while that does not answer.
func (p *procs) operate(t *testing.T, i int, args ...string) (out string) {
	t.Helper()
	waitFor(t, strings.Join(args, " "), func() error {
		i = (i + 1) % nodes
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, p.swarmd, append(args, "--config", p.config(i))...)
		b, err := cmd.Output()
		out = string(b)
		if err != nil {
			return fmt.Errorf("%w: %s%s", err, out, errors.Unwrap(err))
		}
		return nil
	})
	return out
}

func signal(t *testing.T, p *procs, i int, s os.Signal) {
	t.Helper()
	if err := p.node[i].Signal(s); err != nil {
		t.Fatalf("signal %v to node %d: %v", s, i, err)
	}
}

// flip changes one bit of one of a node's files, of the large ones most often.
func flip(t *testing.T, dir string, rng *rand.Rand) {
	t.Helper()
	var files []string
	var sizes []int64
	var total int64
	err := filepath.Walk(filepath.Join(dir, "data"), func(path string, info os.FileInfo, err error) error {
		// Never read.
		if err == nil && info.Mode().IsRegular() && info.Size() > 0 && info.Name() != "reserve" {
			files, sizes, total = append(files, path), append(sizes, info.Size()), total+info.Size()
		}
		return err
	})
	if err != nil || total == 0 {
		t.Fatalf("files of a node: %d bytes, %v", total, err)
	}
	at := rng.Int64N(total)
	for i, size := range sizes {
		if at >= size {
			at -= size
			continue
		}
		f, err := os.OpenFile(files[i], os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 1)
		_, err = f.ReadAt(b, at)
		b[0] ^= 1 << rng.IntN(8)
		_, e := f.WriteAt(b, at)
		if err := errors.Join(err, e, f.Close()); err != nil {
			t.Fatal(err)
		}
		t.Logf("  byte %d of %s", at, files[i])
		return
	}
}

// fault throws a node's test switch.
func (p *procs) fault(t *testing.T, i int, args ...string) {
	t.Helper()
	mustRun(t, p.dir, nil, p.swarmd, append(append([]string{"fault"}, args...), "--config", p.config(i))...)
}

package e2e

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/starling-swarm/starling/client/loadgen"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/testenv"
)

var (
	chaosFor  = flag.Duration("chaos", 0, "how long TestChaos breaks its cluster, at least")
	chaosSeed = flag.Uint64("seed", 0, "what TestChaos does, and in which order; 0: STARLING_SEED")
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
	{"has a disk that hangs", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		return p.disks[i].freeze(t)
	}},
	{"has a disk that hangs until it gives up", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		thaw := p.disks[i].freeze(t)
		time.Sleep(35 * time.Second) // it writes something every ten
		return func() {
			thaw()
			var ended *exec.ExitError
			if err := p.node[i].Wait(); !errors.As(err, &ended) || ended.ExitCode() != 7 {
				t.Errorf("node %d ended with %v, want exit code 7; its log: %s", i+1, err, p.log(i))
			}
			p.run(t, i)
		}
	}},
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
		p.fault(t, i, "slow", "--latency", fmt.Sprint(rng.IntN(300), "ms"), "--loss", fmt.Sprint(rng.IntN(20), "%"))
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
	{"is drained", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		id := p.id(t, i)
		p.operate(t, i, "node", "drain", id, "--detach")
		return func() { p.operate(t, i, "node", "undrain", id) }
	}},
	{"is told to move slots", false, func(t *testing.T, p *procs, i int, rng *rand.Rand) func() {
		first := rng.IntN(ident.SlotCount)
		last := min(first+rng.IntN(ident.SlotCount/2), ident.SlotCount-1)
		args := []string{"swarm", "move-slots", fmt.Sprintf("%d-%d", first, last), "--to", fmt.Sprint(1 + rng.IntN(2))}
		p.operate(t, i, append(args, "--detach")...)
		return func() { p.operate(t, i, args...) }
	}},
	{"gets a neighbour, which is removed again", false, func(t *testing.T, p *procs, i int, _ *rand.Rand) func() {
		token := strings.TrimSpace(p.operate(t, i, "join-token", "create"))
		p.joined++
		dir := filepath.Join(p.dir, fmt.Sprint("joined-", p.joined))
		out := new(bytes.Buffer)
		cmd := exec.Command(p.swarmd, "join", token, "--out", dir)
		cmd.Stdout, cmd.Stderr = out, out
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		return func() {
			config := filepath.Join(dir, "swarmd.yaml")
			waitFor(t, "the node that joins to be ready", func() error {
				return exec.Command(p.swarmd, "health", "--ready", "--config", config).Run()
			})
			p.operate(t, i, "node", "remove", filepath.Base(dir))
			var ended *exec.ExitError
			if err := cmd.Wait(); !errors.As(err, &ended) || ended.ExitCode() != 3 {
				t.Errorf("the node that was removed ended with %v, want exit code 3: %s", err, out)
			}
		}
	}},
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
		if out = string(b); err != nil {
			return fmt.Errorf("%w: %s%s", err, out, errors.Unwrap(err))
		}
		return nil
	})
	return out
}

func signal(t *testing.T, p *procs, i int, s os.Signal) {
	t.Helper()
	if err := p.node[i].Process.Signal(s); err != nil {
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
		if err == nil && info.Mode().IsRegular() && info.Size() > 0 {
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

// TestChaos breaks nodes of a cluster in every way that it knows, one or two at a time and in an order that
// the seed decides, while clients store, also on conditions. In the end every acknowledged store is there
// once and in its place, on every replica, and there is an order of all answers that respects real time.
// It runs for longer than -chaos says if some kind of fault has not occurred yet.
func TestChaos(t *testing.T) {
	if *chaosFor == 0 {
		t.Skip("breaks a cluster for as long as you say: run with -chaos 10m")
	}
	seed := *chaosSeed
	if seed == 0 {
		seed = testenv.Seed()
	}
	t.Logf("to repeat it: go test ./test/e2e -run Chaos -chaos %s -seed %d", *chaosFor, seed)
	rng := rand.New(rand.NewPCG(seed, 0))

	p := new(procs)
	p.prepare = func() {
		for i := range nodes {
			d := newDisk(t, filepath.Join(p.dir, fmt.Sprint("disk-", i+1)), filepath.Join(filepath.Dir(p.config(i)), "data"))
			if d == nil {
				p.disks = nil
				t.Log("no disk is cut off, full or frozen: that takes root, and file systems in files")
				return
			}
			p.disks = append(p.disks, d)
		}
	}
	p.Start(t)
	body, err := os.ReadFile(p.ClusterFile())
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := directory.ParseClusterFile(body)
	if err != nil {
		t.Fatal(err)
	}
	ledger, err := loadgen.NewLedger(cluster, t.TempDir(), 4)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	running, written, stop := make(chan error, 1), make(chan error, 1), make(chan struct{})
	go func() { running <- ledger.Run(ctx) }()
	go func() { written <- ledger.Write(ctx, stop) }()
	t.Cleanup(func() { cancel(); <-running })

	// The order has a generator of its own: how much a fault draws from rng depends on the node's files.
	faults := &deck{all: harms, rng: rand.New(rand.NewPCG(seed, 1))}
	if p.disks != nil {
		faults.all = slices.Concat(harms, diskHarms)
	}
	for began := time.Now(); time.Since(began) < *chaosFor || !faults.complete(); {
		p.round(t, faults, rng)
		limited, end := context.WithTimeout(ctx, patience)
		err := ledger.Await(limited, 20)
		end()
		if len(written) > 0 {
			t.Fatalf("a store was refused: %v", <-written)
		}
		if err != nil {
			t.Fatalf("no stores after all nodes are back: %v", err)
		}
	}
	close(stop)
	if err := <-written; err != nil {
		t.Errorf("a store was refused: %v", err)
	}
	limited, end := context.WithTimeout(ctx, patience)
	defer end()
	if err := ledger.Check(limited); err != nil {
		t.Error(err)
	}
	total := 0
	for i, entries := range ledger.Entries() {
		total += len(entries)
		if got := porcupine.CheckOperationsTimeout(mailboxModel, operations(entries), patience); got != porcupine.Ok {
			t.Errorf("mailbox %d: %v, want an order that explains all answers", i, got)
		}
	}
	t.Logf("%d answers", total)
}

// round breaks one or two nodes for some seconds and waits until all are ready again.
func (p *procs) round(t *testing.T, faults *deck, rng *rand.Rand) {
	t.Helper()
	dealt, victims := faults.deal(), faults.rng.Perm(nodes)
	var undo []func()
	for n, h := range dealt {
		i := victims[n]
		t.Logf("%s node %d %s", time.Now().Format(time.TimeOnly), i+1, h.name)
		undo = append(undo, h.do(t, p, i, rng))
		time.Sleep(time.Duration(rng.IntN(5000)) * time.Millisecond)
	}
	for _, end := range undo {
		end()
	}
	for i := range nodes {
		p.ready(t, i)
	}
	waitFor(t, "all replicas to be whole", func() error {
		out, err := exec.Command(p.swarmd, "status", "--config", p.config(victims[0])).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		if strings.Contains(string(out), "rebuilt from the others") {
			return fmt.Errorf("a replica is not whole yet: %s", out)
		}
		return nil
	})
}

// place is what the model knows of a mailbox: its newest number, and the head of its chain.
type place struct{ last, head envelope.Seq }

// mailboxModel says which answers a mailbox may give.
var mailboxModel = porcupine.Model{
	Init: func() any { return place{} },
	Step: func(state, input, output any) (bool, any) {
		was, e := state.(place), output.(loadgen.Entry)
		switch {
		case !e.Stored:
			return e.Seq == was.head && e.After != was.head, was
		case e.Seq <= was.last:
			return false, was
		case !e.Chain:
			return true, place{e.Seq, was.head}
		}
		return e.After == was.head, place{e.Seq, e.Seq}
	},
}

func operations(entries []loadgen.Entry) (out []porcupine.Operation) {
	for _, e := range entries {
		out = append(out, porcupine.Operation{ClientId: e.Writer, Call: e.Began.UnixNano(), Output: e,
			Return: e.Ended.UnixNano()})
	}
	return out
}

package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/starling-swarm/starling/client/loadgen"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

var (
	chaosFor  = flag.Duration("chaos", 0, "how long TestChaos breaks its cluster, at least")
	chaosSeed = flag.Uint64("seed", 0, "what TestChaos does, and in which order; 0: STARLING_SEED")
)

// TestChaos breaks nodes of a cluster in every way that it knows, one or two at a time and in an order that
// the seed decides, while clients store, also on conditions. In the end every acknowledged store is there
// once and in its place, on every replica, and there is an order of all answers that respects real time.
// It runs for longer than -chaos says if some kind of fault has not occurred yet. Then all nodes are
// rolled back to the beginning, and the cluster must keep its promises for new stores.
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
			d := newDisk(t, filepath.Join(p.dir, fmt.Sprint("disk-", i+1)),
				filepath.Join(filepath.Dir(p.config(i)), "data"))
			if d == nil {
				p.disks = nil
				t.Log("no disk is cut off, full or frozen: that takes root, and file systems in files")
				return
			}
			p.disks = append(p.disks, d)
		}
	}
	p.Start(t)
	// The order has a generator of its own: how much a fault draws from rng depends on the node's files.
	faults := &deck{all: harms, rng: rand.New(rand.NewPCG(seed, 1))}
	if p.disks != nil {
		faults.all = slices.Concat(harms, diskHarms)
	}
	var restoreAll func()
	p.underLoad(t, func(awaitStores func()) {
		awaitStores()
		restoreAll = p.backUpAll(t)
		for began := time.Now(); time.Since(began) < *chaosFor || !faults.complete(); {
			p.round(t, faults, rng)
			awaitStores()
		}
	})
	t.Logf("%s all nodes are rolled back", time.Now().Format(time.TimeOnly))
	restoreAll()
	p.underLoad(t, func(awaitStores func()) { // only stores acknowledged from here on are promised
		awaitStores()
		p.round(t, faults, rng)
		awaitStores()
	})
}

// underLoad runs f while clients store into new mailboxes, and then checks every answer that they got.
func (p *procs) underLoad(t *testing.T, f func(awaitStores func())) {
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
	defer func() { cancel(); <-running }()

	f(func() {
		limited, end := context.WithTimeout(ctx, patience)
		defer end()
		err := ledger.Await(limited, 20)
		if len(written) > 0 {
			t.Fatalf("a store was refused: %v", <-written)
		}
		if err != nil {
			t.Fatalf("no stores after all nodes are back: %v", err)
		}
	})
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
		if got := porcupine.CheckOperationsTimeout(mailboxModel, operations(entries),
			patience); got != porcupine.Ok {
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

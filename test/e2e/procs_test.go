package e2e

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// procs is a cluster of separate swarmd processes on loopback. Crash is kill -9; Cut is the node's fault
// switch, thrown over its admin socket.
type procs struct {
	swarmd string
	dir    string
	size   int // number of nodes; 0: nodes
	node   []*testenv.Process
	joined int     // nodes that joined
	disks  []*disk // of the nodes' data; none: it lies on the machine's

	flags   []string // further ones for swarmd init
	prepare func()   // called before the nodes start; may be nil
}

// portsPerNode is what `swarmd init --for procs` takes for each node.
const portsPerNode = 4

func (p *procs) Start(t *testing.T) {
	p.swarmd = binary(t, "swarmd")
	size := cmp.Or(p.size, nodes)
	p.node = make([]*testenv.Process, size)
	// Unix sockets have short paths: the node directories lie right below the temporary directory.
	dir, err := os.MkdirTemp("", "e2e-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	p.dir = filepath.Join(dir, "c")
	args := []string{"init", "--cluster", "e2e", "--nodes", fmt.Sprint(size), "--out", p.dir,
		"--for", "procs", "--base-port", fmt.Sprint(testenv.Ports(t, size*portsPerNode)), "--test-faults",
		"--mailbox-quota", fmt.Sprint(1 << 30)} // a long run of the chaos fills the default
	mustRun(t, dir, nil, p.swarmd, append(args, p.flags...)...)
	if p.prepare != nil {
		p.prepare()
	}
	for i := range size {
		p.run(t, i)
	}
	t.Cleanup(func() {
		for i := range p.node {
			p.stop(t, i)
		}
	})
	for i := range size {
		p.ready(t, i)
	}
}

func (p *procs) config(i int) string {
	return filepath.Join(p.dir, fmt.Sprintf("node-%d", i+1), "swarmd.yaml")
}

func (p *procs) run(t *testing.T, i int) {
	t.Helper()
	log, err := os.OpenFile(filepath.Join(p.dir, fmt.Sprintf("node-%d.log", i+1)),
		os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(p.swarmd, "run", "--config", p.config(i))
	cmd.Stdout, cmd.Stderr = log, log
	p.node[i] = testenv.Start(t, cmd)
}

// stop ends a node in order; what it says about its end is part of the test.
func (p *procs) stop(t *testing.T, i int) {
	cmd := p.node[i]
	if cmd == nil {
		return
	}
	_ = cmd.Signal(os.Interrupt)
	timer := time.AfterFunc(patience, func() { _ = cmd.Signal(syscall.SIGQUIT) })
	defer timer.Stop()
	if err := cmd.Wait(); err != nil {
		t.Errorf("node %d ended with %v; its log: %s", i, err, p.log(i))
	}
	p.node[i] = nil
}

func (p *procs) log(i int) string {
	body := p.wholeLog(i)
	return body[max(0, len(body)-4096):]
}

// wholeLog returns what a node has logged in all its runs.
func (p *procs) wholeLog(i int) string {
	body, _ := os.ReadFile(filepath.Join(p.dir, fmt.Sprintf("node-%d.log", i+1)))
	return string(body)
}

// ready asks the node until it says that it serves.
func (p *procs) ready(t *testing.T, i int) {
	t.Helper()
	waitFor(t, fmt.Sprintf("node %d to be ready", i), func() error {
		if p.node[i].Exited() {
			t.Fatalf("node %d has ended with %v; its log: %s", i, p.node[i].Wait(), p.log(i))
		}
		out, err := exec.Command(p.swarmd, "health", "--ready", "--config", p.config(i)).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s; its log: %s", err, out, p.log(i))
		}
		return nil
	})
}

func (p *procs) ClusterFile() string { return filepath.Join(p.dir, "cluster.json") }

func (p *procs) Crash(t *testing.T, i int) {
	t.Helper()
	if err := p.node[i].Signal(os.Kill); err != nil {
		t.Fatalf("kill node %d: %v", i, err)
	}
	_ = p.node[i].Wait()
	p.node[i] = nil
}

func (p *procs) Restart(t *testing.T, i int) {
	t.Helper()
	p.run(t, i)
	p.ready(t, i)
	mustRun(t, p.dir, nil, p.swarmd, "check", "disk", "--config", p.config(i)) // a kill damages nothing
}

func (p *procs) Cut(t *testing.T, i int) {
	t.Helper()
	mustRun(t, p.dir, nil, p.swarmd, "fault", "cut", "--config", p.config(i))
}

func (p *procs) Heal(t *testing.T, i int) {
	t.Helper()
	mustRun(t, p.dir, nil, p.swarmd, "fault", "heal", "--config", p.config(i))
	p.ready(t, i)
}

package swarmtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
)

// calm is how long the goroutines of a story have, in fake time, to end after it: libraries let probes and
// idle connections run out by themselves.
const calm = 5 * time.Minute

// World is a cluster in a bubble, with the network that its nodes and clients share. Net's methods are the
// faults between hosts; the cluster's crash and restart nodes.
type World struct {
	*Cluster
	Net    *memnet.Network
	Honest bool // no node lies

	first node.EmbeddedConfig // a cluster that replaces the first keeps parts of it
}

// Bubble plays a story with a cluster of its own in a testing/synctest bubble; cfg is as for Start, but for
// Hosts and NoOps. The cluster ends with the story; the clients that a story opens must have ended by then,
// at the latest in its t.Cleanup. Stories run side by side: a test plays one, and a table one in each
// subtest.
func Bubble(t *testing.T, cfg node.EmbeddedConfig, story func(t *testing.T, w *World)) {
	t.Helper()
	t.Parallel()
	SerialBubble(t, cfg, story)
}

// SerialBubble is Bubble without t.Parallel, so that a test can play several stories in turn.
func SerialBubble(t *testing.T, cfg node.EmbeddedConfig, story func(t *testing.T, w *World)) {
	t.Helper()
	ResumeBubble(t, nil, cfg, story)
}

// A Snapshot is the state of a cluster at a time of its bubble.
type Snapshot struct {
	dir string
	at  time.Time
}

// Snapshot copies the nodes' directories to dir, which must outlast the stories that resume them.
func (w *World) Snapshot(t testing.TB, dir string) *Snapshot {
	t.Helper()
	s := &Snapshot{dir: dir}
	w.whileOff(t, func() {
		if err := CopyTree(dir, w.Dir()); err != nil {
			t.Fatal(err)
		}
		s.at = time.Now()
	})
	return s
}

// ResumeBubble is SerialBubble with a copy of a snapshot's cluster, at its time, unless from is nil. cfg must be the same.
func ResumeBubble(t *testing.T, from *Snapshot, cfg node.EmbeddedConfig, story func(t *testing.T, w *World)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(calm) })
		if from != nil {
			time.Sleep(time.Until(from.at) + time.Second)
			cfg.Dir = t.TempDir()
			if err := CopyTree(cfg.Dir, from.dir); err != nil {
				t.Fatal(err)
			}
		}
		w := &World{Net: memnet.New(1), Honest: cfg.Storage == nil, first: cfg}
		if cfg.Nodes == 0 {
			cfg.Nodes = 5
		}
		if cfg.Swarms == 0 {
			cfg.Swarms = 2 // so that accounts lie apart; the heartbeats of each swarm cost what stories take
		}
		for i := range cfg.Nodes {
			cfg.Hosts = append(cfg.Hosts, w.Net.Host(w.NodeHost(i)))
		}
		cfg.NoOps = true
		w.Cluster = start(t, cfg)
		story(t, w)
	})
}

// NodeHost returns the name of node i's host.
func (w *World) NodeHost(i int) string { return fmt.Sprintf("node-%d", i) }

// Join adds a node on a host of its own and returns its number once it is ready.
func (w *World) Join(t testing.TB) int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	i, err := w.Embedded.Join(ctx, w.Net.Host(w.NodeHost(len(w.Nodes()))))
	if err != nil {
		t.Fatalf("join: %v", err)
	}
	return i
}

// Off stops all nodes that run as SIGTERM would, lets d pass, and starts them again. Days without nodes pass
// in no real time; an hour with running ones costs seconds of heartbeats.
func (w *World) Off(t testing.TB, d time.Duration) {
	t.Helper()
	w.whileOff(t, func() { time.Sleep(d) })
}

// Backup stops all nodes, copies their directories and starts them again. The function that it returns puts
// the copy back in the same way.
func (w *World) Backup(t testing.TB) (restore func()) {
	t.Helper()
	backup := t.TempDir()
	replace := func(to, from string) {
		if err := errors.Join(os.RemoveAll(to), CopyTree(to, from)); err != nil {
			t.Fatal(err)
		}
	}
	w.whileOff(t, func() { replace(backup, w.Dir()) })
	return func() { w.whileOff(t, func() { replace(w.Dir(), backup) }) }
}

// Restore loses all nodes, and continues the cluster of a backup on the named host.
func (w *World) Restore(t testing.TB, backup []byte, host string) {
	t.Helper()
	w.RestoreBy(t, nil, backup, host)
}

// RestoreBy is Restore with another admin key than the backup's, unless by is nil.
func (w *World) RestoreBy(t testing.TB, by *node.Restorer, backup []byte, host string) {
	t.Helper()
	w.replace(t, host, node.EmbeddedConfig{Backup: bytes.NewReader(backup), Restorer: by})
}

// Continue crashes all nodes, and continues the cluster on another host, without its data and under a new link.
func (w *World) Continue(t testing.TB, host string, inviteOnly bool) {
	t.Helper()
	w.replace(t, host, node.EmbeddedConfig{Continue: w.ClusterFile(), InviteOnly: inviteOnly, Storage: w.first.Storage})
}

func (w *World) replace(t testing.TB, host string, cfg node.EmbeddedConfig) {
	t.Helper()
	for i, n := range w.Nodes() {
		if n.Running {
			w.Crash(t, i)
		}
	}
	time.Sleep(time.Minute)
	cfg.Hosts, cfg.NoOps, cfg.PushNetwork = []node.Host{w.Net.Host(host)}, true, w.first.PushNetwork
	w.Cluster = start(t, cfg)
}

func (w *World) whileOff(t testing.TB, do func()) {
	t.Helper()
	nodes := w.Nodes()
	each := func(what string, do func(i int) error) {
		var g errgroup.Group
		for i := range nodes {
			if nodes[i].Running {
				g.Go(func() error { return do(i) })
			}
		}
		if err := g.Wait(); err != nil {
			t.Fatalf("%s all nodes: %v", what, err)
		}
	}
	each("stop", w.Embedded.Stop)
	do()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	each("restart", func(i int) error { return w.Embedded.Restart(ctx, i) })
}

// Dialer returns how a client on the named host reaches nodes: the Dial of its Config.
func (w *World) Dialer(host string) func(ctx context.Context, addr string) (net.Conn, error) {
	h := w.Net.Host(host)
	return func(ctx context.Context, addr string) (net.Conn, error) { return h.DialContext(ctx, "tcp", addr) }
}

// UDPDialer returns how a client on the named host reaches call relays: the DialUDP of its Config.
func (w *World) UDPDialer(host string) func(ctx context.Context, addr string) (net.Conn, error) {
	h := w.Net.Host(host)
	return func(ctx context.Context, addr string) (net.Conn, error) { return h.DialContext(ctx, "udp", addr) }
}

// CopyTree is os.CopyFS that keeps permissions: nodes refuse keys that others can read.
func CopyTree(to, from string) error {
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(from), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		return os.Chmod(filepath.Join(to, path), info.Mode().Perm())
	})
}

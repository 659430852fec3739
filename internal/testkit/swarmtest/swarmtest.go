// Package swarmtest provides a whole cluster inside a test's process. Start runs five nodes on loopback;
// Bubble runs nodes and clients on an in-memory network in fake time.
//
//	c := swarmtest.Start(t, node.EmbeddedConfig{})
//	c.Crash(t, 1)
//	...
//	c.Restart(t, 1)
//
// It wraps node.StartEmbedded, fails the test instead of returning errors, and prints the nodes' logs after a
// failure. Only tests import it.
//
// # Stories in a bubble
//
// In a testing/synctest bubble the clock advances only when all goroutines are blocked. Elections, retries
// and deliberate delays cost no real time, so a story keeps production timeouts, may sleep, and never polls:
//
//	swarmtest.Bubble(t, node.EmbeddedConfig{Nodes: 3}, func(t *testing.T, w *swarmtest.World) {
//		c, words, err := client.Create(ctx, client.Config{
//			Dir: t.TempDir(), Cluster: w.ClusterFile(), Dial: w.Dialer("alice"),
//		}, "alice")
//		...
//		w.Net.Partition(w.NodeHost(0), "alice") // these two on one side, the others on the other
//		time.Sleep(time.Minute)
//		w.Net.Heal()
//	})
//
// A story that is not about nodes takes its configuration from ForClients.
//
// Create clients, contexts and channels inside the bubble, use the t that it passes (which has no Run), and
// listen and dial only through w.Net. A story cannot share its cluster.
//
// The clock starts at midnight UTC on 1 January 2000. Running nodes exchange heartbeats, so an hour with
// three nodes and one swarm costs about five seconds; days in World.Off cost nothing.
//
// A goroutine that waits for a mutex stops the clock. If a story hangs, look in the stack dump for a mutex
// that is held across a timer or network call.
//
// The clock, delays and packet loss are deterministic. Keys, paths and the order of concurrent goroutines are
// not, and a story must pass for all of them.
package swarmtest

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/node"
)

// patience bounds every wait of this package. It is long because machines stall, not because clusters do.
const patience = 3 * time.Minute

// restartTime keeps two runs of a node apart in fake time. Registration serials are milliseconds, and the
// directory ignores a registration with the serial of the previous one.
const restartTime = 50 * time.Millisecond

// Cluster is a running cluster.
type Cluster struct {
	*node.Embedded
}

// Full skips a test under -short: it needs a cluster on sockets and disks. A short run takes a minute and
// plays the like in fake time, or on mailboxes without nodes.
func Full(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs a cluster on sockets; run without -short")
	}
}

// Start starts a cluster and ends it with the test, which is a Full one.
func Start(t testing.TB, cfg node.EmbeddedConfig) *Cluster {
	t.Helper()
	Full(t)
	return start(t, cfg)
}

func start(t testing.TB, cfg node.EmbeddedConfig) *Cluster {
	t.Helper()
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	if cfg.Logger == nil {
		logs := new(buffer)
		cfg.Logger = slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("logs of the nodes:\n%s", logs.tail())
			}
		})
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	e, err := node.StartEmbedded(ctx, cfg)
	if err != nil {
		t.Fatalf("start cluster: %v", err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil {
			t.Errorf("close cluster: %v", err)
		}
	})
	return &Cluster{e}
}

// Crash stops node i as kill -9 would.
func (c *Cluster) Crash(t testing.TB, i int) {
	t.Helper()
	if err := c.Embedded.Crash(i); err != nil {
		t.Fatalf("crash node %d: %v", i, err)
	}
}

// Stop stops node i as SIGTERM would.
func (c *Cluster) Stop(t testing.TB, i int) {
	t.Helper()
	if err := c.Embedded.Stop(i); err != nil {
		t.Fatalf("stop node %d: %v", i, err)
	}
}

// Restart starts node i again and waits until it is ready.
func (c *Cluster) Restart(t testing.TB, i int) {
	t.Helper()
	time.Sleep(restartTime)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.Embedded.Restart(ctx, i); err != nil {
		t.Fatalf("restart node %d: %v", i, err)
	}
}

// WaitReady waits until every node that runs and is not cut is ready.
func (c *Cluster) WaitReady(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := c.Embedded.WaitReady(ctx); err != nil {
		t.Fatalf("wait for the cluster: %v", err)
	}
}

// buffer keeps the end of what is logged.
type buffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// keep is how much of the logs a failed test shows.
const keep = 64 << 10

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.buf.Len() > 8*keep {
		b.buf.Next(b.buf.Len() - keep)
	}
	return b.buf.Write(p)
}

func (b *buffer) tail() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	body := b.buf.Bytes()
	return string(body[max(0, len(body)-keep):])
}

package upgrade

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/onionrouter/onion"
)

// patience bounds every wait, in fake time.
const patience = 5 * time.Minute

// world is an unpacked fixture in fake time, about an hour after it was recorded.
type world struct {
	*testing.T
	dir  string
	host *memnet.Host // 127.0.0.1, where all nodes were configured to listen

	mu   sync.Mutex
	logs bytes.Buffer
}

func inFixture(t *testing.T, name string, run func(w *world)) {
	testenv.Slow(t)
	t.Parallel()
	dir := Unpack(t, name)
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, dir: dir, host: memnet.New(1).Host("127.0.0.1")}
		t.Cleanup(func() {
			time.Sleep(patience) // libraries end their idle connections
			if t.Failed() {
				t.Logf("logs:\n%s", w.logs.String())
			}
		})
		date, err := time.Parse(time.RFC3339, w.text("date"))
		w.must(err)
		// To a node that was killed on another boot of the machine, this is a power cut: it refuses circuits until
		// the replay bucket ends.
		bucketEnd := date.Add(time.Hour).Truncate(onion.BucketSeconds * time.Second)
		time.Sleep(time.Until(bucketEnd.Add(-time.Second)))
		run(w)
	})
}

func (w *world) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.logs.Write(p)
}

func (w *world) logger() *slog.Logger { return slog.New(slog.NewTextHandler(w, nil)) }

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) ctx() context.Context {
	ctx, cancel := context.WithTimeout(w.Context(), patience)
	w.Cleanup(cancel)
	return ctx
}

func (w *world) path(names ...string) string { return filepath.Join(w.dir, filepath.Join(names...)) }

// data returns the data directory of a node, numbered from 1.
func (w *world) data(n int) string { return w.path("cluster", fmt.Sprintf("node-%d", n), "data") }

func (w *world) has(name string) bool {
	_, err := os.Stat(w.path(name))
	return err == nil
}

func (w *world) text(name string) string {
	w.Helper()
	b, err := os.ReadFile(w.path(name))
	w.must(err)
	return strings.TrimSpace(string(b))
}

// eventually polls until check returns nil.
func (w *world) eventually(check func() error) {
	w.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(500 * time.Millisecond) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(end) {
			w.Fatal(err)
		}
	}
}

// start runs all nodes with their recorded configuration, and returns when they are ready.
func (w *world) start() *node.Embedded {
	w.Helper()
	e, err := node.StartEmbedded(w.ctx(), node.EmbeddedConfig{Name: "fixture", Dir: w.path("cluster"),
		Hosts: slices.Repeat([]node.Host{w.host}, 5), NoOps: true, Logger: w.logger()})
	w.must(err)
	w.Cleanup(func() { w.must(e.Close()) })
	return e
}

func (w *world) config(profile string) client.Config {
	cfg := client.Config{Dir: w.path("home", "profiles", profile), Logger: w.logger().With("profile", profile),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return w.host.DialContext(ctx, "tcp", addr)
		}}
	if _, err := os.Stat(filepath.Join(cfg.Dir, "key.locked")); err == nil {
		cfg.Password = w.text("password")
	}
	return cfg
}

// open opens a profile until the test ends.
func (w *world) open(profile string) *client.Client {
	w.Helper()
	c, err := client.Open(w.config(profile))
	w.must(err)
	w.Cleanup(func() { w.must(c.Close()) })
	return c
}

// run connects a client until the test ends.
func (w *world) run(c *client.Client) {
	ctx, cancel := context.WithCancel(w.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	w.Cleanup(func() {
		cancel()
		w.must(<-ended)
	})
}

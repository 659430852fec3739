package wan

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
)

// nodes is the size of the cluster.
const nodes = 5

// pause is long enough for TCP to shrink the windows of idle connections to their first size.
const pause = 3 * time.Second

// Config describes the network.
type Config struct {
	Delay time.Duration // of every link, one way; above 0
	Mbit  float64       // rate of each client's line in each direction; 0: unlimited
	Loss  float64       // share of segments lost on clients' lines, 0 to 1
	Seed  uint64        // of the losses

	// The scenarios in Overloads have so many users, and limit each direction of each node's line to this rate.
	Users     int
	NodeMbit  float64
	NodeQueue time.Duration // as memnet.Quality.Queue

	Dir    string       // for the state of nodes and clients
	Logger *slog.Logger // nil: nothing is logged
}

// A World is the cluster and the network of one scenario. Its methods can be called concurrently.
type World struct {
	Config
	Net     *memnet.Network
	Cluster *node.Embedded

	skipped atomic.Int64 // see Skip

	mu      sync.Mutex
	samples map[string][]float64
	users   []*User
}

func newWorld(ctx context.Context, cfg Config) (w *World, err error) {
	if cfg.Dir, err = os.MkdirTemp(cfg.Dir, "wan"); err != nil {
		return nil, err
	}
	w = &World{Config: cfg, Net: memnet.New(cfg.Seed), samples: map[string][]float64{}}
	w.Net.Shape(memnet.Quality{Delay: cfg.Delay})
	w.Net.UseSlowStart()
	cluster := node.EmbeddedConfig{Name: "wan", Dir: filepath.Join(cfg.Dir, "cluster"), NoOps: true,
		Logger: cfg.Logger}
	for i := range nodes {
		cluster.Hosts = append(cluster.Hosts, w.Net.Host(NodeHost(i)))
	}
	w.Cluster, err = node.StartEmbedded(ctx, cluster)
	return w, err
}

func (w *World) close() {
	for _, u := range slices.Backward(w.users) {
		u.Stop()
	}
	w.Net.Heal()
	_ = w.Cluster.Close() // the figures are complete
	_ = os.RemoveAll(w.Dir)
}

// NodeHost returns the name of node i's host.
func NodeHost(i int) string { return "node-" + strconv.Itoa(i) }

// Line returns the quality of a client's line.
func (w *World) Line() memnet.Quality {
	return memnet.Quality{Delay: w.Delay, Rate: int(w.Mbit * memnet.Mbit), Loss: w.Loss}
}

// Skip advances the clocks of all nodes and clients by d. It restarts the nodes, which distrust a jump while they run.
func (w *World) Skip(ctx context.Context, d time.Duration) error {
	for i := range nodes {
		if err := w.Cluster.Stop(i); err != nil {
			return err
		}
	}
	ahead := time.Duration(w.skipped.Add(int64(d)))
	for i := range nodes {
		w.Cluster.SetClock(i, ahead)
		if err := w.Cluster.Start(i); err != nil {
			return err
		}
	}
	return w.Cluster.WaitReady(ctx)
}

func (w *World) now() time.Time { return time.Now().Add(time.Duration(w.skipped.Load())) }

// Record adds a sample to a row.
func (w *World) Record(row string, value float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.samples[row] = append(w.samples[row], value)
}

// RecordTime adds a duration to a row that counts link delays.
func (w *World) RecordTime(row string, d time.Duration) { w.Record(row, float64(d)/float64(w.Delay)) }

// Package starlingtest provides clusters, accounts and devices for tests of programs that use package client, and for
// multi-device scenarios of your own.
//
//	func TestLaptopCatchesUp(t *testing.T) {
//		cluster := starlingtest.NewCluster(t, starlingtest.Config{})
//		phone := cluster.NewAccount("Alice")
//		laptop := phone.Link("laptop")
//
//		laptop.Stop()
//		if err := phone.Rename(t.Context(), "Alice Liddell"); err != nil {
//			t.Fatal(err)
//		}
//		laptop.Start()
//		cluster.Sync()
//	}
//
// The devices are real clients, and reach real nodes through the onion network. A function of this package that fails
// ends the test with t.Fatal, so call it only from the test's goroutine.
//
// # Fake time
//
// A cluster that is made inside [testing/synctest.Test] runs in fake time, on a network in memory. Timeouts then cost no
// real time, and the test can call [Cluster.Partition], [Cluster.Slow] and [Cluster.Advance]. Other programs cannot reach
// such a cluster.
package starlingtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/scratch"
	"github.com/starling-swarm/starling/internal/text/input"
	"github.com/starling-swarm/starling/internal/transport/machinenet"
)

// Config describes a cluster. The zero value is one of five nodes in this process, on loopback ports or, in fake
// time, in memory.
type Config struct {
	// File is the path of the cluster file of a running cluster, which is then used instead. It must admit accounts without
	// an invitation. They stay there until they expire.
	File string
	// Nodes is the number of nodes in this process: at least 3; 0 means 5.
	Nodes int
	// Timeout is how long a call waits before it fails; 0 means one minute. Sync waits up to ten times as long while devices
	// still change.
	Timeout time.Duration
	// Logger receives the logs of the devices, and of the nodes in this process; nil discards them.
	Logger *slog.Logger
}

const (
	defaultTimeout = time.Minute
	defaultNodes   = 5
	minNodes       = 3
)

// A Cluster is a cluster with the devices that were created on it.
type Cluster struct {
	t        reporter
	cfg      Config
	dir      *scratch.Dir // nil once closed
	file     *client.ClusterFile
	embedded *node.Embedded // nil with Config.File
	network  *network       // nil in real time
	devices  []*Device
	syncs    int // the calls of Sync that have passed
}

// NewCluster starts a cluster, or prepares to use that of cfg.File. It is closed when the test ends.
//
// Outside a test, t may be nil. Failures then panic with an error, and the caller must call Close.
func NewCluster(t testing.TB, cfg Config) *Cluster {
	cfg.Timeout = cmp.Or(cfg.Timeout, defaultTimeout)
	c := &Cluster{t: panicking{}, cfg: cfg}
	if t != nil {
		c.t = t
	}
	c.t.Helper()
	if err := c.start(); err != nil {
		c.must(errors.Join(err, c.close()))
	}
	c.t.Cleanup(c.Close)
	return c
}

func (c *Cluster) start() (err error) {
	switch {
	case c.cfg.File != "" && c.cfg.Nodes != 0:
		return errors.New("start a cluster: Config has both File and Nodes: set only one")
	case c.cfg.File != "" && machinenet.InFakeTime():
		return errors.New("start a cluster: a running cluster cannot be reached from fake time: leave Config.File empty")
	case c.cfg.Nodes != 0 && c.cfg.Nodes < minNodes:
		return fmt.Errorf("start a cluster: got %d nodes, want at least %d", c.cfg.Nodes, minNodes)
	case c.cfg.Timeout < 0:
		return fmt.Errorf("start a cluster: the timeout %v is negative", c.cfg.Timeout)
	}
	if c.dir, err = scratch.Make("test"); err != nil {
		return err
	}
	if c.cfg.File != "" {
		c.file, err = readClusterFile(c.cfg.File)
		return err
	}
	// Config.Timeout may be short, for a test that expects a failure.
	ctx, cancel := context.WithTimeout(context.Background(), max(c.cfg.Timeout, defaultTimeout))
	defer cancel()
	cfg := node.EmbeddedConfig{Name: "test", Nodes: cmp.Or(c.cfg.Nodes, defaultNodes), NoOps: true,
		Dir: filepath.Join(c.dir.Path, "cluster"), Logger: c.cfg.Logger}
	if machinenet.InFakeTime() {
		c.network = newNetwork()
		cfg.Swarms = 2 // in fake time, the swarms' heartbeats take most of the real time
		cfg.Hosts = c.network.nodeHosts(cfg.Nodes)
	}
	if c.embedded, err = node.StartEmbedded(ctx, cfg); err != nil {
		return err
	}
	c.file = c.embedded.ClusterFile()
	return nil
}

func readClusterFile(path string) (*client.ClusterFile, error) {
	text, err := input.ReadFile(path, directory.MaxFileSize)
	if err != nil {
		return nil, fmt.Errorf("read the cluster file: %w", err)
	}
	return client.ParseClusterFile(text)
}

// File returns the path of the cluster file, for programs that the test starts: sessionctl takes it as --cluster.
func (c *Cluster) File() string {
	if c.embedded == nil {
		return c.cfg.File
	}
	return filepath.Join(c.embedded.Dir(), "cluster.json")
}

// Close stops the devices and the nodes in this process, and removes their files. Further calls do nothing.
func (c *Cluster) Close() {
	c.t.Helper()
	c.must(c.close())
}

func (c *Cluster) close() (err error) {
	if c.dir == nil {
		return nil
	}
	for _, d := range c.devices {
		d.record.stop()
		err = errors.Join(err, d.rigged.Stop())
	}
	if c.embedded != nil {
		err = errors.Join(err, c.embedded.Close())
	}
	err = errors.Join(err, c.dir.Remove())
	c.dir = nil
	if c.network != nil {
		time.Sleep(drain)
	}
	return err
}

// within calls do with a context that ends after limit.
func (c *Cluster) within(limit time.Duration, do func(context.Context) error) error {
	if c.dir == nil {
		return errors.New("the cluster is closed")
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return do(ctx)
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(fmt.Errorf("starlingtest: %w", err))
	}
}

// reporter is the part of testing.TB that this package uses.
type reporter interface {
	Helper()
	Cleanup(func())
	Fatal(args ...any)
}

// panicking is the reporter outside a test.
type panicking struct{}

func (panicking) Helper()           {}
func (panicking) Cleanup(func())    {}
func (panicking) Fatal(args ...any) { panic(args[0]) }

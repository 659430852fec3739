package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client/loadgen"
	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// badDisk is a node's disk of 1,000 MB that others fill, and that is slow or hangs.
type badDisk struct {
	used, delay atomic.Int64 // bytes, nanoseconds
	frozen      sync.RWMutex
}

func (d *badDisk) config(hangAfter time.Duration) cluster.DiskConfig {
	return cluster.DiskConfig{HangAfter: hangAfter, GiveUpAfter: time.Hour, SlowFor: time.Second,
		Before: func() {
			time.Sleep(time.Duration(d.delay.Load()))
			d.frozen.RLock()
			defer d.frozen.RUnlock()
		},
		FreeBytes: func(dir string) (free, total uint64, err error) {
			const size = 1000 << 20
			used := uint64(d.used.Load())
			if s, err := os.Stat(filepath.Join(dir, "reserve")); err == nil {
				used += uint64(s.Size())
			}
			return size - min(used, size), size, nil
		}}
}

// logs is what all nodes log.
type logs struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

// troubled is a cluster on which things go wrong while clients store.
type troubled struct {
	*swarmtest.Cluster
	disks []badDisk
	logs  logs
}

// data is the data directory of node i.
func (c *troubled) data(i int) string {
	return filepath.Join(c.Dir(), fmt.Sprint("node-", i+1), "data")
}

// types runs a command, as an operator does at node 0.
func (c *troubled) types(t *testing.T, args ...string) (code int, out string) {
	var b bytes.Buffer
	ctx, stop := context.WithTimeout(t.Context(), patience)
	defer stop()
	code = cli.Main(ctx, newRoot(nil), args, nil, &b, &b)
	return code, b.String()
}

// problems asks for the status in both forms.
func (c *troubled) problems(t *testing.T) (list []node.StatusProblem, text string) {
	t.Helper()
	ops := c.Nodes()[0].OpsAddr
	code, out := c.types(t, "status", "--json", "--ops", ops)
	var s node.Status
	if err := json.Unmarshal([]byte(out), &s); err != nil || code != 0 {
		t.Fatalf("status: exit %d, %v: %s", code, err, out)
	}
	_, text = c.types(t, "status", "--ops", ops)
	return s.Problems, text
}

// sees waits until the status has had each problem, with something to type.
func (c *troubled) sees(t *testing.T, patterns []string) {
	t.Helper()
	left := slices.Clone(patterns)
	for end := time.Now().Add(patience); len(left) > 0; time.Sleep(50 * time.Millisecond) {
		problems, text := c.problems(t)
		left = slices.DeleteFunc(left, func(pattern string) bool {
			i := slices.IndexFunc(problems,
				func(p node.StatusProblem) bool { return matches(pattern, p.What) })
			if i < 0 || !matches(pattern, text) {
				return false
			}
			typable(t, problems[i])
			return true
		})
		if time.Now().After(end) {
			t.Fatalf("status never had %q:\n%s", left, text)
		}
	}
}

// forgets waits until the status has none of the problems.
func (c *troubled) forgets(t *testing.T, patterns []string) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		_, text := c.problems(t)
		if !slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, text) }) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("status still has one of %q:\n%s", patterns, text)
		}
	}
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }

// typable wants a whole command that swarmd understands.
func typable(t *testing.T, p node.StatusProblem) {
	t.Helper()
	words := strings.Fields(p.Try)
	if len(words) < 2 || words[0] != "swarmd" {
		t.Errorf("%s: got %q to type, want a command", p.What, p.Try)
		return
	}
	c, rest, err := newRoot(nil).Find(words[1:])
	if err == nil {
		err = c.ParseFlags(rest)
	}
	if err == nil {
		err = c.ValidateArgs(c.Flags().Args())
	}
	if err != nil || c.RunE == nil {
		t.Errorf("%s: %q cannot be typed: %v", p.What, p.Try, err)
	}
}

// damage flips bits of a stopped node's file, the first one that matches.
func damage(t *testing.T, pattern string, at int64) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("files %s: %q, %v", pattern, files, err)
	}
	f, err := os.OpenFile(files[0], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 64)
	n, _ := f.ReadAt(b, at)
	for i := range b[:n] {
		b[i] ^= 0x10
	}
	_, err = f.WriteAt(b[:n], at)
	if err := errors.Join(err, f.Close()); err != nil || n == 0 {
		t.Fatalf("damage %s: %d bytes, %v", files[0], n, err)
	}
}

// TestStatusNamesEveryTrouble breaks a cluster in every way that it knows, one after the other, while clients
// store. Each is a problem in the status, in both forms and with a command that can be typed; it is in the
// log where the node itself notices it; it is gone when the cause is; and no store is lost.
func TestStatusNamesEveryTrouble(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	c := &troubled{disks: make([]badDisk, 5)}
	cfg := node.EmbeddedConfig{Nodes: 5, Swarms: 3, Replication: 5,
		Clocks: []time.Duration{0, time.Hour}, Logger: slog.New(slog.NewTextHandler(&c.logs, nil))}
	for i := range c.disks {
		hangAfter := 500 * time.Millisecond
		if i == 3 {
			hangAfter = time.Hour // so that it only lags
		}
		cfg.Disks = append(cfg.Disks, c.disks[i].config(hangAfter))
	}
	c.Cluster = swarmtest.Start(t, cfg)
	ledger, err := loadgen.NewLedger(c.ClusterFile(), t.TempDir(), 2)
	if err != nil {
		t.Fatal(err)
	}
	ledger.Pause = 25 * time.Millisecond // or they take all processors for as long as the test waits
	ctx, cancel := context.WithCancel(t.Context())
	ran, wrote, stop := make(chan error, 1), make(chan error, 1), make(chan struct{})
	go func() { ran <- ledger.Run(ctx) }()
	go func() { wrote <- ledger.Write(ctx, stop) }()
	t.Cleanup(func() { cancel(); <-ran })
	if err := ledger.Await(ctx, 10); err != nil {
		t.Fatal(err)
	}

	var limit syscall.Rlimit
	restarted := make(chan error)
	restart := func(i int) { restarted <- c.Embedded.Restart(ctx, i) }
	for _, trouble := range []struct {
		name     string
		node     int
		do, undo func()
		problems []string // patterns
		log      string   // what a node says of it; "": nothing
		ready    bool     // the node serves meanwhile
	}{
		{"a clock is wrong", 1, func() {}, func() { c.SetClock(1, 0) }, // from its start
			[]string{"its clock is 3600 s ahead of the other nodes'"}, "", true},
		{"no file descriptors are left", 2, func() {
			if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
				t.Fatal(err)
			}
			open, err := os.ReadDir("/dev/fd")
			if err != nil {
				t.Fatal(err)
			}
			low := syscall.Rlimit{Cur: uint64(len(open)) * 105 / 100, Max: limit.Max}
			if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low); err != nil {
				t.Fatal(err)
			}
		}, func() {
			if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
				t.Fatal(err)
			}
			t.Parallel() // not before: all tests of the process have the same limit
		}, []string{"file descriptors are in use"}, "", true},
		{"a node is not seen", 4, func() { c.Crash(t, 4) }, func() { c.Restart(t, 4) },
			[]string{"does not answer"}, "", false},
		{"a disk is full", 4,
			func() { c.disks[4].used.Store(984 << 20) }, func() { c.disks[4].used.Store(0) },
			[]string{"the disk is full, "}, "", true},
		{"a disk hangs", 4, c.disks[4].frozen.Lock, c.disks[4].frozen.Unlock,
			[]string{"the disk has not answered for"}, "the disk hangs", false},
		{"a disk is slow, and its replicas lag", 3, func() { c.disks[3].delay.Store(int64(time.Second)) },
			func() { c.disks[3].delay.Store(0) },
			[]string{"the disk is slow", `its replica of swarm \d is \d+ entries behind`}, "", true},
		{"what a node stored is damaged", 2, func() {
			for i := 1; i < 5; i++ { // without a majority, nothing is healed before status has shown it
				c.Crash(t, i)
			}
			swarms, err := filepath.Glob(filepath.Join(c.data(2), "swarms", "?"))
			if err != nil || len(swarms) != 3 {
				t.Fatalf("replicas of node 2: %q, %v", swarms, err)
			}
			damage(t, filepath.Join(swarms[0], "raft", "log", "*.wal"), 200)     // an entry
			damage(t, filepath.Join(c.data(2), "directory", "log", "*.wal"), 32) // the header of the first
			if err := errors.Join(os.Truncate(filepath.Join(swarms[1], "mail", "mailboxes.db"), 5000),
				os.RemoveAll(swarms[2])); err != nil {
				t.Fatal(err)
			}
			go restart(2)
		}, func() {
			go restart(1)
			go restart(3)
			go restart(4)
			if err := errors.Join(<-restarted, <-restarted, <-restarted, <-restarted); err != nil {
				t.Error(err)
			}
			c.forgets(t, []string{"its replica here"}) // neither stopped nor being rebuilt
		}, []string{`swarm \d: its replica here is stopped: .*\.wal: .* damaged`,
			`swarm \d: its mailboxes here were damaged`,
			`swarm \d: its replica here is stopped: .* log is missing`,
			"directory: its replica here is stopped: .* damaged"},
			"replica is damaged", false},
		{"a directory stays behind", 2, func() {
			path := filepath.Join(c.data(2), "directory.bin")
			if err := errors.Join(os.Remove(path), os.MkdirAll(filepath.Join(path, "x"), 0o700),
				c.Order(t.Context(), cluster.Drain, 2),
				c.Order(t.Context(), cluster.Undrain, 2)); err != nil {
				t.Fatal(err)
			}
		}, func() {
			if err := os.RemoveAll(filepath.Join(c.data(2), "directory.bin")); err != nil {
				t.Fatal(err)
			}
		}, []string{`has version \d+ of the directory, others have \d+`}, "cannot store the directory", true},
	} {
		began := time.Now()
		logged := len(c.logs.String())
		trouble.do()
		c.sees(t, trouble.problems)
		if !trouble.ready {
			if code, out := c.types(t, "health", "--ready", "--ops",
				c.Nodes()[trouble.node].OpsAddr); code == 0 {
				t.Errorf("%s: the node is ready: %s", trouble.name, out)
			}
		}
		trouble.undo()
		c.forgets(t, trouble.problems)
		c.WaitReady(t)
		if got := c.logs.String()[logged:]; !strings.Contains(got, trouble.log) {
			t.Errorf("%s: no log has %q", trouble.name, trouble.log)
		}
		t.Logf("%s: %v", trouble.name, time.Since(began).Round(time.Millisecond))
	}
	close(stop)
	if err := errors.Join(<-wrote, ledger.Check(ctx)); err != nil {
		t.Error(err)
	}
}

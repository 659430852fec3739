// Command bench measures acknowledged stores of 1 KiB per second for Starling, etcd and NATS JetStream, in
// turn on one machine. Each acknowledges once a majority has the data on disk: etcd and JetStream with three
// members and one log that is always synced, Starling directly and through three relays, on clusters of
// several sizes.
//
//	cd test/bench && go run . --rounds 3
//
// It is a separate module, so that building Starling does not need the other two. Everything runs in
// processes on loopback, with files below --dir, which must be on a real disk.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// run is what is asked for.
type run struct {
	clients  []int
	duration time.Duration // of each measurement
	size     int           // bytes of a body
	dir      string
}

// result is what so many clients measured.
type result struct {
	clients   int
	perSecond float64
	p50, p99  time.Duration
	processor time.Duration // of all processes, for each store
}

// system starts a cluster in an empty directory, measures it, and ends it.
type system struct {
	name    string
	measure func(ctx context.Context, r run) ([]result, error)
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == memberCommand {
		exit(member(os.Args[2]))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exit(bench(ctx))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func bench(ctx context.Context) error {
	r := run{}
	clients := flag.String("clients", "1,16,64,256", "how many clients at a time: `N,N`")
	rounds := flag.Int("rounds", 3, "print the medians of `N` rounds")
	var only regexp.Regexp
	flag.TextVar(&only, "only", regexp.MustCompile(""), "measure the systems whose names match `REGEXP`")
	flag.DurationVar(&r.duration, "duration", 5*time.Second, "measure each for `D`")
	flag.IntVar(&r.size, "size", 1024, "bodies of `BYTES`")
	flag.StringVar(&r.dir, "dir", "", "keep files in `DIR` (default a temporary directory)")
	flag.Parse()
	for f := range strings.SplitSeq(*clients, ",") {
		n, err := strconv.Atoi(f)
		if err != nil || n < 1 {
			return fmt.Errorf("--clients %s: want numbers above 0 with commas", *clients)
		}
		r.clients = append(r.clients, n)
	}
	base, err := os.MkdirTemp(r.dir, "bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(base)
	p, err := build(ctx, base)
	if err != nil {
		return err
	}
	var t table
	for round := range *rounds {
		for i, s := range []system{
			{"etcd, 3 members", etcd},
			{"NATS JetStream, 3 replicas", nats},
			{"Starling directly, 3 nodes, 1 swarm", p.on(3, 1, direct(0))},
			{"Starling directly, 10 mailboxes", p.on(3, 1, direct(10))},
			{"Starling directly, 10,000 mailboxes", p.on(3, 1, direct(10_000))},
			{"Starling with relays, 3 nodes, 1 swarm", p.on(3, 1, p.throughRelays)},
			{"Starling with relays, 3 nodes, 10 swarms", p.on(3, 10, p.throughRelays)},
			{"Starling with relays, 5 nodes, 5 swarms", p.on(5, 5, p.throughRelays)},
			{"Starling with relays, 9 nodes, 9 swarms", p.on(9, 9, p.throughRelays)},
		} {
			if !only.MatchString(s.name) {
				continue
			}
			r.dir = filepath.Join(base, fmt.Sprintf("%d-%d", round, i)) // short: paths of sockets are bounded
			if err := os.Mkdir(r.dir, 0o700); err != nil {
				return err
			}
			fmt.Fprintf(os.Stderr, "round %d of %d: %s\n", round+1, *rounds, s.name)
			results, err := s.measure(ctx, r)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			t.add(s.name, results)
			if err := os.RemoveAll(r.dir); err != nil {
				return err
			}
		}
	}
	t.print(os.Stdout)
	return nil
}

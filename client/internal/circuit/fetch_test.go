package circuit

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/stall"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
	"github.com/starling-swarm/starling/internal/transport/rpc"
	pb "github.com/starling-swarm/starling/proto/starling/v1"
)

// enlarge publishes a directory of so many nodes, of which the new ones are dead, and returns its size in bytes.
func (c *testCluster) enlarge(nodes int) int64 {
	c.publish(func(d *directory.Directory) {
		for len(d.Nodes) < nodes {
			e := d.Nodes[0]
			e.Key, e.State = newKey(c.t).Public(), directory.Dead
			e.ID = ident.NodeIDOf(e.Key[:])
			d.Nodes = append(d.Nodes, e)
		}
		slices.SortFunc(d.Nodes, func(a, b directory.Node) int { return slices.Compare(a.ID[:], b.ID[:]) })
	})
	return int64(len(c.signed.Body))
}

func TestDirectoryIsFetchedOnceOnASlowLine(t *testing.T) {
	testenv.Slow(t)
	for _, test := range []struct{ nodes, kbit, asked int }{{50, 1000, 1}, {15, 256, 1}, {50, 64, 4}} {
		t.Run(fmt.Sprintf("%d nodes at %d kbit", test.nodes, test.kbit), func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				network := memnet.New(1)
				c := startClusterOn(t, network, 6, []int{0, 1, 2})
				size := c.enlarge(test.nodes)
				network.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: test.kbit * 125}, "client")
				seen := &dialed{count: map[string]int{}, next: c.dial}
				n, stop := c.connect(t.TempDir(), c.mailboxIn(0, 1), func(cfg *Config) { cfg.Dial = seen.dial })
				time.Sleep(2 * time.Second)
				if err := n.Probe(within(t)); err != nil {
					t.Errorf("probe during the download: %v", err)
				}
				if _, err := n.current(within(t)); err != nil {
					t.Fatal(err)
				}
				stop()
				if _, got := network.Host("client").Traffic(); got > size*3/2 || len(seen.count) > test.asked {
					t.Errorf("got %d bytes from %d nodes, want about %d from at most %d", got, len(seen.count), size,
						test.asked)
				}
				if skew := n.clock.skew(); skew != 0 {
					t.Errorf("got a clock skew of %s, want none", skew)
				}
			})
		})
	}
}

// faltering is a connection that pauses before every few bytes once it has delivered the prompt ones.
type faltering struct {
	net.Conn
	prompt int
	pause  time.Duration
	open   context.Context
	close  func()
}

func (f *faltering) Read(p []byte) (int, error) {
	if f.prompt <= 0 && !sleep(f.open, f.pause) {
		return 0, net.ErrClosed
	}
	n, err := f.Conn.Read(p[:min(len(p), max(f.prompt, 10))])
	f.prompt -= n
	return n, err
}

func (f *faltering) Close() error {
	f.close()
	return f.Conn.Close()
}

func TestOneNodeCannotHoldTheDirectoryBack(t *testing.T) {
	testenv.Slow(t)
	for name, test := range map[string]struct {
		prompt      int
		pause, want time.Duration
	}{
		"silent":        {0, time.Hour, time.Second},
		"stops halfway": {10_000, time.Hour, 3 * time.Second},
		"trickles":      {10_000, 100 * time.Millisecond, 11 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			testenv.Bubble(t, func(t *testing.T) {
				c, began := five(t), time.Now()
				var first sync.Once
				n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), func(cfg *Config) {
					cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
						conn, err := c.dial(ctx, network, addr)
						first.Do(func() {
							open, cancel := context.WithCancel(t.Context())
							conn = &faltering{conn, test.prompt, test.pause, open, cancel}
						})
						return conn, err
					}
				})
				if _, err := n.current(within(t)); err != nil || time.Since(began) > test.want {
					t.Errorf("got %v after %s, want a directory within %s", err, time.Since(began), test.want)
				}
			})
		})
	}
}

func TestCrowdWithFailingCircuitsFetchesTheDirectoryOnce(t *testing.T) {
	testenv.Extended(t)
	testenv.Bubble(t, func(t *testing.T) {
		network := memnet.New(1)
		c := startClusterOn(t, network, 5, []int{0, 1, 2})
		for _, node := range c.nodes {
			network.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: 2 * memnet.Mbit}, node.host)
		}
		const clients = 100
		var all sync.WaitGroup
		for range clients {
			n, _ := c.connect(t.TempDir(), c.mailboxIn(0, 1), nil)
			all.Go(func() {
				for range 2 * suspectAfter {
					n.noteUnbuilt()
					time.Sleep(2 * time.Second)
				}
				if n.Directory() == nil {
					t.Error("a client has no directory after 12 s")
				}
			})
		}
		all.Wait()
		size := int64(len(c.signed.Body))
		if _, got := network.Host("client").Traffic(); got/clients > size*3/2 {
			t.Errorf("got %d bytes for each client, want about %d", got/clients, size)
		}
	})
}

func TestDownloadDoesNotUseUpTheTimeoutOfTheFirstCircuit(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		network := memnet.New(1)
		c := startClusterOn(t, network, 6, []int{0, 1, 2})
		c.enlarge(50)
		network.Shape(memnet.Quality{Delay: 20 * time.Millisecond, Rate: memnet.Mbit / 8}, "client")
		own := c.mailboxIn(0, 1)
		n, _ := c.connect(t.TempDir(), own, nil)
		n.Warm(PurposeInbox, own, false) // Prepare then waits for this build, not for the directory
		time.Sleep(time.Millisecond)
		ctx, cancel := stall.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		if err := n.Prepare(ctx, PurposeInbox, own); err != nil {
			t.Error(err)
		}
	})
}

func TestTricklingNodeCannotHoldTheDirectoryBackFromADistantNewcomer(t *testing.T) {
	testenv.Slow(t)
	testenv.Bubble(t, func(t *testing.T) {
		network := memnet.New(1)
		c := startClusterOn(t, network, 3, []int{0, 1, 2})
		var nodes []directory.Bootstrap
		c.publish(func(d *directory.Directory) {
			for _, e := range d.Nodes[:2] {
				nodes = append(nodes, directory.Bootstrap{NodeID: e.ID, ClientAddrs: e.ClientAddrs})
			}
		})
		c.enlarge(15) // too large for the first trial
		network.Shape(memnet.Quality{Delay: 300 * time.Millisecond, Rate: 32_000}, "client")
		var first sync.Once
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := c.dial(ctx, network, addr)
			first.Do(func() {
				open, cancel := context.WithCancel(t.Context())
				conn = &faltering{conn, 10_000, 100 * time.Millisecond, open, cancel}
			})
			return conn, err
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		_, err := rpc.AskNodes(ctx, nodes, dial, func(ctx context.Context, cc grpc.ClientConnInterface) (any, error) {
			return pb.NewClientsClient(cc).Directory(ctx, new(pb.DirectoryRequest))
		})
		if err != nil {
			t.Error(err)
		}
	})
}

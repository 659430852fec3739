package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/lab/memnet"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// scraped is a cluster of three nodes in fake time whose metrics a test reads.
type scraped struct {
	*node.Embedded
	t       *testing.T
	hosts   []*countingHost
	outside *memnet.Host
}

// countingHost counts its outgoing connections, and cannot reach one address.
type countingHost struct {
	*memnet.Host
	dials   atomic.Int64
	blocked atomic.Value // string
}

func (h *countingHost) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	h.dials.Add(1)
	if h.blocked.Load() == addr {
		return nil, errors.New("blocked by the test")
	}
	return h.Host.DialContext(ctx, network, addr)
}

func withMetrics(t *testing.T, disks []cluster.DiskConfig, story func(*testing.T, *scraped)) {
	testenv.Slow(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(5 * time.Minute) // for the idle connections of libraries
		network := memnet.New(1)
		s := &scraped{t: t, outside: network.Host("outside")}
		cfg := node.EmbeddedConfig{Swarms: 1, Dir: t.TempDir(), Disks: disks}
		for i := range 3 {
			host := &countingHost{Host: network.Host(fmt.Sprint("node-", i))}
			s.hosts = append(s.hosts, host)
			cfg.Hosts = append(cfg.Hosts, host)
		}
		var err error
		if s.Embedded, err = node.StartEmbedded(t.Context(), cfg); err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		story(t, s)
	})
}

func (s *scraped) scrape(i int) string {
	s.t.Helper()
	c := http.Client{Transport: &http.Transport{DialContext: s.hosts[i].Host.DialContext, DisableKeepAlives: true,
		DisableCompression: true}}
	res, err := c.Get("http://" + s.Nodes()[i].OpsAddr + "/metrics")
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		s.t.Fatalf("got %s, %v: %s", res.Status, err, text)
	}
	return string(text)
}

// sum adds up a series, which each of the nodes must have.
func (s *scraped) sum(series string, nodes ...int) (total float64) {
	s.t.Helper()
	for _, i := range nodes {
		_, rest, _ := strings.Cut(s.scrape(i), "\nswarmd_"+series+" ")
		var value float64
		if _, err := fmt.Sscan(rest, &value); err != nil {
			s.t.Fatalf("node %d lacks %s", i, series)
		}
		total += value
	}
	return total
}

func TestScrapesReadCachedProbes(t *testing.T) {
	withMetrics(t, nil, func(t *testing.T, s *scraped) {
		host := s.hosts[0]
		blockedAfterAMinute := func() (blocked float64) {
			for range 10 {
				time.Sleep(6001 * time.Millisecond) // never at the instant of a probe
				before := host.dials.Load()
				blocked = s.sum("blocked_ports", 0)
				if n := host.dials.Load() - before; n > 0 {
					t.Fatalf("a scrape opened %d connections", n)
				}
			}
			return blocked
		}
		host.blocked.Store(s.Nodes()[1].ClientAddr)
		if got := blockedAfterAMinute(); got != 1 {
			t.Errorf("got %v blocked ports, want that of the other node", got)
		}
		host.blocked.Store("")
		if got := blockedAfterAMinute(); got != 0 {
			t.Errorf("got %v blocked ports after it was opened", got)
		}
		s.hosts[2].blocked.Store(s.Nodes()[0].ClientAddr)
		if got := blockedAfterAMinute(); got != 1 {
			t.Errorf("got %v blocked ports, want the node's own", got)
		}
		s.hosts[2].blocked.Store("")
		if status, err := s.Status(t.Context(), 0); err != nil || status.Blocked != 0 {
			t.Errorf("got %d blocked ports in the status, %v; want fresh probes", status.Blocked, err)
		}
	})
}

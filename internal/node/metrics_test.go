package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/ident"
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

func (s *scraped) scrapeAll(nodes []int) (pages []string) {
	for _, i := range nodes {
		pages = append(pages, s.scrape(i))
	}
	return pages
}

// sum adds up a series, which each of the pages must have.
func (s *scraped) sum(series string, pages ...string) (total float64) {
	s.t.Helper()
	for _, page := range pages {
		_, rest, _ := strings.Cut(page, "\nswarmd_"+series+" ")
		var value float64
		if _, err := fmt.Sscan(rest, &value); err != nil {
			s.t.Fatalf("a node lacks %s", series)
		}
		total += value
	}
	return total
}

func TestScrapesReadCachedProbes(t *testing.T) {
	testenv.Extended(t)
	withMetrics(t, nil, func(t *testing.T, s *scraped) {
		host := s.hosts[0]
		blockedAfterAMinute := func() (blocked float64) {
			for range 10 {
				time.Sleep(6001 * time.Millisecond) // never at the instant of a probe
				before := host.dials.Load()
				blocked = s.sum("blocked_ports", s.scrape(0))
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

func (s *scraped) newUser() (*client.Client, error) {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return s.outside.DialContext(ctx, "tcp", addr)
	}
	c, _, err := client.Create(s.t.Context(), client.Config{Dir: s.t.TempDir(), Cluster: s.ClusterFile(), Dial: dial}, "user")
	return c, err
}

func TestMetricsFollowLoadAndFaults(t *testing.T) {
	var free atomic.Uint64
	free.Store(100 << 30)
	var delay atomic.Int64
	disk := cluster.DiskConfig{Before: func() { time.Sleep(time.Duration(delay.Load())) },
		FreeBytes: func(string) (uint64, uint64, error) { return free.Load(), 200 << 30, nil }}
	withMetrics(t, []cluster.DiskConfig{disk, disk, disk}, func(t *testing.T, s *scraped) {
		ctx, running := t.Context(), []int{0, 1, 2}
		raises := func(do func() error, series ...string) {
			t.Helper()
			before := s.scrapeAll(running)
			if err := do(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Second)
			after := s.scrapeAll(running)
			for _, name := range series {
				if was, got := s.sum(name, before...), s.sum(name, after...); got <= was {
					t.Errorf("%s: got %v, want more than %v", name, got, was)
				}
			}
		}
		var alice *client.Client
		var runs sync.WaitGroup
		online, leave := context.WithCancel(ctx)
		defer leave()
		raises(func() (err error) {
			alice, err = s.newUser()
			if err == nil {
				runs.Go(func() { _ = alice.Run(online) })
			}
			return err
		}, `requests_total{op="write",result="ok"}`, `requests_total{op="read",result="ok"}`,
			`request_duration_seconds_count{op="write"}`, `fsync_duration_seconds_count{data="log"}`, "subscriptions",
			`connections{listener="client"}`, `connections_opened_total{listener="client"}`,
			`connections_opened_total{listener="peer"}`)

		bob, err := s.newUser()
		if err != nil {
			t.Fatal(err)
		}
		sendWith := func(freeBytes uint64, m client.Outgoing) error {
			free.Store(freeBytes)
			time.Sleep(20 * time.Second)
			_, err := alice.Send(ctx, bob.Account().ID, m)
			return err
		}
		raises(func() error {
			return sendWith(40<<20, client.Outgoing{Files: []client.File{{Name: "a", Data: bytes.NewReader(make([]byte, 200<<10))}}})
		}, `refusals_total{cause="file_space"}`, `requests_total{op="write",result="limited"}`)
		raises(func() error { return sendWith(1<<20, client.Outgoing{Text: "hello"}) }, `refusals_total{cause="disk_full"}`)
		raises(func() (err error) {
			delay.Store(int64(200 * time.Millisecond))
			for range 4 {
				err = errors.Join(err, sendWith(100<<30, client.Outgoing{Text: "slowly"}))
			}
			return err
		}, `overloaded{resource="disk"}`, `fsync_duration_seconds_sum{data="log"}`, `request_duration_seconds_sum{op="write"}`)
		delay.Store(0)

		raises(func() error {
			leave()
			runs.Wait()
			return errors.Join(alice.Close(), bob.Close())
		}, `requests_total{op="subscribe",result="canceled"}`)
		for _, series := range []string{"subscriptions", `connections{listener="client"}`, `refusals_total{cause="quota"}`} {
			if got := s.sum(series, s.scrapeAll(running)...); got != 0 {
				t.Errorf("%s: got %v at the end, want 0", series, got)
			}
		}

		leader, err := s.LeaderOf(ctx, 0, ident.MailboxID{})
		if err != nil {
			t.Fatal(err)
		}
		running = slices.Delete(running, leader, leader+1)
		raises(func() error { return s.Crash(leader) }, `elections_total{swarm="1"}`, `leader_changes_total{swarm="1"}`,
			`placement_unsafe{domain="node"}`)
		checkConventions(t, s.scrape(running[0]))
	})
}

// checkConventions checks that the metrics pass Prometheus's linter and are documented, with every value of a label. So no
// label can name a user.
func checkConventions(t *testing.T, metrics string) {
	t.Helper()
	if problems, err := promlint.New(strings.NewReader(metrics)).Lint(); err != nil || len(problems) > 0 {
		t.Errorf("lint: %v, %v", problems, err)
	}
	var manual []byte
	for _, page := range []string{"reference/metrics.md", "host/push.md"} {
		text, err := os.ReadFile("../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}
		manual = append(manual, text...)
	}
	terms := regexp.MustCompile(`# TYPE (swarmd_\w+)|(\w+)="(.*?)"`)
	for _, m := range terms.FindAllStringSubmatch(metrics, -1) {
		numeric := slices.Contains([]string{"le", "quantile", "swarm", "version", "go"}, m[2])
		if !numeric && !bytes.Contains(manual, []byte("`"+m[1]+m[3]+"`")) {
			t.Errorf("the manual lacks %s", m[0])
		}
	}
}

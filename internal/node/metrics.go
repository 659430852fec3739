package node

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/cli"
)

// metricsEvery bounds how often scrapes make this node ask the others for their status.
const metricsEvery = 5 * time.Second

// metrics is the node's Prometheus collector. No label names a person, a mailbox or a client address.
type metrics struct {
	registry *prometheus.Registry
	parts    *parts
	requests *requestMetrics
	load     *loadMetrics

	mu   sync.Mutex
	at   time.Time
	last Status
}

var (
	descReady   = desc("ready", "1 while the node serves")
	descVersion = desc("directory_version", "version of the newest directory of this node")
	descValid   = desc("directory_valid_seconds", "time until the newest directory expires")
	descNodes   = desc("nodes", "nodes by state and whether they are reachable", "state", "reachable")
	descHosted  = desc("swarm_replicas", "replicas of a swarm that answered; swarm 0 is the directory",
		"swarm")
	descLeader  = desc("swarm_has_leader", "1 if a leader of the swarm is known", "swarm")
	descLeads   = desc("swarm_leader", "1 if this node leads the swarm", "swarm")
	descApplied = desc("swarm_applied_index", "log position that this node's replica has applied", "swarm")
	descLag     = desc("swarm_lag_entries", "log entries that this node's replica is behind the furthest",
		"swarm")
	descDisk      = desc("disk_bytes", "bytes of the data directory")
	descProblems  = desc("problems", "problems that swarmd status lists")
	descCircuits  = desc("circuits", "circuits through or ending at this node now")
	descCreates   = desc("creates_total", "create packets by result", "result")
	descCalls     = desc("call_participants", "participants of calls that this node relays now")
	descCallBytes = desc("call_bytes_total", "bytes of calls accepted from clients")
	descCallDrops = desc("call_rejected_total", "participants refused, and datagrams above the rate", "what")
	descUsers     = desc("users", "users that the cluster knows and has not revoked")
	descFree      = desc("disk_free_bytes", "bytes that are free on the disk of the data directory")
	descBlocked   = desc("blocked_ports", "ports of running nodes that other nodes cannot reach")
	descBackupAge = desc("backup_age_seconds", "time since the last backup; absent if none is recorded")
	descBuildInfo = desc("build_info", "version of this binary", "version", "go")
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("swarmd_"+name, help, labels, nil)
}

func newMetrics(p *parts) *metrics {
	m := &metrics{registry: prometheus.NewRegistry(), parts: p}
	m.requests = newRequestMetrics(m.registry)
	m.load = newLoadMetrics(p)
	m.registry.MustRegister(m, m.load, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

func (m *metrics) handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descReady, descVersion, descValid, descNodes, descHosted,
		descLeader, descLeads,
		descApplied, descLag, descDisk, descProblems, descCircuits, descCreates, descBuildInfo,
		descCalls, descCallBytes, descCallDrops, descUsers, descFree, descBlocked, descPushes, descBackupAge,
		descUnsafe, descUnconfirmed} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	out := samples(ch)
	s := m.status()
	relay := m.parts.router.Stats()
	out.gauge(descCircuits, float64(relay.Circuits))
	for result, n := range map[string]uint64{"served": relay.Created, "refused": relay.Refused,
		"failed": relay.Failed} {
		out.counter(descCreates, n, result)
	}
	if m.parts.calls != nil {
		calls := m.parts.calls.Stats()
		out.gauge(descCalls, float64(calls.Allocations))
		out.counter(descCallBytes, calls.Forwarded)
		for what, n := range map[string]uint64{"participant": calls.Refused, "datagram": calls.Dropped} {
			out.counter(descCallDrops, n, what)
		}
	}
	m.parts.collectPushes(out)
	collectPlacement(out, s.Placement)
	v := cli.ReadVersion()
	out.gauge(descBuildInfo, 1, v.Version, v.Go)
	out.gauge(descReady, oneIf(s.Ready))
	out.gauge(descVersion, float64(s.DirectoryVersion))
	out.gauge(descDisk, float64(s.DiskBytes))
	out.gauge(descProblems, float64(len(s.Problems)))
	out.gauge(descUsers, float64(s.Users))
	out.gauge(descBlocked, float64(s.Blocked))
	if s.ValidUntil != 0 {
		out.gauge(descValid, time.Until(time.UnixMilli(s.ValidUntil)).Seconds())
	}
	if s.BackupAgeMS != nil {
		out.gauge(descBackupAge, float64(*s.BackupAgeMS)/1000)
	}
	type class struct{ state, reachable string }
	classes := make(map[class]int)
	for _, n := range s.Nodes {
		if n.ID == s.Node && n.FreeBytes > 0 {
			out.gauge(descFree, float64(n.FreeBytes))
		}
		reachable := "no"
		if n.Reachable {
			reachable = "yes"
		}
		classes[class{n.State, reachable}]++
	}
	for c, count := range classes {
		out.gauge(descNodes, float64(count), c.state, c.reachable)
	}
	for _, sw := range s.Swarms {
		id := strconv.FormatUint(uint64(sw.ID), 10)
		known := 0
		for _, r := range sw.Replicas {
			if r.Known {
				known++
			}
			if r.Node == s.Node && r.Known {
				out.gauge(descLeads, oneIf(r.Leader), id)
				out.gauge(descApplied, float64(r.Applied), id)
				out.gauge(descLag, float64(r.Lag), id)
			}
		}
		out.gauge(descHosted, float64(known), id)
		out.gauge(descLeader, oneIf(sw.Leader != ""), id)
	}
}

// status returns a status that is at most metricsEvery old.
func (m *metrics) status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() || time.Since(m.at) > metricsEvery {
		m.last = m.parts.node.status(context.Background(), (*cluster.Node).StatusWithCachedPorts)
		m.at = time.Now()
	}
	return m.last
}

// samples receives the values of a collector.
type samples chan<- prometheus.Metric

func (s samples) gauge(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (s samples) counter(d *prometheus.Desc, n uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), labels...)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

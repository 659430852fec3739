package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	descConnections   = desc("connections", "open connections", "listener")
	descOpened        = desc("connections_opened_total", "connections since the start", "listener")
	descRefusals      = desc("refusals_total", "connections, circuits and requests that were refused, by cause", "cause")
	descElections     = desc("elections_total", "times that this node stood for election", "swarm")
	descLeaderChanges = desc("leader_changes_total", "times that this node learned of a new leader", "swarm")
	descOverloaded    = desc("overloaded", "1 while this node is short of a resource", "resource")
)

// durationBuckets reach from the sync of a fast disk to the timeout of a request, in seconds.
var durationBuckets = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// loadMetrics is the collector for the node's connections, refusals, elections and resources.
type loadMetrics struct {
	parts *parts
	fsync *prometheus.HistogramVec
}

func newLoadMetrics(p *parts) *loadMetrics {
	return &loadMetrics{parts: p, fsync: prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "swarmd_fsync_duration_seconds", Help: "time to write data and sync it to the disk",
		Buckets: durationBuckets}, []string{"data"})}
}

func (m *loadMetrics) observeWrite(what string, took time.Duration) {
	m.fsync.WithLabelValues(what).Observe(took.Seconds())
}

// Describe implements prometheus.Collector.
func (m *loadMetrics) Describe(ch chan<- *prometheus.Desc) {
	m.fsync.Describe(ch)
	for _, d := range []*prometheus.Desc{descConnections, descOpened, descRefusals, descElections, descLeaderChanges,
		descOverloaded} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *loadMetrics) Collect(ch chan<- prometheus.Metric) {
	m.fsync.Collect(ch)
	p, out := m.parts, samples(ch)

	clients, peers := p.client.Stats(), p.peer.Stats()
	out.gauge(descConnections, float64(clients.Open), "client")
	out.gauge(descConnections, float64(peers.Open), "peer")
	out.counter(descOpened, clients.Opened, "client")
	out.counter(descOpened, peers.Opened, "peer")

	out.counter(descRefusals, clients.TooFrequent, "connection_rate")
	out.counter(descRefusals, clients.Evicted, "lobby_full")
	out.counter(descRefusals, clients.RefusedCalls, "lobby_rate")
	out.counter(descRefusals, peers.Strangers, "unknown_node")
	for cause, n := range p.router.Refusals() {
		out.counter(descRefusals, n, cause)
	}
	p.metrics.requests.collectRefusals(out)

	own := p.cluster.Stats()
	for swarm, n := range own.Elections {
		out.counter(descElections, n, swarm.String())
		out.counter(descLeaderChanges, own.LeaderChanges[swarm], swarm.String())
	}
	out.gauge(descOverloaded, oneIf(p.router.LineFull()), "line")
	out.gauge(descOverloaded, oneIf(own.SlowProcessor), "processor")
	out.gauge(descOverloaded, oneIf(own.SlowDisk), "disk")
	out.gauge(descOverloaded, oneIf(own.LowMemory), "memory")
	out.gauge(descOverloaded, oneIf(own.FewDescriptors), "descriptors")
}

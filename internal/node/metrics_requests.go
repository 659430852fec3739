package node

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/onionrouter"
)

// Values of the label op. They are coarse on purpose: namespaces would tell a scraper when somebody links a device or
// changes a group.
const (
	opRead      = "read"
	opWrite     = "write"
	opSubscribe = "subscribe"
)

// Values of the label result, besides the kinds of errors.
const (
	resultOK       = "ok"
	resultCanceled = "canceled"
)

func resultOf(kind fault.Kind) string { return strings.ReplaceAll(kind.String(), " ", "_") }

// requestMetrics measures the mailbox requests whose circuits end at this node. A leader does not count those that were
// forwarded to it, so the sum over all nodes is that of the cluster.
type requestMetrics struct {
	total         *prometheus.CounterVec
	duration      *prometheus.HistogramVec
	subscriptions prometheus.Gauge

	diskFull, fileSpace, quota atomic.Uint64
}

func newRequestMetrics(registry prometheus.Registerer) *requestMetrics {
	with := promauto.With(registry)
	m := &requestMetrics{
		total: with.NewCounterVec(prometheus.CounterOpts{Name: "swarmd_requests_total",
			Help: "mailbox requests that have ended, by result"}, []string{"op", "result"}),
		duration: with.NewHistogramVec(prometheus.HistogramOpts{Name: "swarmd_request_duration_seconds",
			Help: "time to answer a mailbox request, including replication", Buckets: durationBuckets}, []string{"op"}),
		subscriptions: with.NewGauge(prometheus.GaugeOpts{Name: "swarmd_subscriptions",
			Help: "open subscriptions to mailboxes"}),
	}
	// A rate misses the first events of a series that did not begin at zero.
	for _, op := range []string{opRead, opWrite, opSubscribe} {
		m.total.WithLabelValues(op, resultOK)
		m.total.WithLabelValues(op, resultCanceled)
		for kind := fault.Invalid; kind.Valid(); kind++ {
			m.total.WithLabelValues(op, resultOf(kind))
		}
	}
	m.duration.WithLabelValues(opRead)
	m.duration.WithLabelValues(opWrite)
	return m
}

// count records the end of a request that ran under ctx.
func (m *requestMetrics) count(ctx context.Context, op string, err error) {
	result := resultOK
	switch {
	case err == nil:
	case ctx.Err() != nil:
		result = resultCanceled
	default:
		result = resultOf(fault.KindOf(err))
	}
	m.total.WithLabelValues(op, result).Inc()

	switch {
	case !errors.Is(err, fault.Limited):
	case cluster.IsDiskFull(err):
		m.diskFull.Add(1)
	case cluster.IsFileSpaceFull(err):
		m.fileSpace.Add(1)
	default:
		m.quota.Add(1)
	}
}

func (m *requestMetrics) collectRefusals(out samples) {
	out.counter(descRefusals, m.diskFull.Load(), "disk_full")
	out.counter(descRefusals, m.fileSpace.Load(), "file_space")
	out.counter(descRefusals, m.quota.Load(), "quota")
}

// measuredStorage is a Storage that updates requestMetrics.
type measuredStorage struct {
	next    onionrouter.Storage
	metrics *requestMetrics
}

func (s measuredStorage) Do(ctx context.Context, tag [32]byte, signed []byte) []byte {
	op := opRead
	if envelope.Writes(signed) {
		op = opWrite
	}
	began := time.Now()
	answer := s.next.Do(ctx, tag, signed)
	s.metrics.duration.WithLabelValues(op).Observe(time.Since(began).Seconds())
	response, err := envelope.DecodeResponse(answer) // it copies no bodies
	if err == nil {
		err = response.Err()
	}
	s.metrics.count(ctx, op, err)
	return answer
}

func (s measuredStorage) Subscribe(ctx context.Context, tag [32]byte, signed []byte,
	send func(envelope.Seq, []byte) error) error {
	s.metrics.subscriptions.Inc()
	defer s.metrics.subscriptions.Dec()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err := s.next.Subscribe(ctx, tag, signed, func(seq envelope.Seq, e []byte) error {
		err := send(seq, e)
		if err != nil {
			cancel() // the client is gone, which is no failure of the node
		}
		return err
	})
	s.metrics.count(ctx, opSubscribe, err)
	return err
}

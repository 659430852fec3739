// Package webpush is a node's sender of Web Push messages (RFC 8030, 8291 and 8292).
//
// A Sender takes batches from the leaders of swarms, decrypts their registrations, applies rate limits, and sends
// messages of one size in the background. Users supply the endpoints, so it connects only to public addresses of allowed
// hosts, over HTTPS, and follows no redirects. Endpoints are secrets and are never logged.
package webpush

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Config configures a Sender.
type Config struct {
	Identity private.SigningKey
	Hosts    []string // push services besides the known ones; see ValidHost
	Network  Network
	Now      func() time.Time // the cluster's time
	Logger   *slog.Logger
}

// A Sender is safe for concurrent use.
type Sender struct {
	cfg       Config
	hosts     []string
	opener    *pushwire.Opener
	transport *http.Transport
	limits    *limits
	warn      rate.Sometimes

	mu      sync.Mutex
	ctx     context.Context // nil: not running
	queues  map[queueKey]*queue
	pending map[string]int // queues, by element of hosts
	counts  map[pushwire.Step]uint64
	running sync.WaitGroup
}

// New returns a Sender, and starts nothing.
func New(cfg Config) *Sender {
	return &Sender{cfg: cfg, hosts: slices.Concat(knownHosts, cfg.Hosts), opener: pushwire.NewOpener(cfg.Identity),
		transport: cfg.Network.transport(), limits: newLimits(), warn: rate.Sometimes{Interval: time.Minute},
		queues: map[queueKey]*queue{}, pending: map[string]int{}, counts: map[pushwire.Step]uint64{}}
}

// Run lets the Sender send until ctx ends. Notifications that are then on their way are dropped.
func (s *Sender) Run(ctx context.Context) error {
	s.mu.Lock()
	s.ctx = ctx
	s.mu.Unlock()
	<-ctx.Done()
	s.mu.Lock()
	s.ctx = nil
	s.mu.Unlock()
	s.running.Wait()
	s.transport.CloseIdleConnections()
	return nil
}

// Counts returns how many notifications have ended at each step. Accepted counts those that a push service took.
func (s *Sender) Counts() map[pushwire.Step]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.counts)
}

// Notify returns an outcome for each target of b. It waits for a push service only if b is a test. A batch without
// signals sends nothing, and tells whether a subscription is known to have expired.
func (s *Sender) Notify(ctx context.Context, b *pushwire.Batch) []pushwire.Outcome {
	out := make([]pushwire.Outcome, len(b.Targets))
	for i, t := range b.Targets {
		out[i] = s.notify(ctx, b, t)
	}
	return out
}

func (s *Sender) notify(ctx context.Context, b *pushwire.Batch, t pushwire.Target) pushwire.Outcome {
	now := unixms.Of(s.cfg.Now())
	r, err := s.opener.Open(t, now)
	if err != nil {
		return s.count(pushwire.Unreadable)
	}
	sub := &r.Subscription
	key := queueKey{scope: t.Scope, subscription: keyOf(sub)}
	for _, kind := range []string{kindMessage, kindCall} {
		key.kind = kind
		s.dequeue(key, t.Fetched)
	}
	byClass := classify(r, b.Signals, max(t.Fetched, s.limits.newest(t.Scope, time.Now())), now)
	if len(byClass) == 0 && len(b.Signals) > 0 {
		return pushwire.Accepted.With(0) // as for one that is sent: the swarm must not learn who is muted
	}
	u, err := r.URL()
	if err != nil {
		return s.count(pushwire.Unreadable)
	}
	service := slices.IndexFunc(s.hosts, func(pattern string) bool { return matches(pattern, hostOf(u)) })
	if service < 0 {
		return s.count(pushwire.UnknownHost)
	}
	if b.Test {
		return s.test(ctx, sub, u)
	}
	if expired, recently := s.limits.expired(sub, time.Now()); recently || expired && len(b.Signals) == 0 {
		return pushwire.Expired.With(0)
	}
	step := pushwire.Accepted
	messages := byClass[pushwire.Message]
	for _, class := range []pushwire.Class{pushwire.Request, pushwire.Join} {
		switch {
		case len(byClass[class]) == 0:
		case s.limits.allowStranger(sub, class, time.Now()):
			messages = slices.SortedFunc(slices.Values(append(messages, byClass[class]...)), bySeq)
		default:
			step = s.count(pushwire.Throttled).Step()
		}
	}
	for kind, signals := range map[string][]pushwire.Signal{kindMessage: messages, kindCall: byClass[pushwire.Call]} {
		if len(signals) > 0 {
			key.kind = kind
			step = s.enqueue(&queue{queueKey: key, sub: sub, url: u, service: s.hosts[service]}, signals)
			s.limits.noteQueued(t.Scope, signals[len(signals)-1].Seq, time.Now())
		}
	}
	return step.With(0)
}

func bySeq(a, b pushwire.Signal) int { return cmp.Compare(a.Seq, b.Seq) }

// classify returns the signals beyond a sequence number that call for a notification, in order.
func classify(r *pushwire.Registration, signals []pushwire.Signal, beyond envelope.Seq,
	now unixms.Time) map[pushwire.Class][]pushwire.Signal {
	byClass := map[pushwire.Class][]pushwire.Signal{}
	for _, s := range slices.SortedFunc(slices.Values(signals), bySeq) {
		if s.Seq <= beyond {
			continue
		}
		if class := r.Classify(s, now); class != pushwire.None {
			byClass[class] = append(byClass[class], s)
		}
	}
	return byClass
}

// test makes one attempt to send a test notification.
func (s *Sender) test(ctx context.Context, sub *pushwire.Subscription, u *url.URL) pushwire.Outcome {
	if !s.limits.allowTest(sub, time.Now()) {
		return s.count(pushwire.Throttled)
	}
	a := s.post(ctx, sub, u, payload(kindTest, pushwire.Scope{}, nil))
	s.count(a.outcome.Step())
	return a.outcome
}

// count records that a notification has ended at step.
func (s *Sender) count(step pushwire.Step) pushwire.Outcome {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[step]++
	return step.With(0)
}

package webpush

import (
	"cmp"
	"context"
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/retry"
)

// Token buckets.
const (
	requestBurst, requestEvery   = 3, time.Hour               // strangers' messages to one device
	joinBurst, joinEvery         = 10, 5 * time.Minute        // requests to join the groups of one device
	endpointBurst, endpointEvery = 30, 10 * time.Second       // messages to one device, and separately its calls
	nodeBurst, nodeEvery         = 4096, 5 * time.Millisecond // all that the node sends
)

const (
	// requestHold keeps one stranger's burst from using up the share of all.
	requestHold = time.Minute
	// repeatWindow outlasts the time in which a swarm's new leader repeats signals.
	repeatWindow = time.Minute
	// forgetAfter is longer than any bucket takes to fill. For that long an expired subscription is left alone.
	forgetAfter = requestBurst * requestEvery
	// keepExpired is the time in which a device can learn that its subscription has expired.
	keepExpired = 30 * 24 * time.Hour
	maxRecords  = 100_000 // of each kind
)

// limits decides when notifications are sent. Its state is in memory only.
type limits struct {
	node *rate.Limiter

	mu        sync.Mutex
	last      map[pushwire.Scope]queued
	endpoints map[[32]byte]*endpoint
	tidied    time.Time
}

// queued is the newest signal of a registration that was queued.
type queued struct {
	seq envelope.Seq
	at  time.Time
}

// endpoint is the state of one subscription.
type endpoint struct {
	messages, calls, requests, joins *rate.Limiter
	used, requested                  time.Time
	expiredAt                        time.Time // when the push service said so; zero: its last answer was another
	pausedUntil                      time.Time // by Retry-After
}

func newLimits() *limits {
	return &limits{node: rate.NewLimiter(rate.Every(nodeEvery), nodeBurst), last: map[pushwire.Scope]queued{},
		endpoints: map[[32]byte]*endpoint{}}
}

// keyOf covers the keys too. Otherwise anyone who knows only the endpoint could use up its limits.
func keyOf(sub *pushwire.Subscription) [32]byte { return sha256.Sum256(sub.Encode()) }

// use returns the state of a subscription, and creates it if necessary. l.mu is held.
func (l *limits) use(sub *pushwire.Subscription, now time.Time) *endpoint {
	l.tidy(now)
	key := keyOf(sub)
	e := l.endpoints[key]
	if e == nil {
		e = &endpoint{messages: rate.NewLimiter(rate.Every(endpointEvery), endpointBurst),
			calls:    rate.NewLimiter(rate.Every(endpointEvery), endpointBurst),
			joins:    rate.NewLimiter(rate.Every(joinEvery), joinBurst),
			requests: rate.NewLimiter(rate.Every(requestEvery), requestBurst)}
		put(l.endpoints, key, e)
	}
	e.used = now
	return e
}

// newest returns the sequence number up to which the signals of a registration are repetitions.
func (l *limits) newest(scope pushwire.Scope, now time.Time) envelope.Seq {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q := l.last[scope]; now.Sub(q.at) < repeatWindow {
		return q.seq
	}
	return 0
}

func (l *limits) noteQueued(scope pushwire.Scope, seq envelope.Seq, now time.Time) {
	seq = max(seq, l.newest(scope, now))
	l.mu.Lock()
	defer l.mu.Unlock()
	put(l.last, scope, queued{seq, now})
}

// expired reports whether the push service has called a subscription expired, and whether it did so recently.
func (l *limits) expired(sub *pushwire.Subscription, now time.Time) (ever, recently bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.endpoints[keyOf(sub)]
	if e == nil || e.expiredAt.IsZero() {
		return false, false
	}
	return true, now.Sub(e.expiredAt) < forgetAfter
}

// allowStranger reports whether a Request or a Join may notify a device, and counts it.
func (l *limits) allowStranger(sub *pushwire.Subscription, class pushwire.Class, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.use(sub, now)
	if class == pushwire.Join {
		return e.joins.AllowN(now, 1)
	}
	if now.Sub(e.requested) < requestHold || !e.requests.AllowN(now, 1) {
		return false
	}
	e.requested = now
	return true
}

// allowTest reports whether a test may be sent at once, and counts it.
func (l *limits) allowTest(sub *pushwire.Subscription, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.use(sub, now)
	return !now.Before(e.pausedUntil) && e.messages.AllowN(now, 1) && l.node.AllowN(now, 1)
}

// wait returns when a push message of a kind may be sent, and counts it. Errors: that of ctx.
func (l *limits) wait(ctx context.Context, sub *pushwire.Subscription, kind string) error {
	l.mu.Lock()
	e := l.use(sub, time.Now())
	pause, bucket := time.Until(e.pausedUntil), e.messages
	l.mu.Unlock()
	if kind == kindCall {
		bucket = e.calls
	}
	return cmp.Or(retry.Sleep(ctx, max(0, pause)), bucket.Wait(ctx), l.node.Wait(ctx))
}

// put adds a record, in place of a random one if m is full.
func put[K comparable, V any](m map[K]V, key K, value V) {
	for other := range m {
		if len(m) < maxRecords {
			break
		}
		delete(m, other)
	}
	m[key] = value
}

// note records the answer of a push service.
func (l *limits) note(sub *pushwire.Subscription, a answer, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.use(sub, now)
	e.pausedUntil, e.expiredAt = now.Add(a.retryAfter), time.Time{}
	if a.outcome.Step() == pushwire.Expired {
		e.expiredAt = now
	}
}

func (l *limits) tidy(now time.Time) {
	if now.Sub(l.tidied) < time.Minute {
		return
	}
	l.tidied = now
	maps.DeleteFunc(l.last, func(_ pushwire.Scope, q queued) bool { return now.Sub(q.at) > repeatWindow })
	maps.DeleteFunc(l.endpoints, func(_ [32]byte, e *endpoint) bool {
		return now.Sub(e.used) > forgetAfter && now.Sub(e.expiredAt) > keepExpired
	})
}

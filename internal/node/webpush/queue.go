package webpush

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/pushwire"
	"github.com/starling-swarm/starling/internal/retry"
)

// A node cannot tell an inbox's senders apart, so it must not drop a signal because of an earlier one. It queues them,
// and a burst shares its push messages.
const (
	// pace is the least interval between two push messages of a queue.
	pace = 5 * time.Second
	// maxQueued bounds the signals of a queue. The oldest are dropped.
	maxQueued = 3 * maxMarks
	// maxQueues bounds the queues for one push service, so that a slow one holds up no other.
	maxQueues = 4096

	firstRetry  = 2 * time.Second // each further wait is twice as long
	longestWait = time.Minute
	giveUpAfter = time.Hour
)

// queueKey separates a registration's calls from its messages, so that they do not wait for those.
type queueKey struct {
	scope        pushwire.Scope
	subscription [32]byte
	kind         string
}

// A queue holds the signals that a push service has not taken yet. It exists while its goroutine runs.
type queue struct {
	queueKey
	sub     *pushwire.Subscription
	url     *url.URL
	service string            // the element of Sender.hosts
	signals []pushwire.Signal // oldest first; guarded by Sender.mu
}

// enqueue adds signals to the queue with the key of q, or else starts q with them.
func (s *Sender) enqueue(q *queue, signals []pushwire.Signal) pushwire.Step {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx := s.ctx
	switch running := s.queues[q.queueKey]; {
	case ctx == nil:
		return pushwire.Off
	case running != nil:
		q = running
	case s.pending[q.service] >= maxQueues:
		s.counts[pushwire.Throttled]++
		return pushwire.Throttled
	default:
		s.queues[q.queueKey] = q
		s.pending[q.service]++
		s.running.Go(func() { s.drain(ctx, q) })
	}
	q.signals = append(q.signals, signals...)
	q.signals = q.signals[max(0, len(q.signals)-maxQueued):]
	return pushwire.Accepted
}

// dequeue removes the signals up to seq from a queue, if that exists.
func (s *Sender) dequeue(key queueKey, seq envelope.Seq) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.queues[key]; q != nil {
		q.signals = slices.DeleteFunc(q.signals, func(signal pushwire.Signal) bool { return signal.Seq <= seq })
	}
}

// peek returns the signals for the next push message.
func (s *Sender) peek(q *queue) []pushwire.Signal {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(q.signals[:min(len(q.signals), maxMarks)])
}

// closeIfEmpty removes q unless it has signals, and reports whether it did.
func (s *Sender) closeIfEmpty(q *queue) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(q.signals) > 0 {
		return false
	}
	delete(s.queues, q.queueKey)
	s.pending[q.service]--
	return true
}

// drain sends the signals of q until it is empty or ctx ends.
func (s *Sender) drain(ctx context.Context, q *queue) {
	for !s.closeIfEmpty(q) {
		if s.limits.wait(ctx, q.sub, q.kind) != nil || s.deliver(ctx, q) != nil || retry.Sleep(ctx, pace) != nil {
			return
		}
	}
}

// deliver sends one push message, and retries after temporary failures. Errors: that of ctx.
func (s *Sender) deliver(ctx context.Context, q *queue) error {
	began := time.Now()
	for wait := firstRetry; ; wait = retry.Double(wait, firstRetry, longestWait) {
		signals := s.peek(q)
		if len(signals) == 0 { // the device has fetched them meanwhile
			return nil
		}
		a := s.post(ctx, q.sub, q.url, payload(q.kind, q.scope, signals))
		if ctx.Err() != nil {
			return ctx.Err()
		}
		delay := max(wait, a.retryAfter)
		if !a.temporary || time.Since(began)+delay > giveUpAfter {
			s.count(a.outcome.Step())
			s.dequeue(q.queueKey, signals[len(signals)-1].Seq)
			return nil
		}
		if err := retry.Sleep(ctx, delay); err != nil {
			return err
		}
	}
}

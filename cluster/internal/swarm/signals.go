package swarm

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/pushwire"
)

const (
	// fetchPatience is the time in which a device that is in use reports that it has a message.
	fetchPatience = 3 * time.Second
	// gatherFor is how much longer the oldest signal waits, so that those behind it share its batch.
	gatherFor = 1500 * time.Millisecond
	// signalLife outlasts an election, so that a new leader sends what the last one may not have.
	signalLife = 15 * time.Second
	// reportLife outlasts the time for which a signal waits for its push nodes.
	reportLife = 2 * time.Minute

	maxSignals = 1 << 16
	maxReports = 1 << 16
)

// signals holds a replica's recent messages that should notify, and the devices' reports of what they have fetched.
// Every replica collects the former; only the leader gets the latter.
type signals struct {
	added chan struct{}

	mu      sync.Mutex
	queue   []queuedSignal // oldest first
	reports map[pushwire.Scope]report
	tidied  time.Time
}

type queuedSignal struct {
	pushwire.Signal
	mailbox ident.MailboxID
	at      time.Time
}

type report struct {
	upTo envelope.Seq
	at   time.Time
}

func newSignals() *signals {
	return &signals{added: make(chan struct{}, 1), reports: map[pushwire.Scope]report{}}
}

// add queues the signal of a message that was stored age ago. It does not block, since it runs before the store is
// acknowledged.
func (s *signals) add(m ident.MailboxID, signal pushwire.Signal, age time.Duration) {
	if age > signalLife { // the log is being replayed
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.cut(now.Add(-signalLife))
	if len(s.queue) < maxSignals {
		s.queue = append(s.queue, queuedSignal{signal, m, now})
	}
	notify.Wake(s.added)
}

// cut removes and returns the signals that were added up to t. s.mu is held.
func (s *signals) cut(t time.Time) []queuedSignal {
	n := slices.IndexFunc(s.queue, func(q queuedSignal) bool { return q.at.After(t) })
	if n < 0 {
		n = len(s.queue)
	}
	old := s.queue[:n]
	s.queue = s.queue[n:]
	return old
}

// take removes the signals that are due, and returns them by mailbox. Otherwise it returns how long to wait, or 0 if
// the queue is empty.
func (s *signals) take() (due map[ident.MailboxID][]pushwire.Signal, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.cut(now.Add(-signalLife))
	if len(s.queue) == 0 {
		s.queue = nil
		return nil, 0
	}
	if wait := s.queue[0].at.Add(fetchPatience + gatherFor).Sub(now); wait > 0 {
		return nil, wait
	}
	due = map[ident.MailboxID][]pushwire.Signal{}
	for _, q := range s.cut(now.Add(-fetchPatience)) {
		due[q.mailbox] = append(due[q.mailbox], q.Signal)
	}
	return due, 0
}

// report records that the device of a registration has the envelopes up to upTo.
func (s *signals) report(scope pushwire.Scope, upTo envelope.Seq) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.tidied) > reportLife {
		s.tidied = now
		maps.DeleteFunc(s.reports, func(_ pushwire.Scope, r report) bool { return now.Sub(r.at) > reportLife })
	}
	if old, known := s.reports[scope]; known || len(s.reports) < maxReports {
		s.reports[scope] = report{max(upTo, old.upTo), now}
	}
}

// fetched returns the last report for a registration, or 0.
func (s *signals) fetched(scope pushwire.Scope) envelope.Seq {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reports[scope].upTo
}

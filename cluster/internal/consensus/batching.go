package consensus

import "time"

// Each entry costs every replica a sync and several messages, far more than a command in it. Concurrent
// commands therefore wait for each other, while a lone command does not wait (group commit, like PostgreSQL's
// commit_delay and commit_siblings but adaptive).
const (
	// maxDelay is the longest that a command waits for others. maxBehind is the longest that it waits for the
	// previous entry, unless Config.InFlight entries are in flight.
	maxDelay  = 30 * time.Millisecond
	maxBehind = 12 * time.Millisecond
	// minConcurrency is the number of concurrent commands at which later ones wait for each other.
	minConcurrency = 3
	// enoughBytes is the queue size at which commands cost more than their entry, and no longer wait.
	enoughBytes = 128 << 10
)

// batching decides when the queued commands become an entry. It reads no clock.
type batching struct {
	queue    []*proposal
	queued   int // bytes in queue
	inFlight int // entries in flight

	concurrency int       // commands pending when the last entry was applied, including its own
	until       time.Time // deadline for collecting that many commands
}

// delay returns how much longer the non-empty queue should wait, or 0.
func (b *batching) delay(now time.Time) time.Duration {
	waited := now.Sub(b.queue[0].since)
	switch {
	case b.queued >= enoughBytes || len(b.queue) >= MaxCommands:
		return 0
	case b.inFlight > 0:
		return max(maxBehind-waited, 0)
	case b.concurrency < minConcurrency || len(b.queue) >= b.concurrency:
		return 0
	}
	return max(min(maxDelay-waited, b.until.Sub(now)), 0)
}

// nextBatch removes as many commands from the queue as fit into one entry.
func (b *batching) nextBatch() []*proposal {
	n, size := 0, entryOverhead
	for n < len(b.queue) && n < MaxCommands {
		if size += commandOverhead + len(b.queue[n].command); size > MaxEntry {
			break
		}
		b.queued -= len(b.queue[n].command)
		n++
	}
	batch := b.queue[:n:n]
	if b.queue = b.queue[n:]; len(b.queue) == 0 {
		b.queue = nil
	}
	b.inFlight++
	return batch
}

// entryDone records that an entry has finished. The longer it took, the busier the CPUs and disks are, and
// the more waiting gains.
func (b *batching) entryDone(commands int, began, now time.Time) {
	b.inFlight--
	b.concurrency, b.until = commands+len(b.queue), now.Add(6*now.Sub(began))
}

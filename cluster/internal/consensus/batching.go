package consensus

import "time"

// An entry costs each replica a sync and some messages, far more than a command in it. So commands that come
// side by side wait for each other, and one that comes alone waits for nothing (group commit; PostgreSQL's
// commit_delay and commit_siblings do the same with fixed numbers).
const (
	// maxDelay is the longest that a command waits for others, and maxBehind for the entry before it, unless
	// Config.InFlight entries are under way.
	maxDelay  = 30 * time.Millisecond
	maxBehind = 12 * time.Millisecond
	// minConcurrency is how many commands must have been there at a time for the next ones to wait for each
	// other.
	minConcurrency = 3
	// enoughBytes of commands cost more than their entry, and wait for nothing.
	enoughBytes = 128 << 10
)

// batching decides when the commands that wait become an entry. It reads no clock.
type batching struct {
	queue    []*proposal
	queued   int // bytes in queue
	inFlight int // entries under way

	concurrency int       // commands that were there when the last entry was applied, its own included
	until       time.Time // as many are waited for
}

// delay returns how much longer the queue, which is not empty, should wait; 0: no longer.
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

// nextBatch removes from the queue what fits into one entry.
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

// entryDone notes the end of an entry of so many commands. The longer it took, the busier are processors and
// disks, and the more is gained by waiting.
func (b *batching) entryDone(commands int, began, now time.Time) {
	b.inFlight--
	b.concurrency, b.until = commands+len(b.queue), now.Add(6*now.Sub(began))
}

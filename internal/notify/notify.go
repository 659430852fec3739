// Package notify signals between goroutines that some state has changed.
package notify

import "sync"

// Broadcast wakes all goroutines that wait for a change. The zero value is ready to use.
type Broadcast struct {
	mu sync.Mutex
	ch chan struct{}
}

// Watch returns a channel that the next Fire closes. Call it before reading the state, or a change between
// the read and the wait is missed.
func (b *Broadcast) Watch() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Fire closes the channels that Watch has returned.
func (b *Broadcast) Fire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// Wake signals the receiver of ch, which must have capacity 1. It never blocks: signals that arrive before
// the receiver runs are merged.
func Wake(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Offer appends v to a queue without blocking. If the queue is full, it drops the oldest element.
func Offer[T any](queue chan T, v T) {
	for {
		select {
		case queue <- v:
			return
		default:
		}
		select {
		case <-queue:
		default:
		}
	}
}

package main

import (
	"context"
	"io"
	"sync"

	"github.com/starling-swarm/starling/internal/notify"
)

// A queue passes messages from JavaScript's event handlers, which must not block, to one goroutine.
type queue struct {
	woken chan struct{}

	mu      sync.Mutex
	waiting [][]byte
	ended   bool
}

func newQueue() *queue { return &queue{woken: make(chan struct{}, 1)} }

func (q *queue) put(b []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, b)
	notify.Wake(q.woken)
}

// end makes take return io.EOF after the messages that wait.
func (q *queue) end() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ended = true
	notify.Wake(q.woken)
}

func (q *queue) take(ctx context.Context) ([]byte, error) {
	for {
		q.mu.Lock()
		waiting, ended := q.waiting, q.ended
		if len(waiting) > 0 {
			b := waiting[0]
			waiting[0], q.waiting = nil, waiting[1:]
			q.mu.Unlock()
			return b, nil
		}
		q.mu.Unlock()
		if ended {
			return nil, io.EOF
		}
		select {
		case <-q.woken:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

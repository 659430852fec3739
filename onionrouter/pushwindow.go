package onionrouter

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/notify"
)

// pushWindow is how many unacknowledged PUSH messages a subscription may have, regardless of their size.
const pushWindow = 32

// pushes is the flow control of one subscription. It holds no envelopes: those of a client that does not read
// stay in the store.
type pushes struct {
	limit *atomic.Int32 // unacknowledged cells that the client allows beyond pushWindow messages
	room  chan struct{} // wakes acquire

	mu    sync.Mutex
	sent  []sentPush // not acknowledged, in rising order
	cells int        // of sent
}

type sentPush struct {
	seq   envelope.Seq
	cells int
}

// acquire waits until a push may be sent, and counts it.
func (p *pushes) acquire(ctx context.Context, push sentPush) error {
	for {
		p.mu.Lock()
		fits := len(p.sent) < pushWindow || p.cells+push.cells <= int(p.limit.Load())
		if fits {
			p.sent, p.cells = append(p.sent, push), p.cells+push.cells
		}
		p.mu.Unlock()
		if fits {
			return ctx.Err()
		}
		select {
		case <-p.room:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// acknowledge frees the pushes up to seq.
func (p *pushes) acknowledge(seq envelope.Seq) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for ; n < len(p.sent) && p.sent[n].seq <= seq; n++ {
		p.cells -= p.sent[n].cells
	}
	p.sent = slices.Delete(p.sent, 0, n)
	notify.Wake(p.room)
}

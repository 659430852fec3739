package swarm

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/notify"
)

// A sender can have several requests in flight and keep their order: each begins with a has for the last
// envelope of the one before, and fails if it is applied first. The state machine enforces that. The leader only
// makes the failure rare, by holding a request back until the one before it is queued.

// orderWait is how long a request is held back at most.
const orderWait = 2 * time.Second

// ordering knows the last envelopes of the requests with several operations that are queued and not applied yet.
type ordering struct {
	queued  sync.Map // of envelope.Hash
	changed notify.Broadcast
}

// awaitPredecessor waits until the envelope that a write requires is queued or stored.
func (r *Replica) awaitPredecessor(ctx context.Context, req *envelope.Request) {
	has, ok := req.Ops[0].(envelope.Has)
	if !ok || req.Mode != envelope.All {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, orderWait)
	defer cancel()
	ask := &envelope.Request{Mailbox: req.Mailbox, Ops: req.Ops[:1]}
	for {
		changed := r.order.changed.Watch()
		if _, queued := r.order.queued.Load(has.Hash); queued {
			return
		}
		if resp, _ := r.store.Read(statemachine.Ingress{}, ask); resp.Err() == nil {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// track returns the functions to call when req is queued and when it is over.
func (o *ordering) track(req *envelope.Request) (queued, over func()) {
	var last *envelope.Store
	for _, op := range req.Ops {
		if put, ok := op.(envelope.Store); ok && put.Namespace != envelope.Blobs { // chunks are in no order
			last = &put
		}
	}
	if last == nil || len(req.Ops) == 1 {
		return func() {}, func() {}
	}
	hash := envelope.HashOf(req.Mailbox, last.Namespace, last.Key, last.Body)
	return func() {
		o.queued.Store(hash, nil)
		o.changed.Fire()
	}, func() { o.queued.Delete(hash) }
}

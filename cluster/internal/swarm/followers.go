package swarm

import (
	"context"
	"sync"

	"github.com/starling-swarm/starling/cluster/internal/supervisor"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/transport/wire"
)

// The leader may send Window envelopes ahead of the subscriber. Once the follower has sent WideCredit, it may
// send up to WideWindow if their bodies have at most SmallBody bytes, so a backlog of texts needs few round
// trips and little memory.
const (
	Window     = 32
	WideWindow = 256
	SmallBody  = 4 << 10
	WideCredit = 0 // as a credit it gives nothing, so a leader that does not know it is unaffected
)

// followers holds one stream of subscriptions per leader and swarm.
type followers struct {
	ctx   context.Context // ends with Run
	dial  func(ident.NodeID) (wire.Peer, error)
	tasks *tasks // Run waits for them

	mu    sync.Mutex
	links map[followKey]*follower
}

type followKey struct {
	node  ident.NodeID
	swarm ident.SwarmID
}

// follower is one stream.
type follower struct {
	ready  chan struct{} // closed when the stream is open, or failed to open
	err    error
	stream *wire.FollowStream
	cancel context.CancelFunc
	send   sync.Mutex

	mu   sync.Mutex
	last uint64
	// Holds WideWindow+1, so receiving never blocks while the leader respects its credit.
	subs  map[uint64]chan *wire.Push
	ended bool
}

// subscribe serves s through the leader until the leader, the stream or the subscription ends.
func (f *followers) subscribe(ctx context.Context, leader ident.NodeID, r *Replica, s *subscription) error {
	const op = "subscribe"
	l := f.get(followKey{leader, r.id})
	moved, stop := r.whenMoved(leader)
	defer stop()
	select {
	case <-l.ready:
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.err != nil {
		return unavailable(op, l.err)
	}
	id, pushes, err := l.open(&wire.Subscription{Swarm: r.id, Tag: s.in.Tag, Signed: s.raw, Cursor: s.cursor})
	if err != nil {
		return err
	}
	defer l.close(id)
	taken, wide := uint32(0), false
	for {
		var m *wire.Push
		var ok bool
		select {
		case m, ok = <-pushes:
		case <-moved:
			return fault.New(fault.Unavailable, op, "swarm %s has another leader", r.id)
		case <-r.done:
			return supervisor.ErrStopping(op)
		case <-ctx.Done():
			return ctx.Err()
		}
		switch {
		case !ok:
			return fault.New(fault.Unavailable, op, "the stream to the leader broke")
		case m.End != nil:
			return m.End
		}
		e, err := envelope.DecodeEnvelope(m.Envelope)
		if err != nil {
			return err
		}
		if err := s.deliver(e); err != nil {
			return err
		}
		if taken++; taken >= Window/2 {
			if err := l.write(&wire.Follow{ID: id, Credit: taken}); err != nil {
				return err
			}
			taken = 0
			if !wide {
				wide = true
				if err := l.write(&wire.Follow{ID: id, Credit: WideCredit}); err != nil {
					return err
				}
			}
		}
	}
}

// unavailable turns any stream error into a retryable one.
func unavailable(op string, err error) error {
	return fault.Wrap(fault.Unavailable, op, err)
}

// get returns the stream to a leader, opening one if there is none. It may not be ready yet.
func (f *followers) get(key followKey) *follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := f.links[key]
	if l != nil {
		l.mu.Lock()
		ended := l.ended
		l.mu.Unlock()
		if !ended {
			return l
		}
	}
	l = &follower{ready: make(chan struct{}), subs: make(map[uint64]chan *wire.Push)}
	if !f.tasks.begin(func() { l.run(f.ctx, key.node, f.dial) }) {
		l.err = supervisor.ErrStopping("subscribe")
		close(l.ready)
		return l
	}
	f.links[key] = l
	return l
}

// run opens the stream and distributes pushes until it breaks.
func (l *follower) run(ctx context.Context, id ident.NodeID, dial func(ident.NodeID) (wire.Peer, error)) {
	ctx, l.cancel = context.WithCancel(ctx)
	defer l.cancel()
	peer, err := dial(id)
	if err == nil {
		l.stream, err = peer.Follow(ctx)
	}
	l.err = err
	if err == nil {
		close(l.ready)
		_ = l.receive() // the cause makes no difference
	}
	l.mu.Lock()
	subs := l.subs
	l.subs, l.ended = nil, true
	l.mu.Unlock()
	for _, c := range subs {
		close(c)
	}
	if l.err != nil {
		close(l.ready)
	}
}

func (l *follower) receive() error {
	for {
		m, err := l.stream.Recv()
		if err != nil {
			return err
		}
		l.mu.Lock()
		if c := l.subs[m.ID]; c != nil {
			select {
			case c <- m:
			default: // the leader exceeded its credit: restart the subscription from its cursor
				delete(l.subs, m.ID)
				close(c)
			}
		}
		l.mu.Unlock()
	}
}

func (l *follower) open(w *wire.Subscription) (id uint64, pushes chan *wire.Push, err error) {
	l.mu.Lock()
	if l.ended {
		l.mu.Unlock()
		return 0, nil, fault.New(fault.Unavailable, "subscribe", "the stream to the leader is closed")
	}
	l.last++
	id = l.last
	pushes = make(chan *wire.Push, WideWindow+1)
	l.subs[id] = pushes
	l.mu.Unlock()
	if err = l.write(&wire.Follow{ID: id, Open: w}); err != nil {
		l.close(id)
	}
	return id, pushes, err
}

// close removes a subscription and notifies the leader.
func (l *follower) close(id uint64) {
	l.mu.Lock()
	_, open := l.subs[id]
	delete(l.subs, id)
	l.mu.Unlock()
	if open {
		_ = l.write(&wire.Follow{ID: id, Close: true}) // a broken stream ends the subscription too
	}
}

func (l *follower) write(m *wire.Follow) error {
	l.send.Lock()
	defer l.send.Unlock()
	if err := l.stream.Send(m); err != nil {
		l.cancel()
		return unavailable("subscribe", err)
	}
	return nil
}

package swarm

import (
	"io"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cluster/internal/clock"
	"github.com/starling-swarm/starling/cluster/internal/consensus"
	"github.com/starling-swarm/starling/cluster/internal/mailstore"
	"github.com/starling-swarm/starling/cluster/internal/statemachine"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/unixms"
)

// FSM adapts a mailbox store to package consensus, and notifies the hub of changed mailboxes.
type FSM struct {
	keptSnapshots
	store   *mailstore.Store
	hub     *hub
	signals *signals
	now     func() time.Time // the node's clock
	pace    *clock.Pace

	moved notify.Broadcast // fired when slots may have arrived, left or frozen
}

// NewFSM returns the state machine over store. now is the node's clock.
func NewFSM(store *mailstore.Store, now func() time.Time) *FSM {
	return &FSM{keptSnapshots: store, store: store, hub: newHub(), signals: newSignals(), now: now,
		pace: clock.NewPace(store.Clock())}
}

// Digest implements consensus.Hasher.
func (f *FSM) Digest() ([32]byte, error) { return f.store.Digest() }

// ApplyBatch implements consensus.FSM.
func (f *FSM) ApplyBatch(batches []consensus.Batch) [][]any {
	entries := make([]mailstore.Batch, len(batches))
	commands := 0
	for i, b := range batches {
		entries[i] = mailstore.Batch{Index: b.Index, Term: b.Term, Commands: b.Commands}
		commands += len(b.Commands)
	}
	out := f.store.ApplyBatch(entries)
	if commands > 0 {
		f.pace.Observe(f.store.Clock(), unixms.Of(f.now()))
	}
	for _, results := range out {
		for _, r := range results {
			if res, ok := r.(statemachine.Result); ok {
				if res.Moved {
					f.notifyMove()
				}
				for i := range res.Events {
					f.publish(&res.Events[i])
				}
			}
		}
	}
	return out
}

func (f *FSM) publish(e *statemachine.Event) {
	f.hub.notify(e.Mailbox)
	if e.Signal != nil {
		f.signals.add(e.Mailbox, *e.Signal, f.now().Sub(e.Envelope.StoredAt.Time()))
	}
}

// Applied implements consensus.FSM.
func (f *FSM) Applied() (index, term uint64) { return f.store.Applied() }

// Restore implements consensus.FSM.
func (f *FSM) Restore(r io.Reader) error {
	defer f.notifyMove()
	return f.store.Restore(r)
}

// notifyMove wakes everything that waits for a slot move, and all subscriptions, whose mailboxes may have
// moved.
func (f *FSM) notifyMove() {
	f.moved.Fire()
	f.hub.notifyAll()
}

// moves returns a channel that is closed when slots may have arrived, left or frozen.
func (f *FSM) moves() <-chan struct{} { return f.moved.Watch() }

// Snapshot implements consensus.FSM.
func (f *FSM) Snapshot() (consensus.Snapshot, error) {
	s, err := f.store.Snapshot()
	if err != nil {
		return nil, err
	}
	return s, nil
}

var _ consensus.Keeper = (*FSM)(nil)

// Keep implements consensus.Keeper.
func (f *FSM) Keep(s consensus.Snapshot) (consensus.Kept, error) {
	kept, err := s.(*mailstore.Snapshot).Keep()
	return consensus.Kept(kept), err
}

// Receive implements consensus.Keeper.
func (f *FSM) Receive(r io.Reader) (consensus.Kept, error) {
	kept, err := f.store.Receive(r)
	return consensus.Kept(kept), err
}

// RestoreKept implements consensus.Keeper.
func (f *FSM) RestoreKept(name string) error {
	defer f.notifyMove()
	return f.store.RestoreKept(name)
}

// keptSnapshots is the part of consensus.Keeper that a store implements as it is.
type keptSnapshots interface {
	OpenKept(name string) (io.ReadCloser, error)
	CheckKept(name string, read func(bytes int) error) error
	Drop(name string) error
	Prune(keep string) error
	Freed() uint64
	Reusable() uint64
}

// hub wakes the subscriptions of a mailbox. It carries no envelopes: each subscription reads the store from
// its own cursor, so even a slow reader sees no gap, duplicate or reordering.
type hub struct {
	mu   sync.Mutex
	subs map[ident.MailboxID]map[chan struct{}]struct{}
}

func newHub() *hub { return &hub{subs: make(map[ident.MailboxID]map[chan struct{}]struct{})} }

// attach returns a channel that receives when the mailbox has changed since the last receive.
func (h *hub) attach(m ident.MailboxID) (wake chan struct{}, detach func()) {
	wake = make(chan struct{}, 1)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.subs[m] == nil {
		h.subs[m] = make(map[chan struct{}]struct{})
	}
	h.subs[m][wake] = struct{}{}
	return wake, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.subs[m], wake)
		if len(h.subs[m]) == 0 {
			delete(h.subs, m)
		}
	}
}

func (h *hub) notify(m ident.MailboxID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wake(m)
}

func (h *hub) notifyAll() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for m := range h.subs {
		h.wake(m)
	}
}

// wake requires the lock to be held.
func (h *hub) wake(m ident.MailboxID) {
	for wake := range h.subs[m] {
		notify.Wake(wake)
	}
}

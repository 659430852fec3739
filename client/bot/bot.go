// Package bot answers incoming messages. It handles each message at least once, the messages of one
// conversation in order, and different conversations concurrently.
//
//	bot.Run(ctx, bot.On(c, "echo"), func(_ context.Context, m client.Message) (string, error) {
//		return m.Text, nil
//	})
//
// A bot reads the event log as a named consumer (client.Consumer), so after a crash it resumes where it
// stopped. It may then handle a message twice, but sends only one answer, because the answer's ID is derived
// from the message. A failed handler is retried with growing pauses, during which its conversation waits;
// after [Tries] failures the message is set aside. So is a message whose handler returns a [Final] error, or whose answer is
// refused as denied or invalid. The client's logger gets each failure. Other conversations wait only once 1,000 events have arrived after the failing one.
package bot

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Item is one event of a log. The bot skips an Item that has no conversation.
type Item[T any] struct {
	Seq          int64
	Conversation string
	Message      T
}

// Log supplies a bot's events and takes its answers. Its methods are called concurrently. An error from Read
// ends the bot and an error from Answer causes a retry, so a Log that is temporarily unreachable should wait
// instead of failing.
type Log[T any] interface {
	// Read returns the events after a sequence number, waiting until there is at least one.
	Read(ctx context.Context, after int64) ([]Item[T], error)
	// Ack records that all events up to a sequence number have been handled.
	Ack(ctx context.Context, seq int64) error
	// Answer sends the answer to an event. A second call for the same event sends nothing, and may fail with
	// client.ErrExists.
	Answer(ctx context.Context, to Item[T], text string) error
	// SetAside stores an event that the bot could not handle.
	SetAside(ctx context.Context, seq int64, cause error) error
}

// A SingleAcker is a [Log] that can record an event as handled while an earlier one is not. With any other Log, a bot that is
// restarted handles such events again.
type SingleAcker interface {
	// AckOnly records that one event has been handled, so that Read leaves it out.
	AckOnly(ctx context.Context, seq int64) error
}

// Handler returns the answer to a message, "" for none. If it panics, the message is set aside at once.
type Handler[T any] func(ctx context.Context, message T) (answer string, err error)

const (
	maxWaiting  = 1000 // events read but not yet handled
	maxHandlers = 16   // handlers

	// ackPause batches acknowledgements, because each one is a disk write that competes with sending.
	ackPause = 100 * time.Millisecond
)

// bot is one call of Run.
type bot[T any] struct {
	log    Log[T]
	handle Handler[T]
	slots  chan struct{} // one for each handler that runs

	// Only ack uses these.
	upTo  int64 // all events up to it are finished
	acked int64 // what the log has of upTo

	mu      sync.Mutex
	open    []int64             // events that were read and not acknowledged, in order
	done    map[int64]bool      // those of them that are finished
	handled []int64             // those of them that a handler has finished since the last acknowledgement
	queues  map[string]queue[T] // by conversation, while something waits in it
	changed chan struct{}       // signals that an event is finished
}

// queue holds the pending events of one conversation; the first is being handled.
type queue[T any] []Item[T]

// Run answers messages until ctx ends or the log fails. It returns the error of ctx or of the log's Read.
func Run[T any](ctx context.Context, log Log[T], handle Handler[T]) error {
	b := &bot[T]{log: log, handle: handle, slots: make(chan struct{}, maxHandlers), done: map[int64]bool{},
		queues: map[string]queue[T]{}, changed: make(chan struct{}, 1)}
	ctx, stop := context.WithCancel(ctx)
	defer b.ackAtEnd(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	all.Go(func() { b.acknowledge(ctx) })
	for after := int64(0); ; {
		items, err := log.Read(ctx, after)
		if err != nil {
			return err
		}
		for _, it := range items {
			after = it.Seq
			b.enqueue(ctx, &all, it)
		}
		for b.waiting() > maxWaiting {
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

func (b *bot[T]) waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.open)
}

// enqueue appends an event to its conversation's queue.
func (b *bot[T]) enqueue(ctx context.Context, all *sync.WaitGroup, it Item[T]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.open = append(b.open, it.Seq)
	if it.Conversation == "" {
		b.finish(it.Seq)
		return
	}
	waits, busy := b.queues[it.Conversation]
	b.queues[it.Conversation] = append(waits, it)
	if !busy {
		all.Go(func() { b.work(ctx, it) })
	}
}

// work handles a conversation's events until its queue is empty.
func (b *bot[T]) work(ctx context.Context, it Item[T]) {
	for {
		if !b.process(ctx, it) {
			return // unacknowledged events are read again on the next run
		}
		b.mu.Lock()
		b.finish(it.Seq)
		b.handled = append(b.handled, it.Seq)
		rest := b.queues[it.Conversation][1:]
		if len(rest) == 0 {
			delete(b.queues, it.Conversation)
			b.mu.Unlock()
			return
		}
		b.queues[it.Conversation], it = rest, rest[0]
		b.mu.Unlock()
	}
}

// finish marks an event as finished. The caller holds b.mu.
func (b *bot[T]) finish(seq int64) {
	b.done[seq] = true
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// acknowledge acknowledges finished events until ctx ends.
func (b *bot[T]) acknowledge(ctx context.Context) {
	for {
		select {
		case <-b.changed:
		case <-ctx.Done():
			return
		}
		b.ack(ctx)
		select {
		case <-time.After(ackPause):
		case <-ctx.Done():
		}
	}
}

// ackAtEnd acknowledges what the handlers have finished while the bot was stopping.
func (b *bot[T]) ackAtEnd(ctx context.Context) {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), firstPause)
	defer stop()
	b.ack(ctx)
}

// ack acknowledges the longest prefix of finished events, and the handled ones after it. What fails is left to the next call.
func (b *bot[T]) ack(ctx context.Context) {
	b.mu.Lock()
	for len(b.open) > 0 && b.done[b.open[0]] {
		b.upTo = b.open[0]
		delete(b.done, b.upTo)
		b.open = b.open[1:]
	}
	handled := b.handled
	b.handled = nil
	b.mu.Unlock()
	if b.upTo > b.acked && b.log.Ack(ctx, b.upTo) == nil {
		b.acked = b.upTo
	}
	log, ok := b.log.(SingleAcker)
	if !ok {
		return
	}
	failed := slices.DeleteFunc(handled, func(seq int64) bool { return seq <= b.upTo || log.AckOnly(ctx, seq) == nil })
	b.mu.Lock()
	defer b.mu.Unlock()
	b.handled = append(b.handled, failed...)
}

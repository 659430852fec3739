// Package bot answers messages: each at least once, those of a conversation in their order, several
// conversations at the same time.
//
//	bot.Run(ctx, bot.On(c, "echo"), func(_ context.Context, m client.Message) (string, error) {
//		return m.Text, nil
//	})
//
// It reads the log of events as a named consumer (client.Consumer), so a bot that dies goes on where it was.
// A message may be handled twice then; its answer is sent once all the same, as its ID follows from the
// message. What cannot be handled is tried again, with growing pauses in which its conversation waits, and
// then set aside.
package bot

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/internal/plain"
)

// Item is an event of a log. One without a conversation is not for the bot.
type Item[T any] struct {
	Seq          int64
	Conversation string
	Message      T
}

// Log is where a bot's events come from, and its answers go to. Its methods are called concurrently. Errors
// of Read and Answer end or repeat what the bot does; a log that is out of reach for a while waits instead.
type Log[T any] interface {
	// Read returns events behind a number, and waits until there are any.
	Read(ctx context.Context, after int64) ([]Item[T], error)
	// Ack says that all events up to a number have been dealt with.
	Ack(ctx context.Context, seq int64) error
	// Answer sends the answer to an event; again, if it is called again, nothing.
	Answer(ctx context.Context, to Item[T], text string) error
	// SetAside keeps an event that the bot could not deal with.
	SetAside(ctx context.Context, seq int64, cause error) error
}

// Handler returns the answer to a message, "" for none.
type Handler[T any] func(ctx context.Context, message T) (answer string, err error)

// Tries is how often a message is handled until it is set aside: the pauses between add up to about four
// minutes.
const Tries = 9

const (
	firstPause  = time.Second // doubles with each try
	maxWaiting  = 1000        // events that were read and are not dealt with
	maxHandlers = 16          // handlers

	// ackPause lets acknowledgements gather: each is written to the disk, as what is sent meanwhile.
	ackPause = 100 * time.Millisecond
)

// bot is one call of Run.
type bot[T any] struct {
	log    Log[T]
	handle Handler[T]
	slots  chan struct{} // one for each handler that runs

	mu      sync.Mutex
	open    []int64             // events that were read and not acknowledged, in order
	done    map[int64]bool      // those of them that are dealt with
	queues  map[string]queue[T] // by conversation, while something waits in it
	changed chan struct{}       // something is dealt with
}

// queue is what waits in a conversation, the first being dealt with.
type queue[T any] []Item[T]

// Run answers messages until ctx ends or the log fails. Errors: ctx's; those of the log's Read.
func Run[T any](ctx context.Context, log Log[T], handle Handler[T]) error {
	b := &bot[T]{log: log, handle: handle, slots: make(chan struct{}, maxHandlers), done: map[int64]bool{},
		queues: map[string]queue[T]{}, changed: make(chan struct{}, 1)}
	ctx, stop := context.WithCancel(ctx)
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

// enqueue puts an event behind the others of its conversation.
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

// work deals with a conversation until nothing waits in it.
func (b *bot[T]) work(ctx context.Context, it Item[T]) {
	for {
		if !b.process(ctx, it) {
			return // the bot ends; what is not acknowledged comes again
		}
		b.mu.Lock()
		b.finish(it.Seq)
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

// process handles an event until that works, or sets it aside; false if ctx ended before.
func (b *bot[T]) process(ctx context.Context, it Item[T]) bool {
	pause := firstPause
	for try := 1; ; try++ {
		err := b.try(ctx, it)
		if err != nil && try >= Tries && ctx.Err() == nil {
			err = b.log.SetAside(ctx, it.Seq, err)
		}
		if err == nil || ctx.Err() != nil {
			return err == nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return false
		}
		pause *= 2
	}
}

func (b *bot[T]) try(ctx context.Context, it Item[T]) error {
	select {
	case b.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-b.slots }()
	answer, err := b.handle(ctx, it.Message)
	if err == nil && !plain.Blank(answer) {
		err = b.log.Answer(ctx, it, answer)
	}
	return err
}

// finish notes that an event is dealt with; b.mu is held.
func (b *bot[T]) finish(seq int64) {
	b.done[seq] = true
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// acknowledge tells the log how far everything is dealt with.
func (b *bot[T]) acknowledge(ctx context.Context) {
	for {
		select {
		case <-b.changed:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			last, stop := context.WithTimeout(context.WithoutCancel(ctx), firstPause)
			defer stop()
			b.ack(last)
			return
		}
		b.ack(ctx)
		select {
		case <-time.After(ackPause):
		case <-ctx.Done():
		}
	}
}

func (b *bot[T]) ack(ctx context.Context) {
	b.mu.Lock()
	upTo := int64(0)
	for len(b.open) > 0 && b.done[b.open[0]] {
		upTo = b.open[0]
		delete(b.done, upTo)
		b.open = b.open[1:]
	}
	b.mu.Unlock()
	if upTo > 0 {
		_ = b.log.Ack(ctx, upTo) // or with the next; until then it would only come again
	}
}

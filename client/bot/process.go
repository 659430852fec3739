package bot

import (
	"context"
	"errors"
	"time"

	"github.com/starling-swarm/starling/internal/contain"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Tries is the number of attempts at a message before it is set aside. The pauses between the tries add up to
// about four minutes.
const Tries = 9

const (
	firstPause = time.Second // doubles with each try
	maxPause   = time.Hour
)

// A Watcher is a [Log] that wants to know of failures before a message is set aside.
type Watcher interface {
	// Failed reports that try number try at an event has failed, and that another follows after pause.
	Failed(ctx context.Context, seq int64, try int, pause time.Duration, cause error)
	// Ended reports that an event for which Failed was called is handled or set aside.
	Ended(ctx context.Context, seq int64)
}

// Final marks a handler's error as one after which the handler must not run again. The message is set aside at once.
func Final(err error) error { return finalError{err} }

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// isFinal reports whether another try is ruled out after err.
func isFinal(err error) bool {
	_, marked := errors.AsType[finalError](err)
	_, panicked := errors.AsType[*contain.Panic](err)
	return marked || panicked
}

// A task is the progress of one event. A handler that has succeeded is not run again if only its answer fails.
type task[T any] struct {
	Item[T]
	handled bool
	answer  string
}

// process handles an event, retrying until it succeeds or is set aside. It reports false if ctx ended first.
func (b *bot[T]) process(ctx context.Context, it Item[T]) bool {
	t := &task[T]{Item: it}
	watcher, watched := b.log.(Watcher)
	try, pause := 1, firstPause
	err := b.try(ctx, t)
	for err != nil && ctx.Err() == nil && !isFinal(err) && try < Tries {
		if watched {
			watcher.Failed(ctx, it.Seq, try, pause, err)
		}
		if retry.Sleep(ctx, pause) != nil {
			return false
		}
		try++
		pause = retry.Double(pause, 0, maxPause)
		err = b.try(ctx, t)
	}
	if err != nil && !b.setAside(ctx, it.Seq, err) {
		return false
	}
	if watched && try > 1 {
		watcher.Ended(ctx, it.Seq)
	}
	return true
}

// setAside retries until the log has stored an event as failed. It reports false if ctx ended first.
func (b *bot[T]) setAside(ctx context.Context, seq int64, cause error) bool {
	for pause := firstPause; ctx.Err() == nil; pause = retry.Double(pause, 0, maxPause) {
		if b.log.SetAside(ctx, seq, cause) == nil {
			return true
		}
		_ = retry.Sleep(ctx, pause)
	}
	return false
}

// try does once what is left of a task.
func (b *bot[T]) try(ctx context.Context, t *task[T]) error {
	select {
	case b.slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-b.slots }()
	if !t.handled {
		err := contain.Run(func() (err error) {
			t.answer, err = b.handle(ctx, t.Message)
			return err
		})
		if err != nil {
			return err
		}
		t.handled = true
	}
	if plain.Blank(t.answer) {
		return nil
	}
	err := b.log.Answer(ctx, t.Item, t.answer)
	switch {
	case errors.Is(err, fault.Exists): // it was answered before a crash, with another text
		return nil
	case errors.Is(err, fault.Denied), errors.Is(err, fault.Invalid): // as in a group that the bot has left
		return Final(err)
	}
	return err
}

package conv

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/unixms"
)

// A device cannot tell a long pause from a clock that is set ahead. So a message that has expired by the local clock is hidden
// at once, and erased when the cluster has confirmed the time, or has not answered for timePatience.

const (
	timePatience = 30 * time.Second

	// The delays between two checks of hidden messages, before and after the cluster has answered.
	awaitingPoll = 250 * time.Millisecond
	rejectedPoll = 10 * time.Second
)

// expiry is the state of ExpireLoop.
type expiry struct {
	*Conversations
	hidden map[int64]Ref // by Seq: the messages that were announced as gone, and are not erased
	since  time.Time     // when the first of them was hidden
}

// ExpireLoop removes messages as they expire.
func (c *Conversations) ExpireLoop(ctx context.Context) error {
	e := &expiry{Conversations: c}
	for ctx.Err() == nil {
		changed := c.Timed.Watch()
		doubted := c.core.TimeInDoubt()
		waits := doubted > 0 && doubted < timePatience
		next, err := e.sweep(!waits)
		if err != nil && !core.IsDiskFull(err) {
			return err
		}
		// Timers stop while the machine sleeps, so a long one would fire late.
		pause := time.Minute
		switch {
		case err != nil:
		case next == 0:
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		case next > c.core.HidingTime():
			pause = min(pause, next.Sub(c.core.NowMS()))
		case waits:
			pause = awaitingPoll
		default:
			pause = min(rejectedPoll, next.Sub(c.core.NowMS()))
		}
		retry.Wait(ctx, changed, max(pause, time.Millisecond))
	}
	if len(e.hidden) > 0 && e.mayEraseAtExit() {
		_, _ = e.sweep(true) // the next run tries again
	}
	return ctx.Err()
}

// mayEraseAtExit reports whether a run that ends need not leave its hidden messages to the next.
func (e *expiry) mayEraseAtExit() bool {
	if e.core.TimeInDoubt() == 0 || !e.core.ClockHasJumped() {
		return true
	}
	since := core.Load(e.core, metaHiddenSince.Get)
	return since != 0 && e.core.NowMS().Sub(since) >= timePatience
}

// sweep hides the expired messages, and with erase removes them. It returns the earliest expiry of the others, or 0.
func (e *expiry) sweep(erase bool) (next unixms.Time, err error) {
	now, hideUntil := e.core.NowMS(), e.core.HidingTime()
	err = e.core.View(func(tx *store.Tx) error {
		next = tx.NextExpiry()
		return nil
	})
	if due := next != 0 && next <= hideUntil; err != nil || !due && len(e.hidden) == 0 {
		return next, err
	}
	hidden := map[int64]Ref{}
	err = e.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, m := range tx.Expired(hideUntil) {
			if erase && m.ExpiresAt <= now {
				e.remove(tx, &m, now)
			} else {
				hidden[m.Seq] = Ref{Author: m.Sender, ID: m.ID}
			}
			if _, announced := e.hidden[m.Seq]; !announced {
				m.Deleted, m.Text, m.Body = true, "", nil
				e.EmitUpdate(tx, fx, m)
			}
		}
		e.showAgain(tx, fx, hidden)
		if erase {
			tx.DropEarlyEdits(now)
			for _, sender := range tx.ExpireUnverified(now) {
				fx.Emit(core.Event{Kind: core.EventContact, Contact: &sender})
			}
		}
		noteHiding(tx, now, len(hidden) > 0 && !erase)
		next = tx.NextExpiry()
		return nil
	})
	if err != nil {
		return next, err
	}
	if len(e.hidden) == 0 {
		e.since = time.Now()
	}
	e.hidden = hidden
	return next, nil
}

func (e *expiry) remove(tx *store.Tx, m *store.Message, now unixms.Time) {
	if _, waited := e.hidden[m.Seq]; waited {
		e.overdue.Store(int64(time.Since(e.since)))
	}
	if m.ExpireAfter != 0 { // its timer may not have started on another device
		tx.RemoveForGood(m, now)
		return
	}
	tx.RemoveMessage(m)
	tx.NoteGone(m)
}

// showAgain announces the messages that were hidden, and have not expired after all.
func (e *expiry) showAgain(tx *store.Tx, fx *core.Effects, stillHidden map[int64]Ref) {
	for seq, ref := range e.hidden {
		if _, hidden := stillHidden[seq]; hidden {
			continue
		}
		if m, kept := tx.MessageOf(ref.Author, ref.ID); kept {
			e.EmitUpdate(tx, fx, m)
			e.ConversationChanged(fx, m.Conversation)
		}
	}
}

// noteHiding maintains metaHiddenSince.
func noteHiding(tx *store.Tx, now unixms.Time, waiting bool) {
	since := metaHiddenSince.Get(tx)
	switch {
	case waiting && (since == 0 || since > now):
		metaHiddenSince.Set(tx, now)
	case !waiting && since != 0:
		metaHiddenSince.Set(tx, 0)
	}
}

// TakeOverdue returns for how long the messages that were erased since the last call had been hidden.
func (c *Conversations) TakeOverdue() time.Duration { return time.Duration(c.overdue.Swap(0)) }

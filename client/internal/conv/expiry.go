package conv

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/jobs"
	"github.com/starling-swarm/starling/client/internal/store"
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

// expiry is the state of Expire.
type expiry struct {
	hidden map[int64]Ref // by Seq: the messages that were announced as gone, and are not erased
	since  time.Time     // when the first of them was hidden
}

// Expire removes the messages that have expired, and asks to be called again for the next. Calls must not overlap.
func (c *Conversations) Expire(context.Context) error {
	doubted := c.core.TimeInDoubt()
	waits := doubted > 0 && doubted < timePatience
	next, err := c.sweep(!waits)
	pause := time.Minute // the limit of the delay, whatever the clock does
	switch {
	case core.IsDiskFull(err):
	case err != nil:
		return core.WrapStoreError(err)
	case next == 0:
		return nil
	case next > c.core.HidingTime():
		pause = min(pause, next.Sub(c.core.NowMS()))
	case waits:
		pause = awaitingPoll
	default:
		pause = min(rejectedPoll, next.Sub(c.core.NowMS()))
	}
	return jobs.Again(max(pause, time.Millisecond))
}

// ExpireAtExit erases the expired messages that a run which ends need not leave to the next. Call it after the last Expire.
func (c *Conversations) ExpireAtExit() {
	_, _ = c.sweep(c.mayEraseAtExit()) // the next run tries again
}

// mayEraseAtExit reports whether a run that ends need not leave its hidden messages to the next.
func (c *Conversations) mayEraseAtExit() bool {
	if c.core.TimeInDoubt() == 0 || !c.core.ClockHasJumped() {
		return true
	}
	since := core.Load(c.core, metaHiddenSince.Get)
	return since != 0 && c.core.NowMS().Sub(since) >= timePatience
}

// sweep hides the expired messages, and with erase removes them. It returns the earliest expiry of the others, or 0.
func (c *Conversations) sweep(erase bool) (next unixms.Time, err error) {
	now, hideUntil := c.core.NowMS(), c.core.HidingTime()
	err = c.core.View(func(tx *store.Tx) error {
		next = tx.NextExpiry()
		return nil
	})
	if due := next != 0 && next <= hideUntil; err != nil || !due && len(c.expiry.hidden) == 0 {
		return next, err
	}
	hidden := map[int64]Ref{}
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		for _, m := range tx.Expired(hideUntil) {
			if erase && m.ExpiresAt <= now {
				c.remove(tx, &m, now)
			} else {
				hidden[m.Seq] = Ref{Author: m.Sender, ID: m.ID}
			}
			if _, announced := c.expiry.hidden[m.Seq]; !announced {
				m.Deleted, m.Text, m.Body = true, "", nil
				c.EmitUpdate(tx, fx, m)
			}
		}
		c.showAgain(tx, fx, hidden)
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
	if len(c.expiry.hidden) == 0 {
		c.expiry.since = time.Now()
	}
	c.expiry.hidden = hidden
	return next, nil
}

func (c *Conversations) remove(tx *store.Tx, m *store.Message, now unixms.Time) {
	if _, waited := c.expiry.hidden[m.Seq]; waited {
		c.overdue.Store(int64(time.Since(c.expiry.since)))
	}
	if m.ExpireAfter != 0 { // its timer may not have started on another device
		tx.RemoveForGood(m, now)
		return
	}
	tx.RemoveMessage(m)
	tx.NoteGone(m)
}

// showAgain announces the messages that were hidden, and have not expired after all.
func (c *Conversations) showAgain(tx *store.Tx, fx *core.Effects, stillHidden map[int64]Ref) {
	for seq, ref := range c.expiry.hidden {
		if _, hidden := stillHidden[seq]; hidden {
			continue
		}
		if m, kept := tx.MessageOf(ref.Author, ref.ID); kept {
			c.EmitUpdate(tx, fx, m)
			c.ConversationChanged(fx, m.Conversation)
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

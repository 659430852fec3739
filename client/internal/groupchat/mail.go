package groupchat

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
	"github.com/starling-swarm/starling/client/internal/groupchat/messages"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/stall"
)

// applyMessages applies the messages and notices between two commits in one transaction. It stops for a fork
// check at a message whose sender has a different or longer log: honest nodes deliver a commit before the
// messages that depend on it.
func (w *worker) applyMessages(ctx context.Context, batch []envelope.Envelope) error {
	for checked := envelope.Seq(0); len(batch) > 0; {
		n, odd := 0, (*groups.Message)(nil)
		err := w.c.core.ApplyIncoming(func(tx *store.Tx, fx *core.Effects) (err error) {
			if core.Aborted(ctx) {
				n = len(batch)
				return nil
			}
			n, odd, err = w.c.applyGroupMail(tx, fx, w, batch, checked)
			return err
		})
		if err != nil {
			return err
		}
		w.c.Moved.Fire()
		if batch = batch[n:]; len(batch) == 0 {
			break
		}
		if odd == nil {
			if err := w.awaitRestoreCheck(ctx); err != nil {
				return err
			}
			checked = batch[0].Seq
			continue
		}
		explained, err := w.checkFork(ctx, batch[0], odd)
		if err != nil {
			return err
		}
		if !explained {
			checked = batch[0].Seq
		}
	}
	return nil
}

// awaitRestoreCheck lets this connection's check for a restore finish, whose result decides whether a repeated message is folded.
// The check uses the account's mailbox, so its failure must not stop the group. It returns only the error of ctx.
func (w *worker) awaitRestoreCheck(ctx context.Context) error {
	within, stop := stall.WithTimeout(ctx, member.RequestTimeout)
	defer stop()
	if err := w.c.core.CheckRestore(within); err != nil {
		w.c.core.Log.Debug("restore not checked before a repeated message", "error", err)
	}
	return ctx.Err()
}

// applyGroupMail applies envelopes until one names a commit that this device lacks or that differs from its
// own. It returns that message as odd, without a sender if its keys are unknown. It also stops, with odd nil, at a
// repeated message that may be folded. The envelope with sequence number checked is exempt.
func (c *Groups) applyGroupMail(tx *store.Tx, fx *core.Effects, w *worker, batch []envelope.Envelope,
	checked envelope.Seq) (n int, odd *groups.Message, err error) {
	g, err := c.member.Get(tx, w.Group)
	if err != nil {
		return 0, nil, err
	}
	quiet := member.MarkerQuiet.Has(tx, g.ID)
	mayFold := member.MayFold(tx, g.ID)
	var read member.ReadMark
	defer func() {
		if read.Seq != 0 {
			member.MarkerRead.SetNote(tx, g.ID, store.Held, read)
		}
	}()
	for ; n < len(batch); n++ {
		e := batch[n]
		if e.Seq <= g.Cursor {
			continue // a resumed subscription may repeat envelopes that were in flight
		}
		if e.Namespace == envelope.GroupMail && g.Opens() {
			m, err := g.State.Open(e.Body)
			if quiet && (m == nil || !messages.IsIntroduction(m.Body)) {
				quiet = false
				member.MarkerQuiet.Drop(tx, g.ID)
			}
			switch {
			case errors.Is(err, fault.Stale) && e.Seq != checked: // its sender has a different log
				return n, m, c.saveCursor(tx, g)
			case err != nil && groups.GenerationOf(e.Body) > g.State.Generation() && e.Seq != checked:
				return n, new(groups.Message), c.saveCursor(tx, g)
			case err != nil:
				c.core.Log.Debug("group message not decrypted", "error", err)
			case m.Generation != g.State.Generation() && e.Seq > g.HeadSeq:
				// Honest nodes reject messages of past generations. A removed member must not be able to send
				// through a dishonest one.
				c.core.Log.Debug("group message of a past generation dropped")
			case m.Behind && e.Seq != checked:
				return n, m, c.saveCursor(tx, g)
			case mayFold && e.Seq != checked && messages.IsRepeated(m.Body):
				return n, nil, c.saveCursor(tx, g)
			default:
				if err := c.messages.Receive(tx, fx, g, m, e); err != nil {
					return n, nil, err
				}
			}
		}
		switch {
		case isClearing(e):
			c.messages.MailboxCleared(tx, fx, g.ID)
		case e.Namespace == envelope.GroupNotice:
			c.messages.ApplyNames(tx, fx, g, e)
		default:
			read = member.ReadMark{Seq: e.Seq, At: e.StoredAt}
		}
		w.advanceCursor(g, e)
	}
	return n, nil, c.saveCursor(tx, g)
}

// advanceCursor moves the cursor past an applied envelope.
func (w *worker) advanceCursor(g *member.Group, e envelope.Envelope) {
	t := core.DecodeUnconfirmed(g.Tail, g.Cursor)
	w.Confirmer.Advance(&t, &g.Cursor, e)
	g.Tail = t.Encode()
}

func (c *Groups) saveCursor(tx *store.Tx, g *member.Group) error {
	c.member.Save(tx, g)
	return tx.Err()
}

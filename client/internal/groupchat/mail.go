package groupchat

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/envelope"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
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

// applyGroupMail applies envelopes until one names a commit that this device lacks or that differs from its
// own. It returns that message as odd, without a sender if its keys are unknown. The envelope with sequence
// number checked is exempt.
func (c *Groups) applyGroupMail(tx *store.Tx, fx *core.Effects, w *worker, batch []envelope.Envelope,
	checked envelope.Seq) (n int, odd *groups.Message, err error) {
	g, err := c.get(tx, w.id)
	if err != nil {
		return 0, nil, err
	}
	quiet := markerQuiet.Has(tx, g.ID)
	var read readMark
	defer func() {
		if read.Seq != 0 {
			markerRead.SetNote(tx, g.ID, store.Held, read)
		}
	}()
	for ; n < len(batch); n++ {
		e := batch[n]
		if e.Seq <= g.Cursor {
			continue // a resumed subscription may repeat envelopes that were in flight
		}
		if e.Namespace == envelope.GroupMail && g.opens() {
			m, err := g.state.Open(e.Body)
			if quiet && !isIntroduction(m) {
				quiet = false
				markerQuiet.Drop(tx, g.ID)
			}
			switch {
			case errors.Is(err, fault.Stale) && e.Seq != checked: // its sender has a different log
				return n, m, c.saveCursor(tx, g)
			case err != nil && groups.GenerationOf(e.Body) > g.state.Generation() && e.Seq != checked:
				return n, new(groups.Message), c.saveCursor(tx, g)
			case err != nil:
				c.core.Log.Debug("group message not decrypted", "error", err)
			case m.Generation != g.state.Generation() && e.Seq > g.HeadSeq:
				// Honest nodes reject messages of past generations. A removed member must not be able to send
				// through a dishonest one.
				c.core.Log.Debug("group message of a past generation dropped")
			case m.Behind && e.Seq != checked:
				return n, m, c.saveCursor(tx, g)
			default:
				if err := c.groupMessage(tx, fx, g, m, e); err != nil {
					return n, nil, err
				}
			}
		}
		if e.Namespace == envelope.GroupNotice {
			c.cleared(tx, fx, g.ID)
		} else {
			read = readMark{Seq: e.Seq, At: e.StoredAt}
		}
		w.advanceCursor(g, e)
	}
	return n, nil, c.saveCursor(tx, g)
}

// followed describes the follow loop's position to the Confirmer, which checks it against a second replica.
func (w *worker) followed() core.Followed {
	return core.Followed{Mailbox: func() ident.MailboxID { return w.mailbox }, Moved: &w.c.Moved,
		Unproven: true, Alike: w.c.followed,
		Reader: func() (core.Reader, error) {
			p, err := w.subscription(w.memberSubscription)
			if err != nil || len(p.namespaces) < len(memberNamespaces) {
				return core.Reader{}, err
			}
			return core.Reader{Mailbox: w.mailbox, Namespaces: p.namespaces, Key: seedKey{p.key}}, nil
		},
		Load: func(tx *store.Tx) (t core.Unconfirmed, cursor envelope.Seq, err error) {
			g, err := w.c.get(tx, w.id)
			if err != nil {
				return t, 0, err
			}
			return core.DecodeUnconfirmed(g.Tail, g.Cursor), g.Cursor, nil
		},
		Save: func(tx *store.Tx, t core.Unconfirmed, cursor envelope.Seq) error {
			g, err := w.c.get(tx, w.id)
			if err != nil {
				return err
			}
			g.Tail, g.Cursor = t.Encode(), cursor
			w.c.save(tx, g)
			return tx.Err()
		}}
}

// advanceCursor moves the cursor past an applied envelope.
func (w *worker) advanceCursor(g *group, e envelope.Envelope) {
	t := core.DecodeUnconfirmed(g.Tail, g.Cursor)
	w.confirmer.Advance(&t, &g.Cursor, e)
	g.Tail = t.Encode()
}

func (c *Groups) saveCursor(tx *store.Tx, g *group) error {
	c.save(tx, g)
	return tx.Err()
}

// readLinearizable reads up to most envelopes (0: as many as fit) after the cursor from the swarm's leader.
func (w *worker) readLinearizable(ctx context.Context, p subscription, ns []envelope.Namespace,
	most uint16) (envelope.Result, error) {
	res, _, err := w.throughLeader(ctx, seedKey{p.key}, envelope.Retrieve{Namespaces: ns, After: p.cursor,
		MaxCount: most})
	return res, err
}

// throughLeader performs a linearizable read and returns the head of the group's log at that point. The
// delete is rejected, but as a write it goes through Raft, so a lagging replica or former leader cannot
// answer.
func (w *worker) throughLeader(ctx context.Context, key account.Signer,
	read envelope.Op) (res envelope.Result, head envelope.Seq, err error) {
	ctx, stop := stall.WithTimeout(ctx, requestTimeout)
	defer stop()
	r := &envelope.Request{Mailbox: w.mailbox, Mode: envelope.Each,
		Ops: []envelope.Op{envelope.DeleteBefore{Namespace: envelope.GroupNotice}, read}}
	resp, _, err := w.c.core.Request(ctx, core.PurposeInbox, r, key)
	if err != nil {
		return res, 0, err
	}
	if res = resp.Results[1]; res.Err != nil {
		return res, resp.CertsHead, res.Err
	}
	return res, resp.CertsHead, nil
}

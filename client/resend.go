package client

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/starling-swarm/starling/client/internal/attachments"
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// Resend sends a failed or expired message again under the same ID, or retries a queued one at once. One that is queued
// on another device is taken over; if that sends it too, it is still shown once. Errors:
// NotFound (no such message, or one of its files is gone), Invalid (already stored, or not a text), Denied
// (another author's message, the peer is blocked or contested, or as for Send).
func (h MessageHandle) Resend(ctx context.Context) (sent Sent, err error) {
	if err := ctx.Err(); err != nil {
		return sent, err
	}
	c, op := h.c, "resend "+h.ref.ID.Short()
	if err := c.core.Keys.CheckActive(op); err != nil {
		return sent, err
	}
	taken, err := c.resealFiles(ctx, op, h.ref)
	defer func() {
		if err != nil || sent.Existed {
			c.files.Forget(taken)
		}
	}()
	if err != nil {
		return sent, err
	}
	err = c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		m, peer, err := c.unsent(tx, op, h.ref)
		if err != nil {
			return err
		}
		fx.Kick(peer)
		if m.State == store.StateQueued && !queuedElsewhere(tx, &m) {
			c.out.RetryNow(tx, m.ID, unixms.Of(fx.Now))
			if id, ok := peer.(ident.GroupID); ok {
				fx.Kick(c.groups.Newest(tx, id))
			}
			sent = Sent{ID: m.ID, Conversation: m.Conversation, QueuedAt: m.SentAt.Time(), Existed: true}
			return tx.Err()
		}
		if err := c.mayPost(tx, op, peer); err != nil {
			return err
		}
		again, err := outgoingOf(&m)
		if err != nil {
			return err
		}
		if len(taken) > 0 {
			again.files = nil
		}
		for _, t := range taken {
			again.files = append(again.files, t.File)
		}
		c.files.Attach(tx, fx, m.ID, taken, again.files)
		lastEdit, edited := tx.LastEdit(m.ID, m.Sender)
		tx.RemoveMessage(&m)
		sent, err = c.queue(tx, fx, peer, again)
		if again.ReplyTo != nil && errors.Is(err, fault.NotFound) { // the quoted message is gone
			again.ReplyTo = nil
			sent, err = c.queue(tx, fx, peer, again)
		}
		if row, queued := tx.MessageOf(m.Sender, m.ID); queued && m.Edited { // the other devices keep the mark
			row.Edited = true
			tx.SaveMessage(&row)
		}
		if id, inGroup := peer.(ident.GroupID); inGroup && edited && m.StoredAt != 0 && err == nil {
			return c.repeatEdit(tx, fx, id, m.ID, lastEdit)
		}
		return err
	})
	return sent, err
}

// repeatEdit queues the text of a group message that was just resent as an edit too. Members that have the message drop it as a
// duplicate, and may lack the edit with the stamp last. The new one follows that directly, so that any later edit wins.
func (c *Client) repeatEdit(tx *store.Tx, fx *core.Effects, group ident.GroupID, id ident.MessageID, last store.Stamp) error {
	m, _ := tx.MessageOf(c.core.Me, id)
	resent, _ := content.DecodeBody(m.Body)
	if resent.GetText() == nil {
		return tx.Err()
	}
	s := conv.Origin{By: c.core.Me, Conversation: m.Conversation, InGroup: true, Stamp: store.Stamp{At: last.At + 1}}
	rand.Read(s.Stamp.Change[:])
	edit := &bodyv1.Edit{MessageId: id[:], Text: resent.GetText()}
	body := &bodyv1.Body{Kind: &bodyv1.Body_Edit{Edit: edit}, Expire: resent.GetExpire()}
	raw, err := c.groups.QueueChange(tx, group, s.Stamp, body)
	if err != nil {
		return err
	}
	c.convs.ApplyChange(tx, fx, s, body, raw)
	return tx.Err()
}

// queuedElsewhere reports whether m is an own message that only another device's outbox has.
func queuedElsewhere(tx *store.Tx, m *store.Message) bool {
	return m.Mine && m.State == store.StateQueued && !m.Deleted && !tx.Sending(m) && !tx.FilesWait(m.ID)
}

// resealFiles prepares the files of a failed or taken-over message for a new upload if they have expired with it, or may never have been
// uploaded.
func (c *Client) resealFiles(ctx context.Context, op string, ref Ref) (taken []attachments.SealedFile,
	err error) {
	var out Outgoing
	err = c.core.View(func(tx *store.Tx) error {
		m, _, err := c.unsent(tx, op, ref)
		if err != nil || (m.State != store.StateFailed && !queuedElsewhere(tx, &m)) {
			return err
		}
		out, err = outgoingOf(&m)
		if m.StoredAt == 0 && attachments.Uploads(tx, out.files) {
			out.files = nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, f := range out.files {
		t, err := c.files.Reseal(ctx, ref.ID, f)
		if err != nil {
			return taken, err
		}
		taken = append(taken, t)
	}
	return taken, nil
}

// Cancel withdraws an own message that is not stored yet from all devices of this account. If a node has
// stored it meanwhile, its recipients are asked to delete it. Errors: NotFound, Invalid (already stored: see
// DeleteForEveryone), Denied (another author's message).
func (h MessageHandle) Cancel(ctx context.Context) (Message, error) {
	return h.change(ctx, "cancel", func(_ *conv.Origin, m store.Message) (*bodyv1.Body, error) {
		if err := checkUnsent("cancel "+m.ID.Short(), &m); err != nil {
			return nil, err
		}
		r := &bodyv1.Removal{Messages: conv.Refs(conv.Ref(h.ref)), Withdraws: true}
		return &bodyv1.Body{Kind: &bodyv1.Body_Removal{Removal: r}}, nil
	})
}

// unsent returns an own message that the nodes have not stored, and its recipient.
func (c *Client) unsent(tx *store.Tx, op string, ref Ref) (m store.Message, peer ident.Peer, err error) {
	m, ok := tx.MessageOf(ref.Author, ref.ID)
	if !ok {
		return m, nil, fault.New(fault.NotFound, op, "no such message").Because(reason.MessageGone)
	}
	if err := checkUnsent(op, &m); err != nil {
		return m, nil, err
	}
	if peer, err = ident.ParsePeer(m.Conversation); err != nil {
		return m, nil, err
	}
	return m, peer, c.mayWrite(tx, op, peer)
}

func checkUnsent(op string, m *store.Message) error {
	switch {
	case !m.Mine:
		return fault.New(fault.Denied, op, "the message has another author")
	case m.Deleted || m.State != store.StateQueued && m.State != store.StateFailed:
		return fault.New(fault.Invalid, op, "the message is %s, not queued or failed", State(m.State))
	}
	return nil
}

// outgoingOf reconstructs the Outgoing from which m was queued, with the current text if it was edited.
func outgoingOf(m *store.Message) (out Outgoing, err error) {
	body, _ := content.DecodeBody(m.Body)
	out = Outgoing{ID: m.ID, Text: m.Text, ReplyTo: m.ReplyTo, ReplyToAuthor: content.ReplyToAuthor(body)}
	text := body.GetText()
	if text != nil || body.GetExpire() != nil { // edits of earlier releases do not repeat the timer
		out.Expire = (*Timer)(conv.TimerOfBody(body.GetExpire()))
	}
	if text == nil {
		text = body.GetEdit().GetText()
	}
	if text == nil {
		return out, fault.New(fault.Invalid, "resend "+m.ID.Short(), "only texts can be sent again").
			Because(reason.OnlyTextsResent)
	}
	out.Mentions, out.files, out.Link = content.Mentioned(text), text.GetAttachments(), linkOf(text)
	out.Automatic = text.GetAutomatic()
	out.MentionAll = text.GetMentionsAll()
	out.poll = text.GetPoll()
	return out, nil
}

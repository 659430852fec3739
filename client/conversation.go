package client

import (
	"context"

	"github.com/starling-swarm/starling/client/internal/conv"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// ConversationHandle provides operations on the conversation with an account or a group. Changes apply to all
// devices. Any method may also return NotFound (the ID is invalid) or Denied (this device was revoked).
type ConversationHandle struct {
	c    *Client
	peer ident.Peer
}

// Conversation returns a handle for the conversation with peer without checking that it exists.
func (c *Client) Conversation(peer ident.Peer) ConversationHandle { return ConversationHandle{c, peer} }

// Get returns the conversation's row of the list, even if it is hidden. Errors: NotFound.
func (h ConversationHandle) Get(ctx context.Context) (out Conversation, err error) {
	if err := ctx.Err(); err != nil {
		return out, err
	}
	found := false
	err = h.c.core.View(func(tx *store.Tx) error {
		out, found = h.c.conversationOf(tx, h.peer)
		return tx.Err()
	})
	if err == nil && !found {
		err = fault.New(fault.NotFound, "find conversation", "no conversation with %s", h.peer.Short())
	}
	return out, err
}

// Pin keeps the conversation at the top of the list.
func (h ConversationHandle) Pin(ctx context.Context) error {
	return h.set(ctx, devicesync.ConvPinned, devicesync.Bool(true))
}

// Unpin undoes Pin.
func (h ConversationHandle) Unpin(ctx context.Context) error {
	return h.set(ctx, devicesync.ConvPinned, devicesync.Bool(false))
}

// Archive moves the conversation to the archive.
func (h ConversationHandle) Archive(ctx context.Context) error {
	return h.set(ctx, devicesync.ConvArchived, devicesync.Bool(true))
}

// Unarchive undoes Archive.
func (h ConversationHandle) Unarchive(ctx context.Context) error {
	return h.set(ctx, devicesync.ConvArchived, devicesync.Bool(false))
}

// MarkUnread marks the conversation as unread until it is next read.
func (h ConversationHandle) MarkUnread(ctx context.Context) error {
	return h.set(ctx, devicesync.ConvUnread, devicesync.Bool(true))
}

// Unmark undoes MarkUnread.
func (h ConversationHandle) Unmark(ctx context.Context) error {
	return h.set(ctx, devicesync.ConvUnread, devicesync.Bool(false))
}

// Hide removes the conversation from the list until its next message.
func (h ConversationHandle) Hide(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	var hidden devicesync.Hidden
	h.c.tryConfirm(ctx, h.peer)
	err := h.c.core.View(func(tx *store.Tx) error {
		sentAt := tx.LastSent(h.peer.String())
		hidden = devicesync.Hidden{At: max(h.c.core.NowMS(), sentAt), Seq: h.c.cursorOf(tx, h.peer)}
		return nil
	})
	if err != nil {
		return err
	}
	return h.set(ctx, devicesync.ConvHidden, hidden.Pack())
}

// Show undoes Hide.
func (h ConversationHandle) Show(ctx context.Context) error {
	return h.set(ctx, devicesync.ConvHidden, devicesync.Hidden{}.Pack())
}

func (h ConversationHandle) set(ctx context.Context, f devicesync.Field, value []byte) error {
	return h.c.changeDocuments(ctx, "change conversation", h.peer, func(tx *store.Tx, _ *core.Effects,
		now unixms.Time) error {
		return h.c.core.Docs(tx).Set(now, f, conv.SubjectOfPeer(h.peer), value)
	})
}

// MarkRead marks the conversation as read on all devices and returns how many messages were unread. It sends
// a read receipt to each author who is an approved contact, if receipts are on. For groups, see [MessageHandle.Readers].
func (h ConversationHandle) MarkRead(ctx context.Context) (n int, err error) {
	return h.markRead(ctx, nil)
}

// MarkReadUpTo is like MarkRead, but leaves the messages that arrived after last unread.
func (h ConversationHandle) MarkReadUpTo(ctx context.Context, last Ref) (n int, err error) {
	return h.markRead(ctx, &last)
}

// FirstUnread returns the Seq of the first unread message, or 0 if there is none.
func (h ConversationHandle) FirstUnread(ctx context.Context) (seq int64, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	err = h.c.core.View(func(tx *store.Tx) error {
		seq = tx.FirstUnread(h.peer.String(), h.c.convs.ReadUpTo(tx, h.peer.String()))
		return tx.Err()
	})
	return seq, err
}

func (h ConversationHandle) markRead(ctx context.Context, last *Ref) (n int, err error) {
	c, peer := h.c, h.peer
	if id, direct := peer.(ident.AccountID); direct {
		if err := c.in.CheckRequest(ctx, id); err != nil {
			return 0, err
		}
	}
	c.tryConfirm(ctx, peer)
	err = c.changeDocuments(ctx, "mark as read", peer, func(tx *store.Tx, fx *core.Effects,
		now unixms.Time) error {
		subject, conversation := conv.SubjectOfPeer(peer), peer.String()
		upTo := min(tx.LastPosition(conversation), c.cursorOf(tx, peer))
		if last != nil {
			m, ok := tx.MessageOf(last.Author, last.ID)
			if !ok || m.Conversation != conversation {
				return nil // it has disappeared meanwhile
			}
			upTo = min(upTo, m.MailboxSeq)
		}
		read := tx.Unread(conversation, c.convs.ReadUpTo(tx, conversation), upTo)
		n = len(read)
		if err := c.core.Docs(tx).Raise(devicesync.ConvReadUpTo, subject, uint64(upTo)); err != nil {
			return err
		}
		if n > 0 || upTo > 0 && c.core.Docs(tx).Number(devicesync.ConvReadAt, subject) == 0 {
			if err := c.core.Docs(tx).Raise(devicesync.ConvReadAt, subject, uint64(now)); err != nil {
				return err
			}
		}
		if c.core.IsTrue(tx, devicesync.ConvUnread, subject) {
			if err := c.core.Docs(tx).Set(now, devicesync.ConvUnread, subject,
				devicesync.Bool(false)); err != nil {
				return err
			}
		}
		if err := c.convs.Read(tx, fx, conversation, upTo); err != nil {
			return err
		}
		if n == 0 {
			return nil
		}
		c.push.NoteRead(tx, peer, upTo)
		return c.sendReadReceipts(tx, fx, peer, read, now)
	})
	return n, err
}

func (c *Client) sendReadReceipts(tx *store.Tx, fx *core.Effects, peer ident.Peer, read []store.Unread, now unixms.Time) error {
	id, direct := peer.(ident.AccountID)
	if !direct {
		return c.sendGroupReceipts(tx, fx, ident.GroupID(peer.Key()), read, now)
	}
	if !c.sendsReceiptsTo(tx, id) {
		return tx.Err()
	}
	var ids []ident.MessageID
	for _, m := range read {
		ids = append(ids, m.ID)
	}
	fx.Kick(id)
	return c.convs.QueueReceipts(tx, id, bodyv1.Receipt_KIND_READ, ids, now)
}

// Clear removes the conversation's current messages from all devices of this account. Queued messages are not
// sent.
func (h ConversationHandle) Clear(ctx context.Context) error {
	c, peer := h.c, h.peer
	c.tryConfirm(ctx, peer)
	change := func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		fx.Kick(peer) // cancel the queued messages
		if err := c.keepGroupListed(tx, peer, now); err != nil {
			return err
		}
		return c.clear(tx, fx, peer)
	}
	return c.clearing(peer, func() error { return c.changeDocuments(ctx, "clear conversation", peer, change) })
}

// Delete clears the conversation, resets its marks, and removes it from the list until its next message.
func (h ConversationHandle) Delete(ctx context.Context) error {
	c, peer := h.c, h.peer
	c.tryConfirm(ctx, peer)
	change := func(tx *store.Tx, fx *core.Effects, now unixms.Time) error {
		fx.Kick(peer)
		if err := c.clear(tx, fx, peer); err != nil {
			return err
		}
		return c.core.Docs(tx).Remove(now, devicesync.Conversations, conv.SubjectOfPeer(peer))
	}
	return c.clearing(peer, func() error { return c.changeDocuments(ctx, "delete conversation", peer, change) })
}

package client

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// ErrChangedSince is in the chain of an ErrExists if an ID belongs to a message that was edited or deleted, or has expired. Nothing
// is kept of its original content, so a repetition cannot be told from another message.
var ErrChangedSince = errors.New("its message was edited or deleted, or has expired")

// errUsedID returns the error for a message whose ID belongs to another. It does not name the other's recipient, which a caller
// with a limited token must not learn.
func errUsedID(id ident.MessageID, how error) error {
	return fault.Wrap(fault.Exists, "nothing was sent, because the ID "+id.Short()+" is used", how)
}

var (
	errOtherPeer    = errors.New("its message is for another recipient; choose a new ID")
	errOtherContent = errors.New("its message has another text or other files; choose a new ID")
)

// sentBefore returns the result of the Send that m repeats. Its Existed is false if m is new. m's files must be sealed. Errors:
// Exists (another sent or scheduled message has the ID).
func (c *Client) sentBefore(tx *store.Tx, peer ident.Peer, m *Outgoing) (Sent, error) {
	old, exists := tx.MessageOf(c.core.Me, m.ID)
	if !exists && tx.IsGone(m.ID, c.core.Me, peer.String()) { // recipients would drop it as a duplicate
		return Sent{}, errUsedID(m.ID, ErrChangedSince)
	}
	if !exists {
		if s, scheduled := c.scheduledUnder(tx, m.ID); scheduled {
			return Sent{}, c.checkRepeats(tx, peer, m, s.Peer, &s.out)
		}
		return Sent{}, tx.Err()
	}
	oldPeer, err := ident.ParsePeer(old.Conversation)
	if err != nil {
		return Sent{}, err
	}
	body, _ := content.DecodeBody(old.Body)
	first := Outgoing{Text: old.Text, files: content.Attachments(body), poll: content.TextOf(body).GetPoll()}
	err = c.checkRepeats(tx, peer, m, oldPeer, &first)
	if errors.Is(err, errOtherContent) && (old.Edited || old.Deleted) {
		err = errUsedID(m.ID, ErrChangedSince)
	}
	if err != nil {
		return Sent{}, err
	}
	return Sent{ID: m.ID, Conversation: old.Conversation, QueuedAt: old.SentAt.Time(), Existed: true}, nil
}

// scheduledBefore returns the scheduled or sent message that m repeats. Its Existed is false if the ID is unused, and only then
// are m's files still unread. Errors: Exists (another message has the ID), errors from reading a file.
func (c *Client) scheduledBefore(ctx context.Context, peer ident.Peer, m Outgoing) (s Scheduled, err error) {
	var used bool
	err = c.core.View(func(tx *store.Tx) error {
		_, sent := tx.MessageOf(c.core.Me, m.ID)
		s, used = c.scheduledUnder(tx, m.ID)
		used = used || sent || tx.IsGone(m.ID, c.core.Me, peer.String())
		return tx.Err()
	})
	if err != nil || !used {
		return s, err
	}
	taken, err := c.sealFiles(ctx, &m) // only for their digests
	if err != nil {
		return s, err
	}
	defer c.files.Forget(taken)
	err = c.core.View(func(tx *store.Tx) error {
		sent, err := c.sentBefore(tx, peer, &m)
		if sent.Existed {
			s = Scheduled{ID: m.ID, Peer: peer, At: sent.QueuedAt, Text: m.Text}
		}
		return err
	})
	s.Existed = err == nil
	return s, err
}

// checkRepeats returns an error unless m to peer has the recipient, the text, the poll and the files of first. The message that it
// quotes does not count, because a reference such as "the last one" changes between attempts.
func (c *Client) checkRepeats(tx *store.Tx, peer ident.Peer, m *Outgoing, firstPeer ident.Peer, first *Outgoing) error {
	if c.chatOf(tx, peer) != c.chatOf(tx, firstPeer) {
		return errUsedID(m.ID, errOtherPeer)
	}
	sameFile := func(a, b *bodyv1.Attachment) bool { return bytes.Equal(a.GetDigest(), b.GetDigest()) }
	samePoll := (m.poll == nil) == (first.poll == nil) && m.poll.GetMultiple() == first.poll.GetMultiple() // the text has the rest
	if m.Text != first.Text || !samePoll || !slices.EqualFunc(m.files, first.files, sameFile) {
		return errUsedID(m.ID, errOtherContent)
	}
	return nil
}

// chatOf returns the conversation of a peer, which a group shares with its successors.
func (c *Client) chatOf(tx *store.Tx, peer ident.Peer) ident.Peer {
	if id, isGroup := peer.(ident.GroupID); isGroup {
		return c.groups.ConversationOf(tx, id)
	}
	return peer
}

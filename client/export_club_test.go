package client

import (
	"context"
	"crypto/rand"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A Past is a message of a group's invented history.
type Past struct {
	Ref
	Outgoing
	At        time.Time
	Behind    int64 // Seq of the real message that it follows in the group's order
	Reactions []Reaction
	Votes     map[ident.AccountID]int // the chosen option
}

// Invent stores messages, oldest first, as if the group's mailbox had brought them. times moves real messages, by Seq.
func (c *Client) Invent(ctx context.Context, group ident.GroupID, all []Past, times map[int64]time.Time) error {
	for i := range all {
		if err := encodePoll(&all[i].Outgoing); err != nil {
			return err
		}
		if _, err := c.sealFiles(ctx, &all[i].Outgoing); err != nil {
			return err
		}
	}
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		for seq, at := range times {
			m, _ := tx.MessageAt(seq)
			m.SentAt = unixms.Of(at)
			m.StoredAt = min(m.StoredAt, m.SentAt)
			tx.SetPosition(&m)
		}
		for i := range all {
			if err := c.invent(tx, group, &all[i]); err != nil {
				return err
			}
		}
		return tx.Err()
	})
}

func (c *Client) invent(tx *store.Tx, group ident.GroupID, p *Past) error {
	text := &bodyv1.Text{Text: p.Text, Attachments: p.files, LinkPreview: p.Link.body(), Poll: p.poll,
		Mentions: content.MentionBytes(p.Mentions)}
	if p.ReplyTo != nil {
		text.Quote = &bodyv1.Quote{MessageId: p.ReplyTo[:], Author: p.ReplyToAuthor[:]}
	}
	text, err := content.Fit(text)
	if err != nil {
		return err
	}
	body, err := proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Text{Text: text}})
	if err != nil {
		return err
	}
	// Messages with the same position are in the order of their rows, and whatever is sent later follows them all.
	behind, _ := tx.MessageAt(p.Behind)
	at := unixms.Of(p.At)
	m := store.Message{ID: p.Ref.ID, Sender: p.Author, Conversation: group.String(), Mine: p.Author == c.core.Me,
		Text: p.Text, Body: body, ReplyTo: p.ReplyTo, SentAt: at, StoredAt: at, ReceivedAt: at, HandedOut: true,
		MailboxSeq: behind.MailboxSeq, Mentioned: content.Concerns(text, behind.Conversation, c.core.Me)}
	if m.Mine {
		m.State = store.StateStored
	}
	tx.AddMessage(&m)
	react := func(from ident.AccountID, emoji string, vote bool) {
		r := store.Reaction{Message: m.ID, Author: m.Sender, Sender: from, Emoji: emoji, Conversation: m.Conversation,
			Stamp: store.Stamp{At: at}, Removed: vote}
		rand.Read(r.Change[:])
		tx.React(r)
	}
	for _, r := range p.Reactions {
		react(r.From, r.Emoji, false)
	}
	for voter, option := range p.Votes {
		react(voter, content.VoteEmoji(p.poll, 1<<option), true)
	}
	return tx.Err()
}

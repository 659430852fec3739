package client

import (
	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
)

// SeedVotes stores the votes of n accounts for the first option of a poll, on this device only.
func (c *Client) SeedVotes(ref Ref, n int) error {
	return c.core.Update(func(tx *store.Tx, _ *core.Effects) error {
		m, _ := tx.MessageOf(ref.Author, ref.ID)
		p, _, err := openPoll("seed votes", &m)
		for i := range n {
			tx.React(store.Reaction{Message: ref.ID, Author: ref.Author, Conversation: m.Conversation, Removed: true,
				Sender: ident.AccountID{ident.AccountType, byte(i >> 8), byte(i)}, Emoji: content.VoteEmoji(p.Body(), 1),
				Stamp: store.Stamp{At: m.SentAt}})
		}
		return err
	})
}

// Doubt makes the device compare its conversations with its siblings.
func (c *Client) Doubt() error {
	return c.core.Update(func(tx *store.Tx, fx *core.Effects) error {
		c.core.Doubt(tx, fx)
		return nil
	})
}

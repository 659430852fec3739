package client

import (
	"context"
	"iter"
	"slices"

	"github.com/starling-swarm/starling/client/internal/people"
	"github.com/starling-swarm/starling/client/internal/store"
)

// messagesPerRead is the number of messages that All reads in one transaction, which blocks others for about 10 ms.
const messagesPerRead = 500

// All returns the conversation's messages in the order of [Client.Messages], without holding them all in memory. It leaves out those
// that arrive or are removed meanwhile. An error is its last element.
func (h ConversationHandle) All(ctx context.Context) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		var order []int64
		err := h.c.core.View(func(tx *store.Tx) error {
			order = tx.Order(h.peer.String())
			return tx.Err()
		})
		if err != nil {
			yield(Message{}, err)
			return
		}
		for part := range slices.Chunk(order, messagesPerRead) {
			messages, err := h.c.messagesAt(ctx, part)
			if err != nil {
				yield(Message{}, err)
				return
			}
			for _, m := range messages {
				if !yield(m, nil) {
					return
				}
			}
		}
	}
}

// messagesAt returns the messages of one conversation with the given Seqs that exist and have not expired.
func (c *Client) messagesAt(ctx context.Context, seqs []int64) (out []Message, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	now := c.core.HidingTime()
	err = c.core.View(func(tx *store.Tx) error {
		type author struct {
			id     AccountID
			folded bool
		}
		names := map[author]people.Shown{}
		for _, seq := range seqs {
			row, exists := tx.MessageAt(seq)
			if expired := row.ExpiresAt != 0 && row.ExpiresAt <= now; !exists || expired {
				continue
			}
			key := author{row.Sender, row.Folded}
			if _, known := names[key]; !known {
				names[key] = c.sender(tx, &row)
			}
			out = append(out, c.messageFrom(tx, row, names[key]))
		}
		return tx.Err()
	})
	return out, err
}

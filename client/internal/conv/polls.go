package conv

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// A Vote is an account's answer to a poll.
type Vote struct {
	store.Reaction
	Choices uint32 // 0: it was withdrawn
}

// NewestVotes returns each account's newest valid vote in the poll p of message m.
func NewestVotes(tx *store.Tx, m *store.Message, p content.Poll) map[ident.AccountID]Vote {
	reactions := tx.AllReactions(m.ID, m.Sender)
	slices.SortFunc(reactions, func(a, b store.Reaction) int {
		return cmp.Or(cmp.Compare(a.At, b.At), bytes.Compare(a.Change[:], b.Change[:]), cmp.Compare(a.Emoji, b.Emoji))
	})
	field := p.Body()
	newest := map[ident.AccountID]Vote{}
	for _, r := range reactions {
		choices, ok := content.ParseVote(field, r.Emoji)
		if ok && r.Removed && r.Conversation == m.Conversation && p.Allows(choices) {
			newest[r.Sender] = Vote{r, choices}
		}
	}
	return newest
}

// The limits of RepeatVotes.
const (
	maxSearchedMessages = 1000
	maxRepeatedVotes    = 16
)

// RepeatVotesTo is RepeatVotes for the direct conversation with the author.
func (c *Conversations) RepeatVotesTo(tx *store.Tx, author ident.AccountID) {
	c.RepeatVotes(tx, store.Delivery{Kind: store.DeliveryMessage, Peer: author.Key()}, author.String(), author)
}

// RepeatVotes queues deliveries like template with this account's votes in an author's newest open polls, and reports whether there
// are any. It is for an author that was recovered, whose result would omit the votes that it has missed. Each keeps its time
// and ID, so that it cannot replace a later vote from another device.
func (c *Conversations) RepeatVotes(tx *store.Tx, template store.Delivery, conversation string, author ident.AccountID) bool {
	// The transaction reports a failure.
	rows, _ := tx.Messages(store.Query{Conversation: conversation, Sender: &author, Newest: true, Limit: maxSearchedMessages})
	if c.core.Quiet(tx) { // the user has done nothing, so the time must not show that the device is online
		template.Due = core.NextRound(c.core.NowMS())
	}
	repeated := 0
	for _, m := range slices.Backward(rows) {
		body, _ := content.DecodeBody(m.Body)
		text := cmp.Or(body.GetText(), body.GetEdit().GetText())
		p, isPoll := content.PollOf(text)
		if !isPoll || text.GetPoll().GetClosed() {
			continue
		}
		vote, voted := NewestVotes(tx, &m, p)[c.core.Me]
		if !voted {
			continue
		}
		r := &bodyv1.Reaction{MessageId: m.ID[:], Author: author[:], Emoji: vote.Emoji, Remove: true}
		delivery := template
		delivery.Message, delivery.SentAt = vote.Change, vote.At
		delivery.Body, _ = proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Reaction{Reaction: r}}) // the emoji is ASCII
		tx.AddDelivery(&delivery)
		repeated++
		if repeated == maxRepeatedVotes {
			break
		}
	}
	return repeated > 0
}

package conv

import (
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/content"
	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/internal/ident"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// RepeatDeletionsTo queues this account's deletions for an account that was recovered.
func (c *Conversations) RepeatDeletionsTo(tx *store.Tx, id ident.AccountID) {
	delivery := store.Delivery{Kind: store.DeliveryMessage, Peer: id.Key()}
	c.RepeatDeletions(tx, delivery, id.String(), false)
	if refs := c.deletedInFormerGroups(tx); len(refs) > 0 {
		c.queueRepetition(tx, delivery, &bodyv1.Body{Kind: &bodyv1.Body_Removal{Removal: &bodyv1.Removal{Messages: refs}}})
	}
}

// RepeatDeletions queues a delivery like template with a conversation's newest deletions for everyone, if there are any. It is for
// an account that was recovered, whose backup may have their messages. Unless moderates is set, it has only those of own
// messages.
func (c *Conversations) RepeatDeletions(tx *store.Tx, template store.Delivery, conversation string, moderates bool) {
	author := &c.core.Me
	if moderates {
		author = nil
	}
	all := tx.DeletionsForEveryone(conversation, author, content.MaxReceiptIDs)
	if len(all) == 0 {
		return
	}
	d := new(bodyv1.Deletion)
	for _, ch := range all {
		if ch.Author == c.core.Me {
			d.MessageIds = append(d.MessageIds, ch.Message[:])
		} else {
			d.Messages = append(d.Messages, Refs(Ref{ch.Author, ch.Message})...)
		}
	}
	c.queueRepetition(tx, template, &bodyv1.Body{Kind: &bodyv1.Body_Deletion{Deletion: d}})
}

func (c *Conversations) queueRepetition(tx *store.Tx, delivery store.Delivery, body *bodyv1.Body) {
	delivery.Body, _ = proto.Marshal(body) // it has only bytes
	delivery.SentAt = c.core.NowMS()
	if c.core.Quiet(tx) { // the user has done nothing, so the time must not show that the device is online
		delivery.Due = core.NextRound(delivery.SentAt)
	}
	rand.Read(delivery.Message[:])
	tx.AddDelivery(&delivery)
}

package member

import (
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	"github.com/starling-swarm/starling/client/internal/core"
	"github.com/starling-swarm/starling/client/internal/store"
	"github.com/starling-swarm/starling/devicesync"
	"github.com/starling-swarm/starling/groups"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/unixms"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// askForDeletions asks the members to repeat their deletions if the account was recovered since it joined. A backup may
// have messages that were deleted while it had no keys. It asks without a backup too, so that nobody learns of one.
// It also repeats its own, for the members who asked while it could not answer.
func (c *Engine) askForDeletions(tx *store.Tx, fx *core.Effects, g *Group) {
	var recovered unixms.Time
	c.Core.Keys.Read(func(s *account.State) { recovered = s.RecoveredAt() })
	conversation := c.ConversationOf(tx, g.ID)
	if joined := c.Core.Millis(tx, devicesync.GroupJoinedAt, string(conversation[:])); joined == 0 || joined > recovered {
		return
	}
	delivery := store.Delivery{Kind: store.DeliveryGroup, Peer: g.ID.Key(), SentAt: c.Core.NowMS()}
	moderates := g.State.Member(c.Core.Me).Role >= groups.Moderator
	c.Convs.RepeatDeletions(tx, delivery, conversation.String(), moderates)
	rand.Read(delivery.Message[:])
	query := &bodyv1.Receipt{Kind: bodyv1.Receipt_KIND_QUERY, MessageIds: [][]byte{delivery.Message[:]}}
	delivery.Body, _ = proto.Marshal(&bodyv1.Body{Kind: &bodyv1.Body_Receipt{Receipt: query}}) // it has no text
	tx.AddDelivery(&delivery)
	fx.Kick(g.ID)
}
